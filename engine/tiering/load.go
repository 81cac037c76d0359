package tiering

import (
	"cmp"
	"fmt"
	"maps"
	"runtime"

	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

// An arrival is a key of the directory on its way to its shard.
type arrival struct {
	shard.StoredKey
	database   int
	hash       uint64
	value      shard.Segments
	idleMillis int64 // see loader.idleMillis
}

const (
	// arrivalsMax is how many a shard takes at a time.
	arrivalsMax = 1024
	// loadersMin go through the directory side by side, so that some go on while others wait for the disk.
	loadersMin = 4
	// keyBytes is what a key counts for in the progress of a load.
	keyBytes = 32
)

// Size is the sum of what Load is going to tell progress, 0 if that cannot be found out.
func (s *Store) Size() int64 {
	if state, err := ReadState(s.backend); err == nil {
		return int64(state.Keys) * keyBytes
	}
	return 0
}

// Load gives the engine the keys of the last checkpoint, and few of their values. progress is told how far that
// has come, by several goroutines; its error ends the load.
func (s *Store) Load(progress func(bytes int) error) (*State, error) {
	s.replays.Store(true)
	state, err := ReadState(s.backend)
	if err == nil {
		s.writer.keyless.State, err = readKeyless(s.backend, state)
	}
	if err == nil {
		err = s.loadDirectory(state, nil, progress)
	}
	if err == nil { // only now, so that the load waits for no index
		err = s.writer.keyless.AddTo(s.engine)
	}
	if err != nil {
		return nil, fmt.Errorf("the %s backend: %w", s.name, err)
	}
	return state, nil
}

// Last says what the last checkpoint is.
func (s *Store) Last() (*State, error) {
	state, err := ReadState(s.backend)
	if err != nil {
		return nil, fmt.Errorf("the %s backend: %w", s.name, err)
	}
	return state, nil
}

// LoadShards is Load for a node of a cluster, which wants some shards, and has its libraries from elsewhere.
func (s *Store) LoadShards(last *State, wanted map[int]bool, progress func(bytes int) error) error {
	if err := s.loadDirectory(last, wanted, progress); err != nil {
		return fmt.Errorf("the %s backend: %w", s.name, err)
	}
	return nil
}

func (s *Store) loadDirectory(state *State, shards map[int]bool, progress func(bytes int) error) error {
	set, databases := s.engine.Shards, s.engine.Config().Databases
	kept := maps.Clone(state.Databases)
	maps.DeleteFunc(kept, func(identity uint64, number int) bool {
		if state.Shards != nil && !shards[state.Shards[identity]] {
			return true
		}
		if number >= shard.LedgerFirst {
			return s.engine.DiscardsLedger(number) || number >= shard.LedgerFirst+databases*shard.LedgerTables
		}
		return number < 0 || number >= databases
	})
	defer s.presize(state.Keys, kept)()
	found, err := walkDirectory(s.backend, state, max(loadersMin, runtime.NumCPU()), func() visitor {
		return &loader{store: s, state: state, kept: kept, shards: state.Shards, progress: progress, filling: make([][]arrival, len(set.Shards))}
	})
	if err != nil {
		return err
	}
	s.sweeper = sweeper{anchored: state.Databases, live: state.Databases, lastNumber: max(state.LastNumber, found.highest), wanted: found.strays}
	set.NewExclusive().Run(false, func(c *shard.Call) {
		c.ResumeCheckpoints(shard.Checkpoint{Databases: kept, Shards: state.Shards, LastNumber: state.LastNumber}, found.highest)
	})
	return nil
}

// A loader hands keys to their shards.
type loader struct {
	store    *Store
	state    *State
	kept     map[uint64]int // identities
	shards   map[uint64]int // nil if the name of a key tells
	progress func(bytes int) error
	filling  [][]arrival
	names    []byte
}

// namesBytes is how much memory for names is taken at a time.
const namesBytes = 64 << 10

func (l *loader) visit(k *shard.StoredKey, database int) error {
	if _, wanted := l.kept[k.Identity]; !wanted {
		if databases := l.store.engine.Config().Databases; database < 0 || database >= databases && database < shard.LedgerFirst {
			return fmt.Errorf("it has a key in database %d, and there are %d (databases)", database, databases)
		}
		return nil
	}
	if len(l.names)+len(k.Name) > cap(l.names) {
		l.names = make([]byte, 0, max(namesBytes, len(k.Name)))
	}
	l.names = append(l.names, k.Name...)
	a := arrival{StoredKey: *k, database: database, hash: shard.Hash(k.Name), idleMillis: l.idleMillis(k.Number)}
	a.Name = l.names[len(l.names)-len(k.Name):]
	i, placed := l.shards[k.Identity]
	if !placed {
		i = l.store.engine.Shards.Router.IndexOf(a.Name, a.hash)
	}
	if l.filling[i] = append(l.filling[i], a); len(l.filling[i]) < arrivalsMax {
		return nil
	}
	return l.hand(i)
}

// turnoverMillis is for how long a key counts as idle after which as many values were written as there are keys.
const turnoverMillis = 256_000

// idleMillis is for how long a key counts as idle. A backend does not store when keys were used, so after a start a cache
// evicts them in the order in which they were written.
func (l *loader) idleMillis(number uint64) int64 {
	if l.store.cache == nil || number >= l.state.LastNumber {
		return 0
	}
	turnovers := float64(l.state.LastNumber-number) / float64(max(l.state.Keys, 1))
	return int64(min(turnovers, 1000) * turnoverMillis)
}

func (l *loader) hand(i int) error {
	set, some := l.store.engine.Shards, l.filling[i]
	set.LongAhead()
	l.filling[i] = some[:0]
	return cmp.Or(l.store.enter(set.Shards[i], some), l.progress(len(some)*keyBytes))
}

func (l *loader) end() (err error) {
	for i := range l.filling {
		err = cmp.Or(err, l.hand(i))
	}
	return err
}

// complete reads what a key needs beside its record: its value if it can have no stub, or when its first member expires.
// head is a buffer that it uses again for the next key.
func (s *Store) complete(a *arrival, head *[]byte) (err error) {
	switch {
	case a.IsInt:
	case a.database >= shard.LedgerFirst || len(a.Name) > keyspace.StubKeyBytesMax:
		a.value, err = readValue(s.backend, a.Address)
	case a.Stays:
		if *head, err = (segmentReader{s.backend}).ReadSegment(a.Number, 0, (*head)[:0]); err == nil {
			a.MemberDeadline, err = shard.MemberDeadlineIn(a.Type, *head)
		}
	}
	return err
}

func (s *Store) enter(sh *shard.Shard, some []arrival) (err error) {
	var head []byte // as garbage, the heads of all hashes with expiring members would outrun the collector
	for i := range some {
		if err = s.complete(&some[i], &head); err != nil {
			return fmt.Errorf("the key %.64q: %w", some[i].Name, err)
		}
	}
	now := s.engine.NowMillis()
	sh.Do(func() {
		for i := range some {
			const near = 8
			if i+near < len(some) {
				sh.PrefetchStored(some[i+near].database, some[i+near].hash, some[min(i+2*near, len(some)-1)].hash)
			}
			a := &some[i]
			if err = sh.EnterStored(a.database, a.hash, &a.StoredKey, a.value, now-a.idleMillis); err != nil {
				err = fmt.Errorf("the key %.64q: %w", a.Name, err)
				return
			}
		}
	})
	return err
}
