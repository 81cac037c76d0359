package merging

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A merge needs about a KiB for each member, so the steps of a pass (steps.go) may end inside a large collection, before one of its
// members. A message then has a piece of the key, and each member is joined by the vector of its own position.
//
// The first piece has the head and all members that are not divisible, such as the groups of a stream. Each later message with
// entries repeats the groups, only so that their acknowledgements count for those entries. A piece with all members removes only those that lie in it.
//
// Each piece names the latest dot of the whole collection, so a conflict of types is decided the same way for all pieces.
//
// Neither end keeps a list of the members. Each walks all of them for each piece, so the pieces grow with the key.

// A piece is the members of a key from one name up to another. An empty name is no bound.
type piece struct{ from, to string }

func (p piece) hasHead() bool { return p.from == "" }

func (p piece) has(member []byte) bool {
	if p == (piece{}) || !isDivisible(member) {
		return p.hasHead()
	}
	return string(member) >= p.from && (p.to == "" || string(member) < p.to)
}

// isDivisible reports whether a member may arrive apart from the head of its key.
func isDivisible(member []byte) bool {
	if len(member) == 0 {
		return false
	}
	kind := datatype.KindOf(member[0])
	return kind != nil && hasDivisibleMembers(kind.Type().ID) && !kind.Auxiliary && !kind.Monotonic
}

// hasDivisibleMembers is false for the types whose members depend on each other, as those of a document do.
func hasDivisibleMembers(t object.Type) bool {
	return t > object.String && levelOf(t) < documentLevel || t == object.CountMin || t == object.Suggestions
}

func appendPosition(dst []byte, database int, key, member []byte) []byte {
	if !isDivisible(member) {
		member = nil
	}
	return ledger.AppendPosition(dst, database, key, member)
}

// boundOf is the position of a member, or of the head without a name.
func boundOf(database int, key, member []byte) ledger.Bound {
	return ledger.Bound{Range: ledger.RangeOf(shard.Hash(key)), Within: string(appendPosition(nil, database, key, member))}
}

// pieceOf is what some ranges have of a key that reaches into them.
func pieceOf(r *ledger.Ranges, database int, key []byte) (p piece) {
	if r.From.Within == "" && r.To.Within == "" {
		return p
	}
	head := string(ledger.AppendPosition(nil, database, key, nil))
	if member, isOfKey := strings.CutPrefix(r.From.Within, head); isOfKey {
		p.from = member
	}
	if member, isOfKey := strings.CutPrefix(r.To.Within, head); isOfKey {
		p.to = member
	}
	return p
}

// aheadOf is what a member or a head has seen beyond its partition.
func (p *partition) aheadOf(database int, key, member []byte) ledger.Vector {
	ahead, _ := p.ahead.At(boundOf(database, key, member))
	return ahead
}

// seenAt is what a member or the head has seen by now. It is not nil.
func (k *key) seenAt(member []byte) ledger.Vector {
	seen := append(ledger.Vector{}, k.partition.seen...)
	seen.AddAll(k.partition.aheadOf(k.database, k.name, member))
	return seen
}

// meetKey completes the meeting for a key of the message.
func (in *Inlet) meetKey(k *key, x *meeting) {
	if x.piece = pieceOf(&in.message.ranges, k.database, k.name); len(k.partition.ahead) == 0 {
		return
	}
	first := boundOf(k.database, k.name, []byte(x.piece.from))
	ahead, end := k.partition.ahead.At(first)
	x.Mine = append(ledger.Vector{}, in.before...)
	x.Mine.AddAll(ahead)
	x.varies = pieceOf(&ledger.Ranges{To: end}, k.database, k.name).to != ""
}

// IsArriving implements shard.Scribe.
func (b *Book) IsArriving(database int, key []byte) bool {
	p := b.partitionOf(key)
	if p == nil || len(p.ahead) == 0 {
		return false
	}
	_, end := p.ahead.At(boundOf(database, key, nil))
	return pieceOf(&ledger.Ranges{To: end}, database, key).to != ""
}

func (x *meeting) isDivided() bool { return x.varies || x.piece != piece{} }

