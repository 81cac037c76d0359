package engine

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/shard"
)

// A Salvage lets the replay of a repair go on behind values that the storage backend cannot read. A start never has one.
//
//  1. A key whose value an effect cannot read is set to a marker. As a value, the marker follows RENAME, MOVE and SWAPDB, and
//     goes with DEL, SET and FLUSHDB. So a key that the log replaces later is not lost.
//  2. Any other effect on a marked key is skipped, since it would build a value that never existed. The other keys of such an
//     effect, as the destination of LMOVE, are kept, and reported as incomplete.
//  3. Finish deletes the keys that are still marked, and reports them as lost.
//
// Safe for concurrent use by the Replayers of one replay.
type Salvage struct {
	engine    *Engine
	marker    []byte
	isDamaged func(error) bool
	marked    atomic.Bool // some key has been

	mu         sync.Mutex // guards what follows
	skipped    uint64
	incomplete map[keyInDatabase]bool
}

// A Loss is what a Salvage has given up.
type Loss struct {
	// Needed says that the replay has met an unreadable value, and so would refuse a start.
	Needed bool
	// Skipped counts effects.
	Skipped uint64
	// Lost keys are deleted. Incomplete keys may lack the outcome of a skipped effect; they have the names of that time.
	Lost, Incomplete []SalvagedKey
}

// A SalvagedKey is a key of a Loss.
type SalvagedKey struct {
	Database int
	Name     string
}

// NewSalvage makes a Salvage that gives up a value only if isDamaged is true for the error of its read.
func (e *Engine) NewSalvage(isDamaged func(error) bool) *Salvage {
	return &Salvage{engine: e, marker: []byte("unreadable " + rand.Text()), isDamaged: isDamaged, incomplete: map[keyInDatabase]bool{}}
}

// markerCarriers are the effects that replace, remove or move a value whatever it is, and markerKeepers those that do so
// only if another key is absent, which a marked key may be in truth.
var (
	markerCarriers = []string{"set", "mset", "del", "unlink", "rename", "pexpireat", "persist"}
	markerKeepers  = []string{"restore", "renamenx", "move", "copy"}
)

// run is Replayer.run by steps 1 and 2.
func (s *Salvage) run(r *Replayer, call *shard.Call, c *Command, database int, args [][]byte) error {
	keys := new(keyFinder).find(c, args)
	if s.marked.Load() && !slices.Contains(markerCarriers, c.fullName) && s.namesMarked(r, call, database, args, keys) {
		if s.skip(database, args, keys); slices.Contains(markerKeepers, c.fullName) {
			_ = r.execute(call, c, database, args) // its keys are reported, whether it fits or not
		}
		return nil
	}
	err := r.execute(call, c, database, args)
	if _, unreadable := errors.AsType[*UnreadableError](err); unreadable {
		key, cause := call.FailedRead()
		if !s.isDamaged(cause) || !slices.ContainsFunc(keys, func(at int) bool { return bytes.Equal(args[at], key) }) {
			return err
		}
		if s.namesMarked(r, call, database, [][]byte{key}, []int{0}) { // so the value is that of a namesake in another database
			return err
		}
		set := s.engine.Table.Lookup([]byte("SET"))
		if err := r.execute(call, set, database, [][]byte{[]byte("SET"), key, s.marker}); err != nil {
			return err
		}
		s.marked.Store(true)
		return s.run(r, call, c, database, args)
	}
	if _, rejected := errors.AsType[*RejectedError](err); rejected && s.namesIncomplete(database, args, keys) {
		s.skip(database, args, keys)
		return nil
	}
	return err
}

func (s *Salvage) namesMarked(r *Replayer, call *shard.Call, database int, args [][]byte, keys []int) bool {
	call.BeginClient(&r.caller, &r.w)
	defer call.EndClient()
	call.Begin(database, args)
	return slices.ContainsFunc(keys, func(at int) bool { return call.DB.HoldsInMemory(args[at], s.marker) })
}

func (s *Salvage) namesIncomplete(database int, args [][]byte, keys []int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(keys, func(at int) bool { return s.incomplete[keyInDatabase{database, string(args[at])}] })
}

// skip counts an effect, and notes its keys if it has several.
func (s *Salvage) skip(database int, args [][]byte, keys []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.skipped++; len(keys) > 1 {
		for _, at := range keys {
			s.incomplete[keyInDatabase{database, string(args[at])}] = true
		}
	}
}

// Finish is step 3, once the replay has ended.
func (s *Salvage) Finish() (loss Loss) {
	if loss.Skipped, loss.Needed = s.skipped, s.marked.Load(); !loss.Needed {
		return loss
	}
	s.engine.Shards.NewExclusive().Run(false, func(call *shard.Call) {
		call.BeginClient(&repeater, nil)
		defer call.EndClient()
		for number := range call.Databases() {
			call.Begin(number, nil)
			db, from := call.DB.Shallow(), len(loss.Lost)
			db.EachKey(func(key []byte) {
				if db.HoldsInMemory(key, s.marker) {
					loss.Lost = append(loss.Lost, SalvagedKey{number, string(key)})
				}
			})
			for _, k := range loss.Lost[from:] {
				db.Delete([]byte(k.Name), db.Peek([]byte(k.Name)))
				delete(s.incomplete, keyInDatabase{number, k.Name})
			}
		}
	})
	for k := range s.incomplete {
		loss.Incomplete = append(loss.Incomplete, SalvagedKey{k.database, k.key})
	}
	for _, keys := range [][]SalvagedKey{loss.Lost, loss.Incomplete} {
		slices.SortFunc(keys, func(a, b SalvagedKey) int {
			return cmp.Or(cmp.Compare(a.Database, b.Database), cmp.Compare(a.Name, b.Name))
		})
	}
	return loss
}
