package tiering

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"sync"

	"hyperkv/persist/backend"
	"hyperkv/shard"
)

// An arrival is a key of the directory on its way to its shard.
type arrival struct {
	shard.StoredKey
	database int
	hash     uint64
	value    shard.Segments
}

// arrivalsMax is how many a shard takes at a time.
const arrivalsMax = 512

// Load gives the engine the keys of the last checkpoint, and few of their values. progress is told of bytes that were
// read; its error ends the load.
func (s *Store) Load(progress func(bytes int) error) (*State, error) {
	state, err := ReadState(s.backend)
	if err == nil {
		err = s.loadLibraries()
	}
	if err == nil {
		err = s.loadDirectory(state, progress)
	}
	if err != nil {
		return nil, fmt.Errorf("the %s backend: %w", s.name, err)
	}
	return state, nil
}

func (s *Store) loadLibraries() error {
	_, err := readJSON(s.backend, librariesKey, &s.writer.libraries)
	for _, source := range s.writer.libraries {
		if scripting := s.engine.Scripting(); scripting != nil && err == nil {
			err = scripting.AddLibrary(source)
		}
	}
	return err
}

func (s *Store) loadDirectory(state *State, progress func(bytes int) error) error {
	set, databases := s.engine.Shards, s.engine.Config().Databases
	kept := maps.Clone(state.Databases)
	maps.DeleteFunc(kept, func(_ uint64, number int) bool {
		if number >= shard.LedgerFirst {
			return !set.KeepsLedger() || number >= shard.LedgerFirst+databases*shard.LedgerTables
		}
		return number < 0 || number >= databases
	})
	l := s.beginLoading()
	found, err := eachKey(s.backend, state, func(k *shard.StoredKey, database, bytes int) error {
		if _, wanted := kept[k.Identity]; wanted {
			return l.add(k, database, bytes, progress)
		} else if database < shard.LedgerFirst {
			return fmt.Errorf("it has a key in database %d, and there are %d (databases)", database, databases)
		}
		return nil
	})
	if err = cmp.Or(l.end(), err); err != nil {
		return err
	}
	s.sweeper = sweeper{anchored: state.Databases, live: state.Databases, wanted: found.strays}
	set.NewExclusive().Run(false, func(c *shard.Call) {
		c.ResumeCheckpoints(shard.Checkpoint{Databases: kept, LastNumber: state.LastNumber}, found.highest)
	})
	return nil
}

// directory is what a walk through it has found.
type directory struct {
	highest uint64 // number
	strays  bool   // there are keys of no database
}

// eachKey visits the keys of a checkpoint, borrowed, and makes sure that they are all there.
func eachKey(r backend.Reader, state *State, visit func(k *shard.StoredKey, database, bytes int) error) (found directory, failed error) {
	var keys uint64
	var k shard.StoredKey
	err := r.Iterate(backend.Directory, backend.Key{}, func(at backend.Key, record []byte) bool {
		if k, failed = readKey(at, record); failed != nil {
			return false
		}
		database, lives := state.Databases[k.Identity]
		if found.highest, found.strays = at.Number, found.strays || !lives; lives {
			keys, failed = keys+1, visit(&k, database, len(record))
		}
		return failed == nil
	})
	if err = cmp.Or(err, failed); err == nil && keys != state.Keys {
		err = fmt.Errorf("its directory has %d keys, and should have %d: %w", keys, state.Keys, ErrDamaged)
	}
	return found, err
}

// A loading hands keys to a goroutine for each shard.
type loading struct {
	store   *Store
	filling [][]arrival
	queues  []chan []arrival
	names   []byte
	bytes   int // that progress has not heard of
	errs    []error
	running sync.WaitGroup
}

func (s *Store) beginLoading() *loading {
	shards := s.engine.Shards.Shards
	l := &loading{store: s, filling: make([][]arrival, len(shards)), errs: make([]error, len(shards))}
	for i, sh := range shards {
		queue := make(chan []arrival, 4)
		l.queues = append(l.queues, queue)
		l.running.Go(func() {
			for some := range queue {
				if l.errs[i] == nil {
					l.errs[i] = s.enter(sh, some)
				}
			}
		})
	}
	return l
}

// namesBytes is how much memory for names is taken at a time.
const namesBytes = 64 << 10

func (l *loading) add(k *shard.StoredKey, database, bytes int, progress func(int) error) error {
	if len(l.names)+len(k.Name) > cap(l.names) {
		l.names = make([]byte, 0, max(namesBytes, len(k.Name)))
	}
	l.names, l.bytes = append(l.names, k.Name...), l.bytes+bytes
	a := arrival{StoredKey: *k, database: database, hash: shard.Hash(k.Name)}
	a.Name = l.names[len(l.names)-len(k.Name):]
	i := l.store.engine.Shards.Router.IndexOf(a.Name, a.hash)
	if l.filling[i] = append(l.filling[i], a); len(l.filling[i]) < arrivalsMax {
		return nil
	}
	l.queues[i] <- l.filling[i]
	l.filling[i], bytes, l.bytes = make([]arrival, 0, arrivalsMax), l.bytes, 0
	l.store.engine.Shards.LongAhead()
	return progress(bytes)
}

func (l *loading) end() error {
	for i, queue := range l.queues {
		queue <- l.filling[i]
		close(queue)
	}
	l.running.Wait()
	return errors.Join(l.errs...)
}

func (s *Store) enter(sh *shard.Shard, some []arrival) (err error) {
	for i := range some {
		if a := &some[i]; !a.IsInt && (a.Stays || a.database >= shard.LedgerFirst) {
			if a.value, err = readValue(s.backend, a.Address); err != nil {
				return fmt.Errorf("the key %.64q: %w", a.Name, err)
			}
		}
	}
	sh.Do(func() {
		for i := range some {
			const near = 8
			if i+near < len(some) {
				sh.Call().Prefetch(some[i+near].database, nil, some[i+near].hash)
			}
			a := &some[i]
			if err = sh.EnterStored(a.database, a.hash, &a.StoredKey, a.value); err != nil {
				err = fmt.Errorf("the key %.64q: %w", a.Name, err)
				return
			}
		}
	})
	return err
}