// seenBy is x.Mine for one member.
func (k *key) seenBy(member []byte, x *meeting) ledger.Vector {
	if !x.varies || x.Mine == nil { // the merge begins the key anew
		return x.Mine
	}
	return k.seenAt(member)
}

// fitsRanges reports whether a key lies in the ranges of its message, and has only dots of the message's vector.
func (m *keyMessage) fitsRanges(of *message) bool {
	p := pieceOf(&of.ranges, m.database, m.key)
	for i := range m.members {
		name := m.members[i].name
		if isRepeated := !p.hasHead() && len(name) > 0 && name[0] == datatype.TagGroup; !isRepeated && (!p.has(name) || !m.members[i].place.Within(of.seen)) {
			return false
		}
	}
	if !p.hasHead() {
		return m.head.Text.IsZero() && m.head.Deadline.IsZero() && len(m.head.Clears) == 0
	}
	return m.head.Within(of.seen) && of.ranges.Has(ledger.RangeOf(m.hash), ledger.AppendPosition(nil, m.database, m.key, nil))
}

// sendsAll reports whether a site that has seen a vector, nil if it is sent the partition whole, is sent all members.
func (k *key) sendsAll(seen ledger.Vector) bool {
	return seen == nil || !seen.HasAll(k.loadHead().Clears)
}

// A dividedKey keeps the latest dot of a collection from its first piece on.
type dividedKey struct {
	database int
	hash     uint64
	latest   ledger.Dot
}

// latestMemberDot is the dot of the last change of a member that the key still has.
func (k *key) latestMemberDot() (latest ledger.Dot) {
	k.hasPlace(func(p *ledger.Place) bool {
		for d := range p.Dots {
			if d.Later(latest) && p.Adds(nil) {
				latest = d
			}
		}
		return false
	})
	return latest
}

// hasPlace reports whether the place of any member, noted or packed, meets a condition.
func (k *key) hasPlace(meets func(*ledger.Place) bool) (found bool) {
	look := func(stored []byte) { found = found || k.place.Load(stored) == nil && meets(&k.place) }
	if h, ok := k.members(); ok {
		h.Each(func(_, note object.Element, _ int64) bool {
			k.buffer = note.Append(k.buffer[:0])
			look(k.buffer)
			return !found
		})
	}
	if !found {
		k.eachPacked(look)
	}
	return found
}

// restOf returns what a piece says of the members that have yet to arrive.
func restOf(in *keyMessage, seen ledger.Vector) (rest datedForm) {
	if !seen.Has(in.latest) {
		if at := slices.IndexFunc(in.members, func(m member) bool { return m.place.ShowsAny(nil) || m.place.Adds(nil) }); at >= 0 {
			return datedForm{formOf(in.members[at].name), in.latest}
		}
	}
	return rest
}

// appendPiece is appendWhole or appendNews for a piece.
func (k *key) appendPiece(dst []byte, p piece, names []named, last *dividedKey) []byte {
	if hash := k.reader.FirstHash; p.hasHead() || last.database != k.database || last.hash != hash {
		*last = dividedKey{k.database, hash, k.latestMemberDot()}
	}
	dst = ledger.AppendDot(append(dst, pieceOfKey), last.latest)
	switch k.piece = p; {
	case p.hasHead() && k.to.whole:
		return k.appendWhole(dst)
	case p.hasHead():
		return k.appendNews(dst, names, k.to.seen)
	}
	var members [][]byte
	what, seen := byte(someMembers), k.to.seen
	if k.sendsAll(seen) {
		what, seen, members = allMembers, nil, k.shownNames(k.notedNames(nil))
	} else {
		for _, n := range names {
			members = append(members, n.member)
		}
	}
	return k.appendMembers(new(ledger.Head).Append(beginKey(dst, what, k.database, k.name)), sortNames(members), seen)
}

// withGroups adds the groups of a stream to sorted names.
func (k *key) withGroups(names [][]byte) [][]byte {
	s, ok := k.stream()
	if !ok {
		return names
	}
	s.EachGroup(func(g *object.StreamGroup) bool {
		names = append(names, k.nameOf(datatype.TagGroup, object.ElementOf(g.Name())))
		return true
	})
	return sortNames(names)
}

