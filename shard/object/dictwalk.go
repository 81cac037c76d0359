package object

import (
	"encoding/binary"

	"hyperkv/resp"
	"hyperkv/shard/ds"
)

// The members of a dict in their order: by rank, all of them, or from a cursor on.

// at is the member of the given rank in the order of hashes, borrowed.
func (d *dict) at(rank int) (member, value Element, deadline int64) {
	c, at := d.place(rank)
	it, _ := d.unpack(d.members.Leaf(c.Leaf())[at:])
	return it.member, it.value, it.deadline
}

// place is where the member of the given rank is: its leaf, and its offset there.
func (d *dict) place(rank int) (c Cursor, at int) {
	c, offset := d.members.AtRank(rank)
	leaf := d.members.prefetchedLeaf(c.Leaf())
	for ; offset > 0; offset-- {
		at += d.itemLen(leaf[at:])
	}
	return c, at
}

// each visits all members in the order of hashes until visit says false.
func (d *dict) each(visit func(member, value Element, deadline int64) bool) {
	if d.members.depth == 0 {
		return
	}
	for c := d.members.First(); ; {
		for p := d.members.Leaf(c.Leaf()); len(p) > 0; {
			var value Element
			var deadline int64
			if p[0]&expires != 0 {
				deadline = deadlineAt(p[hashBytes:])
			}
			p = p[memberAt(p):]
			member, size := Unpack(p)
			if p = p[size:]; d.values {
				value, size = Unpack(p)
				p = p[size:]
			}
			if !visit(member, value, deadline) {
				return
			}
		}
		if !c.Next() {
			return
		}
	}
}

// reply answers all members whose deadline is after now, or their values, or each
// member and its value, and returns how many members there were.
func (d *dict) reply(w *resp.Writer, now int64, members, values bool) (n int) {
	if d.members.depth == 0 {
		return 0
	}
	for c := d.members.First(); ; {
		for p := d.members.Leaf(c.Leaf()); len(p) > 0; {
			alive := p[0]&expires == 0 || deadlineAt(p[hashBytes:]) > now
			p = p[memberAt(p):]
			p = p[replyPacked(w, p, alive && members):]
			if d.values {
				p = p[replyPacked(w, p, alive && values):]
			}
			if alive {
				n++
			}
		}
		if !c.Next() {
			return n
		}
	}
}

// replyPacked answers the packed element at the start of p, if it is wanted, and
// returns its size.
func replyPacked(w *resp.Writer, p []byte, wanted bool) (size int) {
	if !wanted {
		return packedLen(p)
	}
	if b := p[0]; b >= pack6BitText && b < pack13BitInt {
		size = 1 + int(b&0x3f)
		w.Bulk(p[1:size])
		return size
	}
	e, size := Unpack(p)
	e.Reply(w)
	return size
}

// scan visits about count members from a cursor on, 0 for the start, and returns
// the cursor of the rest, 0 at the end. A cursor is a hash: what is there all
// the time is visited exactly once, whatever else comes and goes.
func (d *dict) scan(cursor uint64, count int, visit func(member, value Element, deadline int64)) (next uint64) {
	if cursor > 1<<32-1 {
		return 0
	}
	c := dictCursor{dict: d}
	if d.members.depth > 0 {
		c.jump(uint32(cursor))
	}
	last := uint32(0)
	for visited := 0; c.valid(); visited++ {
		it, size := d.unpack(c.rest)
		// Members with equal hashes have one cursor, and are visited together.
		if visited >= count && it.hash != last {
			return uint64(it.hash)
		}
		visit(it.member, it.value, it.deadline)
		last = it.hash
		c.skip(size)
	}
	return 0
}

// A dictCursor walks the members in the order of hashes. It is valid until the
// next change.
type dictCursor struct {
	dict *dict
	leaf Cursor
	rest []byte // of the leaf, from the current item on
}

// first is the cursor of the first member.
func (d *dict) first() dictCursor {
	c := dictCursor{dict: d}
	if d.members.depth > 0 {
		c.leaf = d.members.First()
		c.rest = d.members.Leaf(c.leaf.Leaf())
	}
	return c
}

// valid is false behind the last member.
func (c *dictCursor) valid() bool { return len(c.rest) > 0 }

// hash is the memberHash of the current member.
func (c *dictCursor) hash() uint32 { return binary.LittleEndian.Uint32(c.rest) &^ expires }

// member is the current member, borrowed.
func (c *dictCursor) member() Element {
	member, _ := Unpack(c.rest[memberAt(c.rest):])
	return member
}

// item is all about the current member, borrowed.
func (c *dictCursor) item() dictItem {
	it, _ := c.dict.unpack(c.rest)
	return it
}

// next moves to the next member.
func (c *dictCursor) next() { c.skip(c.dict.itemLen(c.rest)) }

// skip is next where the size of the current item is known.
func (c *dictCursor) skip(size int) {
	if c.rest = c.rest[size:]; len(c.rest) == 0 {
		c.nextLeaf()
	}
}

func (c *dictCursor) nextLeaf() {
	c.rest = nil
	if c.leaf.Next() {
		c.rest = c.dict.members.Leaf(c.leaf.Leaf())
	}
}

// seek moves forward to the first member whose hash is not below the given one.
// Short distances are walked.
func (c *dictCursor) seek(hash uint32) {
	if !c.valid() {
		return
	}
	for len(c.rest) > 0 {
		if c.hash() >= hash {
			return
		}
		c.rest = c.rest[c.dict.itemLen(c.rest):]
	}
	if c.nextLeaf(); !c.valid() || c.hash() >= hash {
		return
	}
	c.jump(hash)
}

// jump is seek from the top of the tree, which is not empty.
func (c *dictCursor) jump(hash uint32) {
	d := c.dict
	c.leaf = d.members.Seek(Key{Hi: uint64(hash)}, func(ds.Ref) int { return 1 })
	c.rest = d.members.Leaf(c.leaf.Leaf())
	for len(c.rest) > 0 && c.hash() < hash {
		c.rest = c.rest[d.itemLen(c.rest):]
	}
	if len(c.rest) == 0 {
		c.nextLeaf()
	}
}
