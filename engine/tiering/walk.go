package tiering

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"

	"hyperkv/persist/backend"
	"hyperkv/shard"
)

// A visitor is shown keys of a checkpoint, borrowed, by one goroutine. end comes last, unless something has failed.
type visitor interface {
	visit(k *shard.StoredKey, database int) error
	end() error
}

// directory is what a walk through it has found.
type directory struct {
	keys    uint64
	highest uint64 // number
	strays  bool   // there are keys of no database
}

// stretches is into how many the numbers are divided, which have very different amounts of keys.
const stretches = 64

// walkDirectory shows each key of a checkpoint to one of so many visitors, and makes sure that they are all there.
func walkDirectory(r backend.Reader, state *State, visitors int, newVisitor func() visitor) (all directory, err error) {
	var next atomic.Uint64
	var walking sync.WaitGroup
	found, errs, width := make([]directory, visitors), make([]error, visitors), state.LastNumber/stretches+1
	for i := range visitors {
		walking.Go(func() {
			v := newVisitor()
			for n := next.Add(1) - 1; n <= stretches && errs[i] == nil; n = next.Add(1) - 1 {
				to := (n + 1) * width
				if n == stretches { // what checkpoints without an anchor have written
					to = shard.NumberMax + 1
				}
				errs[i] = found[i].walk(r, state, n*width, to, v)
			}
			if errs[i] != nil {
				next.Store(stretches + 1)
			} else {
				errs[i] = v.end()
			}
		})
	}
	walking.Wait()
	for _, d := range found {
		all = directory{all.keys + d.keys, max(all.highest, d.highest), all.strays || d.strays}
	}
	if err = cmp.Or(errs...); err == nil && all.keys != state.Keys {
		err = fmt.Errorf("its directory has %d keys, and should have %d: %w", all.keys, state.Keys, ErrDamaged)
	}
	return all, err
}

// walk goes from one number up to another.
func (d *directory) walk(r backend.Reader, state *State, from, to uint64, v visitor) (failed error) {
	var k shard.StoredKey
	here := *d // not beside those of others in memory
	err := r.Iterate(backend.Directory, backend.Key{Number: from}, func(at backend.Key, record []byte) bool {
		if at.Number >= to {
			return false
		}
		if k, failed = readKey(at, record); failed != nil {
			return false
		}
		database, lives := state.Databases[k.Identity]
		if here.highest, here.strays = at.Number, here.strays || !lives; lives {
			here.keys++
			failed = v.visit(&k, database)
		}
		return failed == nil
	})
	*d = here
	return cmp.Or(err, failed)
}
