package snapshot

import (
	"iter"
	"slices"

	"hyperkv/engine/internal/values"
	"hyperkv/internal/clock"
	"hyperkv/internal/longcopy"
	"hyperkv/internal/rdb"
	"hyperkv/internal/spool"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

const (
	// largeDefault is how many elements make a collection a large one.
	largeDefault = 1024
	// largeBytes makes a collection of fewer elements a large one.
	largeBytes = 1 << 20
	// crampedBytes of leaves do that while there is no room for a copy.
	crampedBytes = 16 << 10
	// looks is how often the clock is looked at, at least, while as many elements of a packed
	// collection are written as make a large one.
	looks = 16
	// partBytes is how much of a large value is written in a slice, at most.
	partBytes = 128 << 10
	// blocksPerPart makes parts shrink with blocks, where many shards share little memory.
	blocksPerPart = 4
)

// large is a large value that is being written, slice by slice. What a slice has written is
// moved behind what others have without the turn, so that the memory that is touched under
// the turn is always the same. Owned by the shard's turn, but for the fields of run.
type large struct {
	database  int
	name      []byte
	deadline  int64
	idle      int64
	frequency int
	kind      object.Type
	size      int // of a string; of a collection, in memory
	partBytes int
	past      *object.Past
	text      *keyspace.Text

	w     *rdb.Writer // of this slice; of a string, buf
	buf   []byte
	next  func() (struct{}, bool) // goes on until the time is over, or all was written
	stop  func()
	yield func(struct{}) bool
	until int64 // of the monotonic clock
	steps int
	any   bool // something was written
	// headBytes is what w had before the value. It is set before the first part.
	headBytes int

	// Of run: all parts so far are in out, or in pieces if the value is spilled.
	out                 []byte
	pieces              []piece
	piecesBytes         int
	isPlaced, isSpilled bool
}

// A part is what one slice has written of a large value.
type part struct {
	of    *large
	bytes []byte
	last  bool // of the value
	// shed is where the spool has the bytes instead, if it has.
	shed spool.Extent
}

// Large implements shard.Taker.
func (t *taker) Large(v *shard.Collection) bool {
	bytes := v.Entry().ValueBytes()
	return v.Type().Layout().Len(v, t.limits, timeless) >= t.o.Large || bytes >= largeBytes ||
		bytes-len(v.Root()) >= crampedBytes && t.lacksRoomFor(bytes)
}

// Begin implements shard.Taker.
func (t *taker) Begin(database int, e keyspace.Entry, past *object.Past) {
	t.begin(&large{past: past}, past.Bytes(), database, e)
}

// BeginText implements shard.Taker.
func (t *taker) BeginText(database int, e keyspace.Entry, text *keyspace.Text) {
	t.begin(&large{text: text}, text.Len(), database, e)
}

func (t *taker) begin(l *large, bytes int, database int, e keyspace.Entry) {
	// The Go heap cannot be refused any memory, so the system is asked before.
	if !shard.AffordsBytes(bytes) {
		t.fail(ErrNoMemory)
		return
	}
	l.database, l.name, l.deadline, l.kind = database, slices.Clone(e.Key()), e.Deadline(), e.Type()
	l.size, l.partBytes = bytes, min(partBytes, blocksPerPart*int(t.blockBytes))
	l.idle, l.frequency = t.usage(e.Access())
	t.large = append(t.large, l)
}

// Continue implements shard.Taker.
func (t *taker) Continue(nanos int64) (more bool) {
	l := t.large[0]
	l.until = clock.Monotonic() + nanos
	if l.text != nil {
		more = l.copyText()
	} else {
		if l.next == nil {
			t.write(l)
		}
		_, more = l.next()
	}
	if more {
		return true
	}
	t.cut(l)
	t.parts[len(t.parts)-1].last = true
	t.large[0] = nil // or its bytes would stay as long as the list does
	t.large = t.large[1:]
	return false
}

// Prefer implements shard.Taker.
func (t *taker) Prefer(index int) {
	l := t.large[index]
	copy(t.large[2:], t.large[1:index])
	t.large[1] = l
}

// endPart ends the part that a slice has begun, if any.
func (t *taker) endPart() {
	if len(t.large) > 0 && t.large[0].written() {
		t.cut(t.large[0])
	}
}

// cut ends a part.
func (t *taker) cut(l *large) {
	var room []byte
	if n := len(t.spare); n > 0 {
		room, t.spare = t.spare[n-1], t.spare[:n-1]
	} else {
		room = make([]byte, 0, l.partBytes)
	}
	p := part{of: l}
	if l.text != nil {
		p.bytes, l.buf = l.buf, room[:0]
	} else {
		p.bytes = l.w.Take(room)
	}
	if t.isShedding && len(p.bytes) > 0 {
		if extent, isSpilled := t.put(p.bytes); isSpilled {
			t.keepSpare(p.bytes, t.roomMax)
			p.bytes, p.shed = nil, extent
		}
	}
	t.parts = append(t.parts, p)
}

// write begins to write a collection.
func (t *taker) write(l *large) {
	l.w = t.writer()
	t.head(l, l.w)
	l.headBytes = int(l.w.Len())
	var step func()
	if l.past.IsPacked() {
		step = func() {
			if l.steps++; l.steps%max(t.o.Large/looks, 1) == 0 {
				t.Halt()
			}
		}
	}
	l.next, l.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer recoverAbandoned()
		l.yield = yield
		l.any = values.WriteCollection(l.w, l.past, l.kind, t.limits, t.now, t.o.Native, step)
	})
}