// staysWith reports whether the next piece of a whole partition goes before all else. Each piece needs all of its value, and a storage
// backend would have to load the values of several passes in turn.
func (o *Outlet) staysWith(number int) bool {
	to := o.peers[number]
	return to.searched && to.step.From.Within != "" && o.book.mayReadDisk()
}

// IsInsideKey reports whether that holds after the last Gather. It needs no turn, and belongs to the goroutine that calls Gather.
func (o *Outlet) IsInsideKey() bool { return o.isInsideKey }

// continueAt puts the key in which a message has ended on the roll, with a dot that no site has seen.
func (o *Outlet) continueAt(number int, end ledger.Bound) {
	if end.Within != "" {
		database, key, member := end.Member()
		o.changed.add(number, named{dot: math.MaxUint64, database: database, key: key, member: member})
	}
}

const (
	// mergedMemberBytes and mergedByteTimes estimate the memory of a merge.
	mergedMemberBytes, mergedByteTimes = 1 << 10, 8
	// A key is divided if its merge needs dividedTimes as much as the atomic load. A piece needs a quarter of that, up to
	// pieceBytesUsual, or more if there would be over piecesUsual.
	dividedTimes, pieceBytesUsual, piecesUsual = 8, 16 << 20, 32
)

// keyOnRoll is what a roll has of one key.
type keyOnRoll struct {
	named
	count int
}

// endOfPiece returns where a piece of the first large key ends, within one range. It reports false if no key is to be divided.
func (o *Outlet) endOfPiece(number int, r ledger.Ranges) (end ledger.Bound, isDivided bool) {
	to := o.peers[number]
	if to.wish&wishUndivided != 0 {
		return end, false
	}
	keys := map[string]*keyOnRoll{}
	var position []byte
	for n := range o.changed.each(number, r) {
		if seen := to.skipped(); seen != nil && seen.Has(n.dot) {
			continue
		}
		position = ledger.AppendPosition(position[:0], n.database, n.key, nil)
		of := keys[string(position)]
		if of == nil {
			of = &keyOnRoll{named: n}
			keys[string(position)] = of
		}
		of.count++
	}
	for _, position := range slices.Sorted(maps.Keys(keys)) {
		if member := o.dividingMember(number, r, keys[position]); member != nil {
			return ledger.Bound{Range: r.From.Range, Within: position + string(member)}, true
		}
	}
	return end, false
}

// dividingMember is the first member that is left for the next piece of a key, nil if none is.
func (o *Outlet) dividingMember(number int, r ledger.Ranges, of *keyOnRoll) []byte {
	to, k := o.peers[number], o.book.open(of.database, of.key, o.book.partitions[number])
	e, within := k.shallowEntry(), pieceOf(&r, of.database, of.key)
	all := k.sendsAll(to.skipped())
	if typeOf(e) > object.String && (!hasDivisibleMembers(e.Type()) || e.IsStub() || all && shard.OnDisk(e)) { // a plan follows the fetch
		return nil
	}
	count, each := k.mergeCost(e)
	if !all {
		count = of.count
	}
	if within.hasHead() && !k.isTooLarge(count, each) {
		return nil
	}
	first := k.firstNamesOf(within, count, each)
	if all {
		return first.among(k)
	}
	for n := range o.changed.each(number, r) {
		if compareKeys(n, of.named) == 0 && !to.seen.Has(n.dot) {
			first.add(n.member)
		}
	}
	first.trim()
	return first.last
}

// mergeCost returns how many members the key's collection has, and the memory that the merge of each takes.
func (k *key) mergeCost(e keyspace.Entry) (count, eachBytes int) {
	count, bytes := k.measure(e)
	return count, mergedMemberBytes + mergedByteTimes*bytes/count
}

// isTooLarge reports whether so many members, whose merge takes so many bytes for each, are to be divided.
func (b *Book) isTooLarge(count, eachBytes int) bool {
	return count*eachBytes > dividedTimes*b.atomicLoad()
}

