package group

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// A Position says which batches of a group somebody has: all up to the one with Number, of the leadership that has begun with the
// entry Opening. The entry at Index, which has Term, lies before the first piece of any later batch. The zero Position has none.
type Position struct{ Index, Term, Opening, Number uint64 }

// Covers reports whether p has all batches of another Position.
func (p Position) Covers(other Position) bool {
	return p.Opening > other.Opening || p.Opening == other.Opening && p.Number >= other.Number
}

// ErrEntriesGone says that a log does not go on from an entry: it was compacted, or has another entry there.
var ErrEntriesGone = errors.New("the Raft log does not have the entries any more")

// CommittedEntries returns committed entries that follow the entry with an index and a term, for Reader.Add. It adds no further
// entry once it has bytesMax. Any replica may be asked; one that is behind returns none.
func (r *Replica) CommittedEntries(index, term uint64, bytesMax int) (entries []byte, err error) {
	committed := r.committed.Load()
	if first, _ := r.o.Log.Bounds(); first > max(index, 1) {
		return nil, ErrEntriesGone
	} else if committed <= index {
		return nil, r.Err()
	}
	for next := index + 1; next <= committed && len(entries) < bytesMax; next++ {
		e := r.storage.entry(next)
		if e == nil {
			break
		}
		entries = appendEntry(entries, e)
	}
	// Asked last: a snapshot from the leader leaves an entry that only stands for the snapshot, and none before that.
	if first, _ := r.o.Log.Bounds(); len(entries) == 0 || index == 0 && first > 1 || index > 0 && !r.storage.has(mark{index, term}) {
		return nil, cmp.Or(r.Err(), ErrEntriesGone)
	}
	return entries, nil
}

// A Reader turns the committed entries of a group into the batches that its replicas take. It belongs to one goroutine.
type Reader struct{ referee referee }

// NewReader begins behind a Position.
func NewReader(at Position) *Reader {
	return &Reader{referee{position: position{mark: mark{at.Index, at.Term}, opening: at.Opening, number: at.Number}}}
}

// Last is the entry behind which the Reader goes on.
func (r *Reader) Last() (index, term uint64) { return r.referee.index, r.referee.term }

// Add takes the next entries, and shows each batch that is taken, with the Position behind it. An opening is shown as a batch
// without effects. The batches borrow from entries.
func (r *Reader) Add(entries []byte, visit func(Batch, Position)) error {
	for r := &r.referee; len(entries) > 0; {
		d := newDecoder(entries)
		e := d.entry(r.index + 1)
		if err := d.result("an entry of the log"); err != nil {
			return err
		}
		if entries, r.mark = d.rest, (mark{e.Index, e.Term}); e.Type != raft.LogCommand {
			continue
		}
		c, p, err := decodeRecord(e.Data)
		if err != nil {
			return fmt.Errorf("entry %d: %w", e.Index, err)
		}
		b, verdict := Batch{}, taken
		if c != nil {
			r.open()
		} else {
			b, verdict = r.judge(&p, true)
		}
		if verdict == taken {
			visit(b, Position{r.index, r.term, r.opening, r.number})
		}
	}
	return nil
}
