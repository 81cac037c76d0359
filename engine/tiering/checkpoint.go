package tiering

import (
	"errors"
	"runtime"
	"slices"
	"time"

	"hyperkv/engine/internal/keyless"
	"hyperkv/persist/backend"
	"hyperkv/shard"
)

// An Anchor ties checkpoints to a log. Its methods are called in this order, one at a time.
type Anchor interface {
	// Prepare comes before a cut, and Cut at it, under all turns.
	Prepare() error
	Cut(*shard.Call) Place
	// Secure makes the log durable up to there: it must not end before the place from where it is to be repeated.
	Secure() error
	// Flushed says, some time later, that nothing before a place is needed any more.
	Flushed(Place)
}

// writer is what is on its way to the backend.
type writer struct {
	began, probed time.Time // the last checkpoint or Start, and the last probe
	dirty         uint64    // how many changes there had been then
	// pending is what the cuts have taken, until the backend has it. anchored says that some of it changes what a start
	// builds on, and so can only be written with a State.
	pending  backend.Batch
	cuts     []shard.Checkpoint
	anchored bool
	// deferred says that the last cut had no anchor, and so may have left changes to a cut that has one.
	deferred bool

	keyless   storedKeyless
	unflushed []unflushed
}

// An unflushed is a checkpoint that a loss of power may take.
type unflushed struct {
	sequence uint64
	place    Place
	since    time.Time
}

const (
	// sliceNanos is how long a checkpoint holds a turn at a time.
	sliceNanos = 100_000
	// flushAfter is when a backend is told to flush that has not by itself.
	flushAfter = 30 * time.Second
)

func (s *Store) hasNews() bool {
	return s.engine.Shards.DiskStats().UnwrittenBytes > 0 || s.engine.Stats().Dirty != s.writer.dirty
}

var errUnanchored = errors.New("what it could not take before has to wait until the dataset is complete")

// checkpoint takes one. What cannot be written stays for the next.
func (s *Store) checkpoint(a Anchor, flush bool) (err error) {
	defer func() { s.report(err) }()
	w := &s.writer
	w.began = time.Now()
	if a != nil {
		if err := a.Prepare(); err != nil {
			return err
		}
	}
	state, beside := s.take(a)
	var last sink
	last.batch.Append(&w.pending)
	switch {
	case a != nil:
		if err := a.Secure(); err != nil {
			return err
		}
		last.putJSON(stateKey, state)
		w.keyless.put(&last, beside)
	case w.anchored:
		return errUnanchored
	}
	if err := s.apply(&last.batch); err != nil {
		return err
	}
	s.counts.checkpoints.Add(1)
	s.engine.Shards.CheckpointWritten(w.cuts...)
	s.sweeper.learn(w.cuts, a != nil)
	w.pending.Recycle()
	if w.cuts, w.anchored = nil, false; a != nil {
		w.keyless, w.unflushed = storedKeyless{State: beside}, append(w.unflushed, unflushed{last.batch.Sequence, state.Place, time.Now()})
	}
	return s.flush(flush)
}

// take cuts, and adds to what is pending.
func (s *Store) take(a Anchor) (state State, beside keyless.State) {
	e, w := s.engine, &s.writer
	sinks, ahead := make([]shardSink, len(e.Shards.Shards)), s.newAheadWriter()
	for i := range sinks {
		sinks[i].aheadWriter = ahead
	}
	w.deferred = a == nil
	e.Shards.NewExclusive().Run(false, func(c *shard.Call) {
		cut := c.BeginCheckpoint(a != nil, func(i int) shard.CheckpointSink { return &sinks[i] })
		state = State{Version: stateVersion, Created: e.NowMillis(), Keys: cut.Keys, Databases: cut.Databases, Shards: cut.Shards, LastNumber: cut.LastNumber}
		if w.cuts, w.dirty = append(w.cuts, cut), c.Dirty(); a == nil {
			return
		}
		state.Place, w.anchored = a.Cut(c), true
		if beside = keyless.Of(e); e.Shards.Router.Clustered() {
			beside.Indexes = nil // the topology has them
		}
		state.Version, state.IsSiteCopy = stateVersionOf(beside), beside.IsSiteCopy
	})
	for left := slices.Clone(e.Shards.Shards); len(left) > 0; runtime.Gosched() {
		left = slices.DeleteFunc(left, func(sh *shard.Shard) bool {
			more := false
			sh.Do(func() { more = sh.CheckpointSlice(sliceNanos) })
			return !more
		})
	}
	for _, sh := range e.Shards.Shards { // one after the other, so that the numbers ascend and a B-tree can append them
		for more := true; more; ahead.writeIfDue() {
			sh.Do(func() { more = sh.AheadSlice() })
		}
	}
	batches := []*backend.Batch{new(ahead.take())}
	for i := range sinks {
		batches = append(batches, &sinks[i].batch)
	}
	w.pending.Append(batches...)
	for _, b := range batches {
		*b = backend.Batch{}
	}
	return state, beside
}