// firstNamesOf begins the search for the end of a piece of those.
func (b *Book) firstNamesOf(within piece, count, eachBytes int) *firstNames {
	most := dividedTimes * b.atomicLoad()
	bytes := min(max(min(most/4, pieceBytesUsual), count*eachBytes/piecesUsual), most)
	return &firstNames{within: within, count: 1 + max(bytes/eachBytes, 1)}
}

// joinOwnInParts precedes the merge of a whole key. If this site has many members in the piece, it joins most of those that the sender lacks in
// parts of their own. If many stay, it returns the name at which the parts have ended. It leaves alone a key whose head may call for keeping them.
func (k *key) joinOwnInParts(in *keyMessage, x meeting) (joinedTo string) {
	if x.healing || ledger.Any(in.head.Deadline.Writes, ledger.Expired) {
		return ""
	}
	end := x.piece.to
	x.spared, x.piece.to = in, cmp.Or(x.piece.from, "\x00")
	for e := k.entry(); hasDivisibleMembers(typeOf(e)); e = k.entry() {
		count, each := k.mergeCost(e)
		if !k.isTooLarge(count, each) {
			break
		}
		if joinedTo == "" && !k.hasMemberSeenBy(x.Theirs) { // as when one of the sites has begun empty
			return behindAllNames
		}
		x.piece = piece{x.piece.to, end}
		if x.piece.to = string(k.firstNamesOf(x.piece, 2*count, each).among(k)); x.piece.to == "" {
			return joinedTo
		}
		k.merge(&keyMessage{all: true}, x)
		k.runner.CompactUnit()
		k.openHashed(k.database, k.name, k.reader.FirstHash, k.partition)
		joinedTo = x.piece.to
	}
	return ""
}

// behindAllNames is greater than the name of any member, which begins with an ASCII tag.
const behindAllNames = "\xff"

// hasMemberSeenBy reports whether a site may have seen a change of any member of the key.
func (k *key) hasMemberSeenBy(seen ledger.Vector) bool {
	return len(k.partition.horizon.Settled) > 0 || k.hasPlace(func(p *ledger.Place) bool {
		return slices.ContainsFunc(p.Writes, func(w ledger.Write) bool { return seen.Has(w.Dot) }) ||
			slices.ContainsFunc(p.Runs, func(r ledger.Run) bool { return seen.Has(r.First) || seen.Has(r.Last) })
	})
}

// repeatStreamsRemoval adds the removal of the last ID to the changes, if an earlier piece has brought it. The stream has outlived that
// for the sake of its entries, and has to end with the last of them.
func (k *key) repeatStreamsRemoval() {
	at, isChanged := slices.BinarySearchFunc(k.changes, nameLastID, compareChange)
	if k.loadNote(nameLastID, &k.place); isChanged || !ledger.Any(k.place.Writes, ledger.Gone) {
		return
	}
	c := k.change(nameLastID)
	if c.is = valueOf(nameLastID, &c.place); at < len(k.changes)-1 {
		slices.SortFunc(k.changes, func(a, b change) int { return compareChange(a, b.name) })
	}
}

// firstNames finds the first so many divisible names of a piece.
type firstNames struct {
	within piece
	count  int
	names  [][]byte
	last   []byte // of those so far, nil while there are fewer
}

func (f *firstNames) add(name []byte) {
	if (f.last == nil || bytes.Compare(name, f.last) < 0) && isDivisible(name) && f.within.has(name) {
		if f.names = append(f.names, bytes.Clone(name)); len(f.names) >= 2*f.count {
			f.trim()
		}
	}
}

// among returns the last of those names among all members of a key.
func (f *firstNames) among(k *key) []byte {
	k.eachNoted(f.add)
	if typeOf(k.shallowEntry()) > object.String {
		k.eachShown(func(name []byte, _ ledger.Value) { f.add(name) })
	}
	f.trim()
	return f.last
}

func (f *firstNames) trim() {
	if f.names = sortNames(f.names); len(f.names) >= f.count {
		f.names, f.last = f.names[:f.count], f.names[f.count-1]
	}
}
