package merging

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// In the positions table a document has its index: a sorted set with equal scores, so ordered by bytes. All that lies inside a
// container is therefore two ranges, which rule 2 drops. The entries are:
//
//	the name of a node                 it has a note, and is no child of the root
//	'p' │ steps │ '#' │ count 4        the array has, or had, so many implicit positions
//	'p' │ steps │ '+' │ position       an element whose position is not implicit
//	'p' │ steps │ '-' │ position       an implicit position whose element has gone
//
// The elements that an array was written with have implicit positions, those of ledger.AppendAdopted with the sum 0. An array
// has entries from its first insertion or removal on, and they outlast settling. Sites agree on the positions, and not on which of
// them are implicit.
const (
	tagPositions = 'p'

	markImplicit, markAdded, markRemoved = '#', '+', '-'
	// markEnd sorts behind all marks and steps.
	markEnd = 0xff
)

var wordZAdd, wordZRem, wordZRemRange, wordZero = []byte("ZADD"), []byte("ZREM"), []byte("ZREMRANGEBYRANK"), []byte("0")

func (k *key) index() (z object.ZSetView, ok bool) {
	if v := k.collection(tableOf(k.database, positionsTable), object.ZSet); v != nil {
		return object.ZSetOf(v, k.reader.Limits()), true
	}
	return z, false
}

// entriesBefore counts the entries that sort before a text.
func entriesBefore(z *object.ZSetView, text []byte) int {
	rank, _ := z.RanksByLex(object.LexBound{Text: text}, object.LexBound{Infinite: 1})
	return rank
}

// entries returns those from one rank up to another, kept, each without its first bytes.
func (k *key) entries(z *object.ZSetView, from, to, skipped int) (all [][]byte) {
	z.Range(from, to-1, false, func(entry object.Element, _ float64) bool {
		all = append(all, k.keepElement(entry)[skipped:])
		return true
	})
	return all
}

func (k *key) addEntries(entries ...[]byte) {
	table := tableOf(k.database, positionsTable)
	for some := range slices.Chunk(entries, batchMembers) {
		z, ok := k.index()
		if !ok {
			k.drop(positionsTable) // or a replay could meet another type
			encoding, root := object.EmptyZSet(k.reader.Limits())
			z = object.ZSetOf(k.reader.DBAt(table).Create(k.name, object.ZSet, encoding, root, 0), k.reader.Limits())
		}
		effect := append(make([][]byte, 0, 2+2*len(some)), wordZAdd, k.name)
		for _, entry := range some {
			z.Add(entry, 0)
			effect = append(effect, wordZero, entry)
		}
		k.shard.Note(table, effect...)
	}
}

// removeEntries ignores those that are not there.
func (k *key) removeEntries(entries ...[]byte) {
	z, ok := k.index()
	if !ok {
		return
	}
	effect := [][]byte{wordZRem, k.name}
	for _, entry := range entries {
		if z.Remove(entry) {
			effect = append(effect, entry)
		}
	}
	if z.Len() == 0 {
		k.drop(positionsTable)
	} else if len(effect) > 2 {
		k.shard.Note(tableOf(k.database, positionsTable), effect...)
	}
}

// removeEntryRange removes the entries from one text up to another.
func (k *key) removeEntryRange(low, high []byte) {
	z, ok := k.index()
	if !ok {
		return
	}
	switch from, to := entriesBefore(&z, low), entriesBefore(&z, high); {
	case to-from == z.Len():
		k.drop(positionsTable)
	case from < to:
		z.RemoveRange(from, to-1)
		k.shard.Note(tableOf(k.database, positionsTable), wordZRemRange, k.name, k.number(int64(from)), k.number(int64(to-1)))
	}
}

// joined returns a prefix with a mark and a text behind it, kept.
func (k *key) joined(prefix []byte, mark byte, text []byte) []byte {
	return append(append(append(k.room(len(prefix)+1+len(text)), prefix...), mark), text...)
}

// indexNote enters the new note of an inner node. The root's children need no entry: all notes are inside the root.
func (k *key) indexNote(name []byte) {
	r := ledger.Reader{Bytes: name[1:]}
	if readStep(&r); r.More() {
		k.addEntries(name)
	}
}

// innerNames returns the names of the inner nodes that have notes, in no order.
func (k *key) innerNames() [][]byte {
	return slices.DeleteFunc(k.notedNames(nil), func(name []byte) bool { return !isInner(name) })
}

// dropInside is rule 2. The key holds a document, or has held one until now.
func (k *key) dropInside(name []byte) {
	var notes [][]byte
	if isRoot(name) {
		notes = k.innerNames()
		k.drop(positionsTable)
	} else if z, ok := k.index(); ok {
		low, high, positions := k.joined(name, 0, nil), k.joined(name, markEnd, nil), k.joined(nil, tagPositions, name[1:])
		notes = k.entries(&z, entriesBefore(&z, low), entriesBefore(&z, high), 0)
		k.removeEntryRange(low, high)
		k.removeEntryRange(positions, k.joined(positions, markEnd, nil))
	}
	for some := range slices.Chunk(notes, batchMembers) {
		k.dropMembers(some...)
	}
}

// arrayPositions are the positions of one array. They are valid until the next collection but two is opened, or the index changes.
type arrayPositions struct {
	k      *key
	prefix []byte // of the array's entries
	index  object.ZSetView
	// edited reports whether the array has entries.
	edited   bool
	implicit int
	// The entries of added and of removed positions lie at these ranks of the index.
	addedAt, added, removedAt, removed int
}

