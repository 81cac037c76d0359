package merging

import (
	"slices"

	"hyperkv/engine/internal/commands/hyperloglog"
	"hyperkv/engine/internal/datatype"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// Close implements shard.Scribe.
func (b *Book) Close() {
	if b.notes.increments, b.notes.drains = false, false; b.notes.count == 0 {
		return
	}
	b.followPolicy()
	for _, n := range b.notes.all[:b.notes.count] {
		switch p := b.partitions[n.partition]; {
		case p == nil: // it is on its way, with its notes
		case b.isCache:
			b.openHashed(n.database, n.key, n.hash, p).recordInCache(n)
		default:
			b.openHashed(n.database, n.key, n.hash, p).record(n)
		}
	}
	b.notes.forget()
}

// record writes down what a command of this site has done to the key.
func (k *key) record(n *note) {
	k.recorded = n
	var e keyspace.Entry       // which is gone, whatever the command has made of the key after that
	if n.deed == shard.Times { // the command has not read the value, and it is too late to fail
		e = k.shallowEntry()
	} else if n.deed < shard.Removes {
		e = k.entry()
	}
	switch {
	case n.deed != shard.Times && k.recordJournalEdit(n, e):
	case n.deed == shard.Edits && n.was == object.JSON:
		k.recordNodes(n)
	case n.deed == shard.Edits || n.emptied:
		k.recordMembers(n)
	case n.deed == shard.Times:
	default:
		k.recordValue(n, e)
	}
	k.recordDeadline(n, e)
	if !k.headLoaded {
		return
	}
	k.storeHead()
	var sent []byte
	if h := &k.head; e.Exists() && e.IsStub() {
		if h.Text.IsZero() && len(h.Clears) == 0 && k.sendable(ledger.Value{}) { // so the value may stay on disk
			k.buffer = h.Append(k.buffer[:0])
			sent = k.buffer
		}
	} else if shown := k.shownText(e); shown.Exists && len(h.Clears) == 0 && k.sendable(shown) {
		h.Text.Fill(shown, k.partition.horizon.Settled, ruleOfStrings)
		k.buffer = h.Append(k.buffer[:0])
		sent = k.buffer
	}
	k.announce(nil, k.dot(), sent, true)
}

// recordValue is for a key that has another value, or none.
func (k *key) recordValue(n *note, e keyspace.Entry) {
	var expiredAt int64
	if n.deed == shard.Expires {
		expiredAt = n.deadline
	}
	if n.was > object.String {
		k.clear(expiredAt)
	}
	switch t := typeOf(e); {
	case t == object.String && n.counts:
		was := ledger.Value{Exists: n.was == object.String, Bytes: n.text}
		k.add(&k.loadHead().Text, was, k.shownText(e), ruleOfStrings)
		return
	case t == object.String:
		k.set(&k.loadHead().Text, ledger.Write{Dot: k.dot(), State: ledger.Shown})
		return
	case n.was == object.String || expiredAt != 0: // whatever the type: this tombstone outlasts the deadlines of the key's next life
		k.set(&k.loadHead().Text, ledger.Write{Dot: k.dot(), State: ledger.Gone, Deadline: expiredAt})
	}
	if e.Exists() && !k.beginJournal(n, e.Type()) {
		k.writeMembers(n.counts)
	}
}

// recordDeadline writes the deadline only where the command means it, so that an EXPIRE elsewhere is not overruled
// by an INCR or a SADD.
func (k *key) recordDeadline(n *note, e keyspace.Entry) {
	w := ledger.Write{Dot: k.dot(), Deadline: deadlineOf(e)}
	switch {
	case n.deed == shard.Expires:
		w.State, w.Deadline = ledger.Expired, n.deadline
	case e.Exists() && (n.timed || w.Deadline != 0 && w.Deadline != n.deadline):
		if n.deed == shard.Times || n.deed == shard.Edits || n.counts { // the value stays
			w.Value = k.renewal(n.deadline)
		}
	case w.Deadline != 0 || n.deed > shard.Overwrites && n.deed != shard.Removes:
		return
	case n.deed == shard.Replaces && !n.counts && typeOf(e) == object.String && !hyperloglog.IsSketch(e.Bytes()): // as SET does
	case n.deadline != 0, (n.was == object.None || !e.Exists()) && ledger.Longest(k.loadHead().Deadline.Writes).Exists,
		!addsToValue(n, e) && ledger.Any(k.loadHead().Deadline.Writes, ledger.Expired):
		if w.State = ledger.Gone; n.emptied {
			w.Deadline = k.engine.NowMillis() // which makes it an expiry: see staledeadline.go
		}
	default:
		return
	}
	k.setDeadline(n, e, w)
}

// set replaces what a place has that is as it was stored.
func (k *key) set(p *ledger.Place, w ledger.Write) {
	setStored(p, w, k.partition.horizon.Settled)
}

func setStored(p *ledger.Place, w ledger.Write, settled ledger.Vector) {
	if len(p.Runs) > 0 {
		p.Runs = slices.DeleteFunc(p.Runs, func(r ledger.Run) bool { return settled.Has(r.Last) })
	}
	p.Set(w)
}

// add records that the number in such a place has become another by an addition.
func (k *key) add(p *ledger.Place, was, is ledger.Value, rule ledger.Rule) {
	p.Fill(was, k.partition.horizon.Settled, rule)
	if !was.Exists && slices.ContainsFunc(p.Writes, func(w ledger.Write) bool { return w.State != ledger.Gone }) { // what a rule hides must not show now
		expiries := slices.DeleteFunc(slices.Clone(p.Writes), func(w ledger.Write) bool { return len(w.Value) == 0 || !k.isPendingExpiry(p, w) })
		p.Set(ledger.Write{Dot: k.dot(), State: ledger.Gone})
		p.Writes = append(p.Writes, expiries...) // see markOutlived
	}
	if slices.ContainsFunc(p.Runs, func(r ledger.Run) bool { return r.Cleared == k.dot() }) {
		k.own = ledger.Settled // or the addition would be cleared too
	}
	if !k.settles {
		crowded := len(p.Runs) > unconfirmedStartsMax // as after many starts in a row, or while a peer is down
		p.Fold(func(last ledger.Dot) bool {
			return last.Site() == k.site && last.Number() <= k.partition.begun && (crowded || k.partition.horizon.Stable.Has(last))
		})
	}
	if !p.AddUpTo(is.Bytes, k.dot(), k.partition.closed) {
		p.Set(ledger.Write{Dot: k.dot(), State: ledger.Shown})
	}
}

// rewrite records all that the key has as if it had just been given that.
func (k *key) rewrite() {
	e := k.entry()
	if !e.Exists() {
		return
	}
	h := k.loadHead()
	if e.Deadline() != 0 {
		h.Deadline.Set(ledger.Write{Dot: k.dot(), Deadline: e.Deadline()})
	}
	if e.IsString() {
		k.set(&h.Text, ledger.Write{Dot: k.dot(), State: ledger.Shown})
	} else if k.isJournaled(e.Type()) {
		k.rebase(e.Type())
	} else {
		k.dropPack()
		if _, placed := k.positionList(); datatype.Of(e.Type()).Members.Positioned && placed == 0 {
			k.adoptList()
		} else if e.Type() == object.JSON {
			k.dropInside(nameRoot)
		}
		k.writeMembers(false)
	}
	k.storeHead()
	k.announce(nil, k.dot(), nil, true)
}

// adoptList gives positions to a list that has none. Servers that had equal lists get equal positions.
func (k *key) adoptList() {
	l, length := k.list(k.database)
	var sum uint64
	l.Each(0, length, func(e object.Element) bool {
		k.buffer = e.Append(k.buffer[:0])
		sum = mix(sum, shard.Hash(k.buffer))
		return true
	})
	for number := range length {
		k.buffer = ledger.AppendAdopted(k.buffer[:0], sum, number)
		k.pushPositions(false, k.buffer)
	}
}

// writeMembers records all that a collection has.
func (k *key) writeMembers(counts bool) {
	if _, length := k.list(k.database); length > 0 {
		for _, placed := k.positionList(); placed < length; placed++ {
			k.newPosition(placed)
		}
	}
	for _, name := range k.shownNames(nil) {
		k.recordMember(memberNote{name: name}, counts)
	}
}

func (k *key) recordMembers(n *note) {
	for _, m := range n.members {
		if datatype.Of(n.was).Members.Positioned {
			m.name = k.followElement(m)
		}
		k.recordMember(m, n.counts)
	}
	if n.was == object.Stream {
		k.recordStream(n)
	}
}

// followElement does to the positions what was done to the elements, and returns the name of the element.
func (k *key) followElement(m memberNote) []byte {
	var position []byte
	switch m.fate {
	case object.Comes:
		position = k.newPosition(m.at)
	case object.Goes:
		position = k.removePosition(m.at)
	default:
		position = k.position(m.at)
	}
	return append(append(k.room(1+len(position)), datatype.TagElement), position...)
}

func (k *key) recordMember(m memberNote, counts bool) {
	p, kind := &k.place, kindOf(m.name)
	var packed []byte
	if m.fate == object.Comes {
		k.loadNote(m.name, p)
	} else {
		packed = k.loadMember(m.name, p)
	}
	switch {
	case m.fate == object.Goes:
		k.set(p, ledger.Write{Dot: k.dot(), State: ledger.Gone, Deadline: k.expiryOf(m)})
	case m.retimes && k.retime(m, p):
	case counts && kind.Counter:
		k.add(p, m.was, k.shown(m.name), ledger.Latest)
	case !kind.Approximate:
		k.set(p, ledger.Write{Dot: k.dot(), State: ledger.Shown})
	default:
		k.set(p, ledger.Write{Dot: k.dot(), Value: k.shown(m.name).Bytes})
	}
	k.replaceMember(m.name, p, packed)
	var sent []byte
	// The elements of a list may not be in their places yet, and what is sent of a group, a document or a deadline depends on the peer.
	if kind.Tag == datatype.TagGroup {
		k.forgetAcks(m.name)
	} else if len(k.outlets) > 0 && !kind.Type().Members.Positioned && !isRoot(m.name) && !kind.Large && !ledger.Any(p.Writes, ledger.Retimed) && !k.isOnDisk() {
		if shown := k.shown(m.name); k.sendable(shown) {
			p.Fill(shown, k.partition.horizon.Settled, kind.Rule)
			k.buffer = p.Append(k.buffer[:0])
			sent = k.buffer
		}
	}
	k.announce(m.name, k.dot(), sent, true)
}

// retime records the deadline of a member apart from its value, and reports whether it could: all sites and nodes must be able to read that.
func (k *key) retime(m memberNote, p *ledger.Place) bool {
	if k.hasOlderPeer() || k.engine.CheckLevel(dotsLevel) != nil {
		return false
	}
	shown := k.shown(m.name)
	p.Fill(shown, k.partition.horizon.Settled, ledger.Latest)
	return shown.Exists && p.Retime(k.dot(), shown.Deadline, k.superseded(p, ledger.Retimed, m.was.Deadline))
}

var nameLastID = []byte{datatype.TagLastID}

// recordStream records what no MemberObserver is told: the last ID, and the changes of groups.
func (k *key) recordStream(n *note) {
	s, ok := k.stream()
	if !ok {
		return
	}
	var changed []memberNote
	var states []groupState // of the first of those
	s.EachGroup(func(g *object.StreamGroup) bool {
		if was, existed := n.groups[string(g.Name())]; !existed || was != stateOf(g) {
			changed, states = append(changed, memberNote{name: k.nameOf(datatype.TagGroup, object.ElementOf(g.Name()))}), append(states, stateOf(g))
		}
		return true
	})
	if s.LastID() != n.lastID {
		changed = append(changed, memberNote{name: nameLastID})
	}
	for name := range n.groups {
		if _, stays := s.Group([]byte(name)); !stays {
			changed = append(changed, memberNote{name: k.nameOf(datatype.TagGroup, object.ElementOf([]byte(name))), fate: object.Goes})
		}
	}
	for i, m := range changed {
		if i < len(states) {
			k.recordGroup(n, m.name, states[i])
		} else {
			k.recordMember(m, false)
		}
	}
}

// sentBytesMax is how long a value may be that waits on rolls.
const sentBytesMax = 256

// sendable says that it pays to put together at once what is to be sent of a value, while its memory is near.
func (k *key) sendable(shown ledger.Value) bool {
	return len(k.outlets) > 0 && len(shown.Bytes) <= sentBytesMax && !k.shard.MayUndo()
}

// announce tells the links that a member, or the head if there is no name, has a dot that others may not have seen.
// Those of other sites are passed on only if they do not arrive otherwise.
func (k *key) announce(member []byte, dot ledger.Dot, sent []byte, own bool) {
	n := named{dot: dot, database: k.database, key: k.name, member: member, sent: sent}
	for _, o := range k.outlets {
		o.note(k.partition.number, &n, k.reader.FirstHash, own)
	}
	if in := k.partition.awaited; in != nil && !in.missed.waiting.Has(k.partition.number) && boundOf(k.database, k.name, nil).Compare(k.partition.awaitedFrom) >= 0 {
		in.keys.add(k.partition.number, named{database: k.database, key: k.name})
	}
}
