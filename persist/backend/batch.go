package backend

import (
	"slices"
	"sync"
)

// A Batch is changes that are made together, in the order in which they were added. The zero Batch is empty.
type Batch struct {
	// Sequence is higher than that of all batches before it.
	Sequence uint64
	// Beyond says that it is taken also beyond Options.DiskBytes, if the disk has room: it is how what was acknowledged
	// gets there, and the last that adds until there is room again.
	Beyond bool
	// DiskBytes, unless 0, takes the place of Options.DiskBytes for this batch. It is never higher.
	DiskBytes int64

	changes []Change
	piece   []byte // backs the records that were added last
	bytes   int
	// pooled are the pieces that Recycle gives back.
	pooled []*[pieceBytes]byte

	freedBytes int64
}

// A Change is one of a Batch.
type Change struct {
	Op     Op
	Table  Table
	Key    Key
	Record []byte // of Put
}

// An Op is what a Change does. To delete what is not there is no error.
type Op uint8

// The ops.
const (
	Put Op = iota
	Delete
	// DeleteSegments deletes all records that have the Number of the key.
	DeleteSegments
)

// pieceBytes is how much memory a batch takes at a time, so that it copies nothing as it grows.
const pieceBytes = 256 << 10

// pieces spares a busy writer the garbage, and the page faults, of as many bytes as it writes.
var pieces = sync.Pool{New: func() any { return new([pieceBytes]byte) }}

// Recycle empties the batch, and lets other batches use its memory. That includes the memory of batches that were appended, which
// must not be used afterwards.
func (b *Batch) Recycle() {
	for _, piece := range b.pooled {
		pieces.Put(piece)
	}
	*b = Batch{}
}

// Put adds a record, which is a copy of its parts in a row.
func (b *Batch) Put(t Table, k Key, parts ...[]byte) {
	n := 0
	for _, p := range parts {
		n += len(p)
	}
	switch {
	case len(b.piece)+n <= cap(b.piece):
	case n <= pieceBytes && b.bytes >= pieceBytes:
		piece := pieces.Get().(*[pieceBytes]byte)
		b.piece, b.pooled = piece[:0], append(b.pooled, piece)
	default:
		b.piece = make([]byte, 0, max(n, min(b.bytes, pieceBytes)))
	}
	at := len(b.piece)
	for _, p := range parts {
		b.piece = append(b.piece, p...)
	}
	b.changes, b.bytes = append(b.changes, Change{Put, t, k, b.piece[at:len(b.piece):len(b.piece)]}), b.bytes+n
}

// Delete adds the removal of a record.
func (b *Batch) Delete(t Table, k Key) {
	b.changes = append(b.changes, Change{Op: Delete, Table: t, Key: k})
}

// DeleteSegments adds the removal of all records of a number.
func (b *Batch) DeleteSegments(t Table, number uint64) {
	b.changes = append(b.changes, Change{Op: DeleteSegments, Table: t, Key: Key{Number: number}})
}

// Append adds the changes of others, whose memory it shares from then on. They take no further changes while this one is used.
// A flush at a site leaves a million, so the list is copied at most once, and has room for a few more.
func (b *Batch) Append(others ...*Batch) {
	if len(b.changes) == 0 && len(others) == 1 {
		b.changes = others[0].changes
	} else {
		count := 0
		for _, other := range others {
			count += len(other.changes)
		}
		b.changes = slices.Grow(b.changes, count+count/64)
		for _, other := range others {
			b.changes = append(b.changes, other.changes...)
		}
	}
	for _, other := range others {
		b.bytes, b.freedBytes, b.pooled = b.bytes+other.bytes, b.freedBytes+other.freedBytes, append(b.pooled, other.pooled...)
	}
}

// AddFreed notes about how long the records are that some of the batch's deletes remove. It is a hint for a backend
// that has to decide when to collect its garbage.
func (b *Batch) AddFreed(bytes int64) { b.freedBytes += bytes }

// FreedBytes is the sum of AddFreed.
func (b *Batch) FreedBytes() int64 { return b.freedBytes }

// Changes are those so far. They are not to be changed.
func (b *Batch) Changes() []Change { return b.changes }

// Bytes is how long all records are.
func (b *Batch) Bytes() int { return b.bytes }

// Adds says whether the batch puts a record into Directory or Values. One that does not is taken beyond
// Options.DiskBytes: it only deletes, and says in State that it did.
func (b *Batch) Adds() bool {
	return slices.ContainsFunc(b.changes, func(c Change) bool { return c.Op == Put && c.Table != State })
}