// positionsOf finds those of the array with a name. The length counts only for an array that has no entries.
func (k *key) positionsOf(name []byte, length int) (a arrayPositions) {
	a = arrayPositions{k: k, prefix: k.joined(nil, tagPositions, name[1:]), implicit: length}
	var ok bool
	if a.index, ok = k.index(); !ok {
		return a
	}
	first := a.before(markImplicit, nil)
	if a.addedAt = a.before(markAdded, nil); a.addedAt == first {
		return a
	}
	var count [4]byte
	copy(count[:], a.entry(first))
	a.edited, a.implicit, a.removedAt = true, int(binary.BigEndian.Uint32(count[:])), a.before(markRemoved, nil)
	a.added, a.removed = a.removedAt-a.addedAt, a.before(markRemoved+1, nil)-a.removedAt
	return a
}

func (a *arrayPositions) len() int { return a.implicit - a.removed + a.added }

func (a *arrayPositions) before(mark byte, position []byte) int {
	return entriesBefore(&a.index, a.k.joined(a.prefix, mark, position))
}

func (a *arrayPositions) has(mark byte, position []byte) (found bool) {
	if a.edited {
		_, found = a.index.Score(a.k.joined(a.prefix, mark, position))
	}
	return found
}

// entry returns what the entry at a rank has behind its mark.
func (a *arrayPositions) entry(rank int) []byte {
	return a.k.entries(&a.index, rank, rank+1, len(a.prefix)+1)[0]
}

func (k *key) implicitPosition(number int) []byte {
	return ledger.AppendAdopted(k.room(nodeBytesUsual), 0, number)
}

// findImplicit counts the implicit positions before a position, and reports whether that is one itself.
func (a *arrayPositions) findImplicit(position []byte) (number int, is bool) {
	var room [nodeBytesUsual]byte
	return sort.Find(a.implicit, func(i int) int { return bytes.Compare(position, ledger.AppendAdopted(room[:0], 0, i)) })
}

// implicitBefore counts the elements before a position whose own positions are implicit.
func (a *arrayPositions) implicitBefore(position []byte) int {
	count, _ := a.findImplicit(position)
	if a.removed > 0 {
		count -= a.before(markRemoved, position) - a.removedAt
	}
	return count
}

// rankOf returns the rank of the element with a position, or the rank before which it belongs.
func (a *arrayPositions) rankOf(position []byte) (rank int, found bool) {
	if rank = a.implicitBefore(position); a.added > 0 {
		rank += a.before(markAdded, position) - a.addedAt
	}
	if _, implicit := a.findImplicit(position); implicit {
		return rank, !a.has(markRemoved, position)
	}
	return rank, a.has(markAdded, position)
}

// at returns the position of the element with a rank, kept.
func (a *arrayPositions) at(rank int) []byte {
	compare := func(i int) int { return rank - i - a.implicitBefore(a.entry(a.addedAt+i)) }
	added, found := a.added-1, a.added > 0 && compare(a.added-1) == 0 // where most is done
	if !found {
		added, found = sort.Find(a.added, compare)
	}
	if found {
		return a.entry(a.addedAt + added)
	}
	rank -= added
	return a.k.implicitPosition(rank + sort.Search(a.removed, func(i int) bool {
		number, _ := a.findImplicit(a.entry(a.removedAt + i))
		return number-i > rank
	}))
}

// remainingImplicit returns the implicit positions of the elements that are still there, in their order.
func (a *arrayPositions) remainingImplicit() (all [][]byte) {
	removed := a.k.entries(&a.index, a.removedAt, a.removedAt+a.removed, len(a.prefix)+1)
	for number := range a.implicit {
		if position := a.k.implicitPosition(number); len(removed) > 0 && bytes.Equal(position, removed[0]) {
			removed = removed[1:]
		} else {
			all = append(all, position)
		}
	}
	return all
}

// all returns the positions of all elements, in their order.
func (a *arrayPositions) all() [][]byte {
	return sortNames(append(a.remainingImplicit(), a.k.entries(&a.index, a.addedAt, a.addedAt+a.added, len(a.prefix)+1)...))
}

// begin gives an array that has no entries so many implicit positions, and some others.
func (a *arrayPositions) begin(implicit int, added [][]byte) {
	var count [4]byte
	binary.BigEndian.PutUint32(count[:], uint32(implicit))
	entries := [][]byte{a.k.joined(a.prefix, markImplicit, count[:])}
	for _, position := range added {
		entries = append(entries, a.k.joined(a.prefix, markAdded, position))
	}
	a.k.addEntries(entries...)
}

// add notes an element that has come. The arrayPositions are not valid afterwards.
func (a *arrayPositions) add(position []byte) {
	switch _, implicit := a.findImplicit(position); {
	case implicit:
		a.k.removeEntries(a.k.joined(a.prefix, markRemoved, position))
	case a.edited:
		a.k.addEntries(a.k.joined(a.prefix, markAdded, position))
	default:
		a.begin(a.implicit, [][]byte{position})
	}
}

// remove notes an element that has gone. The arrayPositions are not valid afterwards.
func (a *arrayPositions) remove(position []byte) {
	k := a.k
	switch _, implicit := a.findImplicit(position); {
	case !implicit:
		k.removeEntries(k.joined(a.prefix, markAdded, position))
	case 2*a.removed >= a.implicit: // so that an array has entries in proportion to the elements that it still has
		remaining := slices.DeleteFunc(a.remainingImplicit(), func(other []byte) bool { return bytes.Equal(other, position) })
		for _, mark := range [...]byte{markImplicit, markRemoved} {
			k.removeEntryRange(k.joined(a.prefix, mark, nil), k.joined(a.prefix, mark+1, nil))
		}
		a.begin(0, remaining)
	default:
		if !a.edited {
			a.begin(a.implicit, nil)
		}
		k.addEntries(k.joined(a.prefix, markRemoved, position))
	}
}
