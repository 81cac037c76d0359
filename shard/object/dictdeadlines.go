package object

import (
	"encoding/binary"
	"sort"

	"hyperkv/internal/invariant"
)

// The second tree of a dict has an item for each member that expires: when that is, and
// the hash by which the member is found.

const dueBytes = deadlineBytes + hashBytes

var dueItems = itemFormat{func([]byte) int { return dueBytes }, dueAt}

// noteDeadline keeps the deadlines in step with a member whose deadline changes.
func (d *dict) noteDeadline(hash uint32, before, after int64) {
	if before == after {
		return
	}
	if before != 0 {
		c := d.deadlines.Seek(Key{uint64(before), uint64(hash)}, nil)
		invariant.Assert(!isAbsent(c.Leaf()), "a deadline is removed that was not selected")
		at, found := searchDue(d.deadlines.Leaf(c.Leaf()), Key{uint64(before), uint64(hash)})
		invariant.Assert(found, "a member's deadline is not among the deadlines")
		d.deadlines.removeItems(&c, at, dueBytes, 1, &dueItems)
	}
	if after != 0 {
		d.addDeadline(Key{uint64(after), uint64(hash)})
	}
}

func (d *dict) addDeadline(due Key) {
	var c Cursor
	at := 0
	if t := &d.deadlines; t.depth > 0 {
		c = t.Seek(due, nil)
		invariant.Assert(!isAbsent(c.Leaf()), "a deadline is added that was not selected")
		at, _ = searchDue(t.Leaf(c.Leaf()), due)
	}
	putDue(d.deadlines.makeRoom(&c, at, 0, dueBytes, due, &dueItems), due)
}

func putDue(p []byte, due Key) {
	putDeadline(p, int64(due.Hi))
	binary.LittleEndian.PutUint32(p[deadlineBytes:], uint32(due.Lo))
}

// dueAt is the deadline and hash at the start of p.
func dueAt(p []byte) Key {
	return Key{uint64(deadlineAt(p)), uint64(binary.LittleEndian.Uint32(p[deadlineBytes:]))}
}

// searchDue finds the first place in a leaf of deadlines that is not before due.
func searchDue(leaf []byte, due Key) (at int, found bool) {
	at = dueBytes * sort.Search(len(leaf)/dueBytes, func(i int) bool { return !dueAt(leaf[i*dueBytes:]).Less(due) })
	return at, at < len(leaf) && dueAt(leaf[at:]) == due
}

// firstDue is a member that expires first, if that is not after now. The member
// is borrowed.
func (d *dict) firstDue(now int64) (it dictItem, ok bool) {
	if at := d.earliest(); at == 0 || at > now {
		return it, false
	}
	first := d.deadlines.First()
	due := dueAt(d.deadlines.Leaf(first.Leaf()))
	c := dictCursor{dict: d}
	for c.jump(uint32(due.Lo)); c.valid() && c.hash() == uint32(due.Lo); c.next() {
		if it := c.item(); it.deadline == int64(due.Hi) {
			return it, true
		}
	}
	panic("invariant violated: a deadline without its member")
}
