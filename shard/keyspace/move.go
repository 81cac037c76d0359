package keyspace

import (
	"hyperkv/internal/invariant"
)

// CanMove says that the entry is a long string that MoveText can give to another key.
func (e Entry) CanMove(key []byte) bool {
	return e.IsLong() && e.shift(key)+e.db.records.Front(e.ref) >= 0
}

// shift is how much later the record begins with another key, so that the string stays.
func (e Entry) shift(key []byte) int {
	offset, length := e.r.keyAt()
	return offset + length - shape{key: len(key), field: true, tagged: e.db.tagged}.size()
}

// MoveText sets key to the long string that from holds, of this database or another, without
// a copy of it: the record changes its beginning, where the key is, and maybe its arena. Nothing
// of an earlier value remains. The old key is left with an empty string, for the caller to
// delete. It has to be an entry that CanMove.
func (d *DB) MoveText(hash uint64, key []byte, from Entry, access uint32) Entry {
	invariant.Assert(from.CanMove(key), "a string is moved that cannot be")
	f, ref, deadline := from.db, from.ref, from.Deadline()
	kind, size, by := *from.r.byteAt(0), from.r.size(), from.shift(key)
	f.detach(from.Hash(), from, 0)
	f.records.Shift(ref, size, by)
	if f != d {
		ref = d.records.Adopt(&f.records, ref)
	}
	e := d.entry(ref)
	*e.r.byteAt(0), *e.r.byteAt(1) = kind, shape{field: true, tagged: d.tagged}.flags()|d.cut
	e.r.setAccess(access)
	e.r.putVarint(fixedBytes, len(key))
	e.r.setDeadline(deadline)
	if copy(e.Key(), key); d.tagged {
		e.SetTag(0)
	}

	if old := d.Find(hash, key); old.Exists() {
		d.vacate(old)
		d.succeed(hash, old, e)
		return e
	}
	d.enter(hash, e)
	d.fileDeadline(e)
	return e
}
