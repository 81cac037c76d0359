package hashes

import (
	"sync"

	"hyperkv/shard"
	"hyperkv/shard/object"
)

// A hash is the hash under the first key, in the hands of a handler.
type hash struct {
	object.HashView // valid if home is not nil
	c               *shard.Call
	home            *shard.Collection // nil: there is no such key
	// gone are fields that were looked for and found past their deadline.
	gone [][]byte
}

// open finds the hash that a command reads. p is the Portion of the command's row.
func open(c *shard.Call, p *shard.Portion) (h hash, err error) {
	v, err := c.DB.OpenPortion(c.Key(), object.Hash, p)
	h.c = c
	h.use(v)
	return h, err
}

// openForWrite finds the hash that a command may change.
func openForWrite(c *shard.Call, p *shard.Portion) (h hash, err error) {
	v, err := c.DB.OpenPortionForWrite(c.Key(), object.Hash, p)
	h.c = c
	h.use(v)
	return h, err
}

func (h *hash) use(v *shard.Collection) {
	h.home = v
	if v != nil {
		h.Open(v, h.c.Limits(), h.c.Now)
	}
}

// exists tells whether there is such a key.
func (h *hash) exists() bool { return h.home != nil }

// create makes the key, if it is not there.
func (h *hash) create() {
	if h.home == nil {
		encoding, root := object.EmptyHash(h.c.Limits())
		h.use(h.c.DB.Create(h.c.Key(), object.Hash, encoding, root, 0))
	}
}

// selectDeadline prepares a paged hash for fields, a step apart, that may get a deadline. It precedes the first change.
func (h *hash) selectDeadline(fields [][]byte, step int, at int64) {
	if h.home != nil && h.home.IsPaged() {
		h.home.Select(func(s *object.Selector) { s.Deadline(fields, step, at) })
		h.use(h.home)
	}
}

// roots has the buffers in which new hashes are packed.
var roots = sync.Pool{New: func() any { return new([]byte) }}

// createPacked makes the key with all its fields at once, and reports whether it could.
func (h *hash) createPacked(pairs [][]byte, deadline int64) bool {
	buffer := roots.Get().(*[]byte)
	defer roots.Put(buffer)
	root, ok := object.AppendPackedHash(*buffer, h.c.Limits(), pairs, deadline)
	if !ok {
		return false
	}
	if *buffer = root[:0]; deadline == 0 {
		h.use(h.c.DB.Create(h.c.Key(), object.Hash, object.Listpack, root, 0))
	} else {
		h.use(h.c.DB.Create(h.c.Key(), object.Hash, object.ListpackEx, root, 0))
		h.home.SetMemberDeadline(deadline)
	}
	return true
}

// setPairs sets fields to the values that follow them, gives all of them a deadline, 0 for never,
// and returns how many were not there.
func (h *hash) setPairs(pairs [][]byte, deadline int64) (created int64) {
	if h.home == nil && len(pairs) > 2 && h.createPacked(pairs, deadline) {
		return int64(len(pairs) / 2)
	}
	isNew := h.home == nil
	if h.create(); isNew && object.OutgrowsPackedHash(h.c.Limits(), pairs) && h.Fill(pairs, deadline) {
		return int64(len(pairs) / 2)
	}
	for i := 0; i < len(pairs); i += 2 {
		if i > 0 && i%(2*shard.MembersNear) == 0 {
			h.c.BringMembersNear(h.c.Key(), pairs[i:], 2)
		}
		if h.Set(pairs[i], pairs[i+1], deadline) {
			created++
		}
	}
	return created
}

// get looks for a field. The value is borrowed until the hash changes, which
// settle may do.
func (h *hash) get(field []byte) (value object.Element, deadline int64, ok bool) {
	if h.home == nil {
		return value, 0, false
	}
	value, deadline, ok = h.Get(field)
	if !ok && deadline != 0 {
		h.gone = append(h.gone, field)
		deadline = 0
	}
	return value, deadline, ok
}

// settle removes the fields that get has found past their deadline, and maybe the
// key with them.
func (h *hash) settle() {
	if len(h.gone) == 0 {
		return
	}
	if h.c.DB.ExpireMembers(h.home, h.gone...) {
		h.use(nil)
	} else {
		h.use(h.home)
	}
	h.gone = nil
}

// expireDue removes all fields past their deadline, and maybe the key with them.
func (h *hash) expireDue() {
	if h.home == nil {
		return
	}
	if h.c.DB.ExpireDueMembers(h.home) {
		h.use(nil)
	} else {
		h.use(h.home)
	}
}

// Deadline is when a field expires, 0 for never; ok says whether it is there.
func (h *hash) Deadline(field []byte) (at int64, ok bool) {
	_, at, ok = h.get(field)
	return at, ok
}

// Remove takes a field out, if it is there. Who has removed what there was to
// remove calls DropIfEmpty.
func (h *hash) Remove(field []byte) bool { return h.home != nil && h.Delete(field) }

// DropIfEmpty removes the key if it has no fields any more, and says so.
func (h *hash) DropIfEmpty() {
	if h.home != nil && h.Len() == 0 {
		h.c.DB.Drop(h.home)
		h.use(nil)
		h.c.Event(shard.EventGeneric, "del", h.c.Key())
	}
}
