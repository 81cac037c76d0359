package tiering

import (
	"maps"
	"time"

	"hyperkv/persist/backend"
	"hyperkv/shard"
)

// To empty a database costs a checkpoint nothing: it does not name its identities any more. The sweeper then goes
// through the directory, and drops the keys that belong to none.
type sweeper struct {
	// anchored are the identities of the last checkpoint that a start can build on, and live those and the present ones.
	anchored, live map[uint64]int
	// lastNumber is the highest number of those checkpoints. A higher one may be of a value that was written ahead of a pending batch.
	lastNumber uint64
	// wanted says that there is something to drop, from next on.
	wanted bool
	next   backend.Key
}

// One step looks at so many records, and drops so many.
const sweepLooks, sweepDrops = 64 << 10, 4 << 10

// learn is told of cuts that the backend has now.
func (w *sweeper) learn(cuts []shard.Checkpoint, anchored bool) {
	w.lastNumber = cuts[len(cuts)-1].LastNumber
	had := map[uint64]int{}
	maps.Copy(had, w.live)
	for _, cut := range cuts {
		maps.Copy(had, cut.Databases)
	}
	if w.live = maps.Clone(cuts[len(cuts)-1].Databases); anchored {
		w.anchored = maps.Clone(w.live)
	}
	if maps.Copy(w.live, w.anchored); len(had) > len(w.live) {
		w.wanted, w.next = true, backend.Key{}
	}
}

// sweep takes steps until some time.
func (s *Store) sweep(until time.Time) error {
	for w := &s.sweeper; w.wanted && time.Now().Before(until); {
		var drops sink
		looked, dropped, next, more := 0, 0, w.next, false
		s.engine.Shards.LongAhead()
		err := s.backend.Iterate(backend.Directory, w.next, func(at backend.Key, record []byte) bool {
			if more = looked == sweepLooks || dropped == sweepDrops; more {
				next = at
				return false
			}
			looked++
			if k, err := readKey(at, record); err == nil { // what is damaged may be anybody's
				if _, lives := w.live[k.Identity]; !lives && at.Number <= w.lastNumber {
					drops.Drop(k.Address)
					if drops.Freed(int64(len(record))); !k.IsInt {
						drops.Freed(k.Size)
					}
					dropped++
				}
			}
			return true
		})
		if err == nil && dropped > 0 {
			err = s.apply(&drops.batch)
		}
		if err != nil {
			return err
		}
		w.next, w.wanted = next, more
	}
	return nil
}