// head writes what stands before a value.
func (t *taker) head(l *large, w *rdb.Writer) {
	w.SelectDB(l.database)
	w.Key(l.name, l.deadline)
	w.Usage(l.idle, l.frequency)
}

// Hold implements shard.Taker.
func (t *taker) Hold(bytes int) {
	if t.held += bytes; bytes > 0 && t.held > behindBytesMax && len(t.large) > 1 {
		t.fail(ErrTooFar)
	}
}

// Halt implements shard.Taker.
func (t *taker) Halt() {
	l := t.large[0]
	if (l.w.Len() >= int64(l.partBytes) || clock.Monotonic() >= l.until) && !l.yield(struct{}{}) {
		panic(abandoned{})
	}
}

// abandoned unwinds the writing of what is not wanted any more.
type abandoned struct{}

// recoverAbandoned is deferred where that unwinding ends. Any other panic goes on.
func recoverAbandoned() {
	if r := recover(); r != nil && r != any(abandoned{}) {
		panic(r)
	}
}

// copyText copies pieces of a string until the time is over, and tells whether there are more.
func (l *large) copyText() (more bool) {
	l.any = true
	for {
		piece := l.text.Next()
		if piece == nil {
			return false
		}
		l.buf = append(l.buf, piece...)
		if len(l.buf) >= l.partBytes || clock.Monotonic() >= l.until {
			return true
		}
	}
}

// gather moves a part to the others. It needs no turn.
func (t *taker) gather(p part) {
	l := p.of
	if l.out == nil {
		l.out = longcopy.Make(headBytes + l.size)
		if l.text != nil && !t.o.Compress {
			l.out = append(l.out, t.textHead(l)...)
		}
	}
	l.out = longcopy.Append(l.out, p.bytes)
}

// textHead is what stands before the bytes of a string that is not compressed.
func (t *taker) textHead(l *large) []byte {
	w := t.writer()
	t.head(l, w)
	w.Type(rdb.TypeString)
	w.Length(uint64(l.size))
	return w.Take([]byte{})
}

// headBytes is more than stands before most values.
const headBytes = 256

// bytes are those of the block of a value that was written. It needs no turn.
func (t *taker) bytes(l *large) []byte {
	if l.text == nil || !t.o.Compress {
		return l.out
	}
	w := t.writer()
	t.head(l, w)
	w.Type(rdb.TypeString)
	w.Text(l.out)
	return w.Take([]byte{})
}

// Abandon implements shard.Taker.
func (t *taker) Abandon() {
	for _, l := range t.large {
		if l.stop != nil {
			l.stop()
		}
	}
	t.large, t.ready, t.behind = nil, nil, 0
}

// written says that there is something to end a part with.
func (l *large) written() bool { return len(l.buf) > 0 || l.w != nil && l.w.Len() > 0 }