func (s *Store) apply(b *backend.Batch) error {
	b.Beyond = s.full.Load()
	forSnapshot := s.limitBatch(b)
	err := s.applyWithRoom(b, forSnapshot)
	if errors.Is(err, backend.ErrFull) && !b.Beyond { // or deletions could never follow, which make room
		b.Beyond = true
		if err = s.applyWithRoom(b, forSnapshot); err == nil && !s.cache.makesRoom() {
			s.setFull(b.DiskBytes != 0)
		}
	}
	if err == nil {
		s.counts.writtenBytes.Add(int64(b.Bytes()))
	}
	return err
}

// applyNext gives a batch its Sequence, and the backend the batch.
func (s *Store) applyNext(b *backend.Batch) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	s.sequence++
	b.Sequence = s.sequence
	return s.backend.Apply(b)
}

func (s *Store) flushBackend() error {
	s.applying.Lock()
	defer s.applying.Unlock()
	return s.backend.Flush()
}

// WriteSegments implements shard.Backend. The segments are what a deletion leaves, so no limit refuses them.
func (s *Store) WriteSegments(number uint64, first uint32, segments [][]byte) error {
	out := sink{batch: backend.Batch{Beyond: true}}
	defer out.batch.Recycle()
	for i, segment := range segments {
		out.Segment(number, first+uint32(i), segment)
	}
	s.engine.Shards.LongAhead()
	err := s.applyNext(&out.batch)
	if err == nil {
		s.counts.writtenBytes.Add(int64(out.batch.Bytes()))
	}
	return err
}

// probeBytes is how much room there has to be for a backend not to count as full.
const probeBytes = 256 << 10

// probe finds out whether a backend that was full has room again.
func (s *Store) probe() {
	var b backend.Batch
	forSnapshot := s.limitBatch(&b)
	b.Put(backend.Values, backend.Key{}, make([]byte, probeBytes)) // no value has that number
	b.Delete(backend.Values, backend.Key{})
	if s.writer.probed = time.Now(); s.applyWithRoom(&b, forSnapshot) == nil {
		s.full.Store(false)
		s.engine.SetStorageFull(false)
		s.log.Info("the storage backend has room again")
	}
}

func (s *Store) setFull(byVolume bool) {
	if s.full.Store(true); byVolume {
		s.engine.SetVolumeFull()
		s.log.Error("the disk of the storage backend is nearly full: writes that need more room are refused")
	} else {
		s.engine.SetStorageFull(true)
		s.log.Error("the storage backend has reached storage_max_disk: writes that need more room are refused")
	}
}

// flush tells the anchor what the backend has flushed, and has it flush all now or if that is long in coming.
func (s *Store) flush(now bool) error {
	w := &s.writer
	if len(w.unflushed) == 0 {
		return nil
	}
	if now || time.Since(w.unflushed[0].since) > flushAfter {
		if err := s.withRoom(s.flushBackend); err != nil {
			return err
		}
	}
	flushed, n := s.backend.Flushed(), 0
	for n < len(w.unflushed) && w.unflushed[n].sequence <= flushed {
		n++
	}
	if n > 0 && s.anchor != nil {
		s.anchor.Flushed(w.unflushed[n-1].place)
		w.unflushed = w.unflushed[n:]
	}
	return nil
}
