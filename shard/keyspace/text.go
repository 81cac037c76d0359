package keyspace

import (
	"bytes"

	"hyperkv/internal/invariant"
	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

// A Text is a long string as it was when a cut came to it, which is taken piece by piece
// while it goes on changing:
//
//	│ taken │ taken │ kept │       │ kept │       │
//	                       ▲ read from the record
//
// What of a string is about to change is kept before, piece by piece. A record whose key gets
// another value, or goes, is the Text's until Free. Owned by the shard's turn.
type Text struct {
	db     *DB
	ref    ds.Ref // of the record, which does not move
	length int
	next   int            // where the next piece begins
	kept   map[int][]byte // pieces, by where they begin
	ours   bool           // no key has the record any more
}

const (
	// TextBytesMin is how long a string has to be to be taken piece by piece.
	TextBytesMin = 256 << 10
	// pieceBytes is how long the pieces are, but for the last.
	pieceBytes = 16 << 10
)

// IsLong says whether the entry is a string that is better taken piece by piece.
func (e Entry) IsLong() bool {
	return ds.IsLarge(e.ref) && e.IsString() && e.StringLen() >= TextBytesMin
}

// NewText begins to take the string of an entry that IsLong.
func (d *DB) NewText(e Entry) *Text {
	return &Text{db: d, ref: e.ref, length: e.StringLen(), kept: make(map[int][]byte)}
}

// Len is how long the string is.
func (t *Text) Len() int { return t.length }

// Next is the next piece, borrowed, and nil behind the last.
func (t *Text) Next() []byte {
	at := t.next
	if at >= t.length {
		return nil
	}
	t.next = min(at+pieceBytes, t.length)
	if piece := t.kept[at]; piece != nil {
		delete(t.kept, at)
		return piece
	}
	return t.db.entry(t.ref).Bytes()[at:t.next]
}

// keep copies the pieces from one place up to another that were not taken.
func (t *Text) keep(from, to int) {
	value := t.db.entry(t.ref).Bytes()
	for at := max(from/pieceBytes*pieceBytes, t.next); at < min(to, t.length); at += pieceBytes {
		if t.kept[at] == nil {
			t.kept[at] = bytes.Clone(value[at:min(at+pieceBytes, t.length)])
		}
	}
}

// missing is how many bytes keep would copy, or a few more.
func (t *Text) missing(from, to int) (n int) {
	for at := max(from/pieceBytes*pieceBytes, t.next); at < min(to, t.length); at += pieceBytes {
		if t.kept[at] == nil {
			n += pieceBytes
		}
	}
	return n
}

// Resize is called before the string of e, whose Text this is, becomes n bytes long, of
// which those from one place up to another will be written. It is false if the string becomes
// too short to keep its record: then Leave has to be called.
func (t *Text) Resize(e Entry, n, from, to int) (stays bool) {
	if (shape{key: len(e.Key()), tail: n, tagged: t.db.tagged}).size() <= ds.SlotBytesMax {
		return false
	}
	t.keep(from, to)
	t.keep(n, t.length)
	return true
}

// Leave is called before e, whose Text this is, goes or gets another value. It returns the
// entry that the key has then: a string of the first n bytes.
func (t *Text) Leave(hash uint64, e Entry, n int) Entry {
	invariant.Assert(!t.ours, "a string is left twice")
	t.db.withheld++
	t.ours = true
	return t.db.detach(hash, e, n)
}

// detach gives the key of e, a long string, a record of the first n bytes instead, and returns
// that. Nothing refers to e then.
func (d *DB) detach(hash uint64, e Entry, n int) Entry {
	at := e.Deadline()
	c := content{bytes: e.Bytes()[:n], typ: object.String, encoding: object.Raw}
	fresh := d.newRecord(e.Key(), &c, shape{key: len(e.Key()), tail: c.tail(), tagged: d.tagged}.withField(at), at, e.Access())
	d.replaceRecord(hash, e, fresh)
	return fresh
}

// Return gives back a record that no key has; to whom is up to the caller.
func (t *Text) Return() (had bool) {
	if t.ours {
		t.ours = false
		t.db.withheld--
		return true
	}
	return false
}

// Free gives back what the Text has. Nobody reads it any more.
func (t *Text) Free() {
	if t.Return() {
		t.db.records.Free(t.ref, t.db.entry(t.ref).r.size())
	}
	t.kept = nil
}
