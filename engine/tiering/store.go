package tiering

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
	"hyperkv/persist/backend"
	"hyperkv/shard"
)

// A Store is the backend of an engine. Its life is Open, Load if there is a checkpoint, Start, Stop and Close; in
// between it is safe for concurrent use.
type Store struct {
	engine   *engine.Engine
	name     string
	dir      string
	backend  backend.Backend
	log      *slog.Logger
	onDamage func()
	views    sync.Map // the *view that are open
	counts   counts
	failure  atomic.Pointer[error] // of the last checkpoint
	outage   atomic.Pointer[error] // why the backend's process is unavailable
	damaged  atomic.Bool           // a value could not be read
	full     atomic.Bool           // it has reached its size
	flushDue atomic.Bool           // see HurryFlush
	replays  atomic.Bool           // from Load until there is an anchor

	// roundOver is closed and replaced when a round has ended.
	roundOver atomic.Pointer[chan struct{}]
	hurry     chan struct{}
	stop      func()

	advised advised

	applying sync.Mutex // held during Apply and Flush of the backend, and never while a turn is awaited; guards sequence
	sequence uint64

	mu        sync.Mutex // held during a checkpoint; guards what follows
	anchor    Anchor
	accounted time.Time // see reviewAccount
	writer    writer
	sweeper   sweeper
	cache     *cache // nil unless storage_when_full is evict; the pointer does not change
}

// counts are safe for concurrent use.
type counts struct {
	checkpoints, writtenBytes, cachedReads, readFailures atomic.Int64
}

// Options say which backend to open.
type Options struct {
	Name, Dir string
	// ReadOnly leaves the backend unchanged: checkpoints go to an overlay.
	ReadOnly bool
	// Discard is backend.Options.Discard.
	Discard bool
	Log     *slog.Logger
	// OnDamage, if set, is called when the first value cannot be read.
	OnDamage func()
}

// Open gives an engine without keys a backend.
func Open(e *engine.Engine, o Options) (*Store, error) {
	open, err := backend.Find(o.Name)
	if err == nil && !o.ReadOnly {
		err = os.MkdirAll(o.Dir, 0o750)
	}
	if err != nil {
		return nil, fmt.Errorf("storage_backend: %w", err)
	}
	options := backend.Options{Dir: o.Dir, ReadOnly: o.ReadOnly, DiskBytes: e.Params.Int("storage_max_disk"), Log: o.Log}
	if limit := e.Params.Int("maxmemory"); limit > 0 {
		options.MemoryBytes = accounts.BackendBuffers.Of(limit)
	}
	s := &Store{engine: e, name: o.Name, dir: o.Dir, log: o.Log, onDamage: o.OnDamage, hurry: make(chan struct{}, 1), stop: func() {}}
	options.Socket, options.Timeout = e.Params.String("storage_socket"), e.Params.Duration("storage_timeout")
	options.Discard, options.Outages = o.Discard, s
	if s.backend, err = open(options); err != nil {
		return nil, fmt.Errorf("open the %s backend in %s: %w", o.Name, o.Dir, err)
	}
	if o.ReadOnly {
		s.backend = newOverlay(s.backend)
	}
	s.roundOver.Store(&noRound)
	e.SetStorage(s)
	if copier, copies := s.backend.(backend.PageCopier); copies {
		e.Shards.CountPageCopies(copier.PageBytes())
	}
	if e.IsDiskCache() && !o.ReadOnly {
		s.cache = &cache{limitBytes: options.DiskBytes}
		s.reviewBudget()
	}
	return s, nil
}

// noRound is what those wait for who hurry a Store that does not run.
var noRound = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Hurry implements shard.Backend. The replay behind a checkpoint does not wait for room on a full disk, so that the server
// comes to serve reads. It needs about the memory that held the same changes before the crash.
func (s *Store) Hurry() <-chan struct{} {
	if s.replays.Load() && errors.Is(s.Failed(), backend.ErrFull) {
		return noRound
	}
	over := *s.roundOver.Load()
	select {
	case s.hurry <- struct{}{}:
	default:
	}
	return over
}

// HurryFlush asks for a checkpoint that is flushed at once, so that the anchor can drop its log. It does not wait.
func (s *Store) HurryFlush() {
	s.flushDue.Store(true)
	s.Hurry()
}

// Start has checkpoints taken from now on.
func (s *Store) Start() {
	s.roundOver.Store(new(make(chan struct{})))
	s.mu.Lock()
	s.writer.began = time.Now()
	s.mu.Unlock()
	stop, stopped := make(chan struct{}), make(chan struct{})
	s.stop = sync.OnceFunc(func() {
		close(stop)
		<-stopped
	})
	go func() {
		s.run(stop)
		close(*s.roundOver.Swap(&noRound))
		close(stopped)
	}()
}

// Stop ends that. The engine may be closed afterwards.
func (s *Store) Stop() { s.stop() }

// Interrupt has the checkpoints fail from now on, if the backend is a backend.Interrupter.
func (s *Store) Interrupt() {
	if b, can := s.backend.(backend.Interrupter); can {
		b.Interrupt()
	}
}

// Close closes the backend. Nobody reads values any more.
func (s *Store) Close() error {
	if err := s.backend.Close(); err != nil {
		return fmt.Errorf("close the %s backend: %w", s.name, err)
	}
	return nil
}

const (
	// tickEvery is how often it is looked whether a checkpoint is due, and retryEvery how often one that fails is tried.
	tickEvery  = 100 * time.Millisecond
	retryEvery = time.Second
)

func (s *Store) run(stop <-chan struct{}) {
	tick := clock.NewTicker(tickEvery)
	defer tick.Stop()
	for {
		s.advise()
		hurry, hurried := s.hurry, false
		if s.Failed() != nil {
			hurry = nil
		}
		select {
		case <-stop:
			return
		case <-hurry:
			hurried = true
		case <-tick.C:
		}
		if s.cache != nil {
			s.awaitCollection(stop)
		}
		if s.round(hurried) {
			close(*s.roundOver.Swap(new(make(chan struct{}))))
		}
	}
}

// round does what is due, and says whether that was a checkpoint.
func (s *Store) round(hurried bool) (taken bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch since := time.Since(s.writer.began); {
	case s.Failed() != nil:
		taken = since >= retryEvery
	case hurried:
		taken = true
	default:
		taken = (since >= s.engine.Params.Duration("storage_checkpoint_interval") || s.full.Load()) && s.hasNews() || s.engine.Shards.Crowded()
	}
	if time.Since(s.accounted) >= reviewEvery {
		s.reviewAccount()
	}
	if s.cache != nil && (taken || time.Since(s.cache.reviewed) >= reviewEvery) {
		s.evictKeys()
	}
	if taken {
		if err := s.checkpoint(s.anchor, s.flushDue.Swap(false)); err == nil && s.cache != nil { // see Failed
			s.cache.storedBytes = s.cache.liveBytes
		}
	}
	switch until := time.Now().Add(tickEvery / 4); {
	case s.Failed() == nil:
		s.report(cmp.Or(s.flush(false), s.sweep(until)))
	case taken:
		_ = s.sweep(until) // which may make room; why it does not is known
	}
	if s.full.Load() && time.Since(s.writer.probed) >= retryEvery {
		s.probe()
	}
	return taken
}

// SetAnchor says who anchors the checkpoints from now on, nil for nobody. It waits for one that is being taken. The
// caller holds no turn.
func (s *Store) SetAnchor(a Anchor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a != nil {
		s.replays.Store(false)
	}
	if s.anchor = a; a != nil && s.writer.deferred {
		s.writer.deferred = false
		s.engine.Shards.CountDeferred()
	}
}

// Checkpoint takes one with an anchor, and returns when it is flushed.
func (s *Store) Checkpoint(a Anchor) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checkpoint(a, true)
}

// DemoteAll implements engine.Storage.
func (s *Store) DemoteAll() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.roundOver.Load() == &noRound {
		return errors.New("the storage backend is not ready")
	}
	if s.hasNews() {
		err = s.checkpoint(s.anchor, false)
	}
	s.engine.Shards.NewExclusive().Run(true, func(c *shard.Call) {
		for _, sh := range c.Shards() {
			sh.DemoteAll()
		}
	})
	return err
}

// Failed is why the backend is unavailable, or why the last checkpoint has failed; nil as a rule. Writes are to be refused
// meanwhile. For backend.ErrFull the Store sees to that, and lets deletions through.
func (s *Store) Failed() error {
	if err := cmp.Or(s.outage.Load(), s.failure.Load()); err != nil {
		return *err
	}
	return nil
}

// SetOutage implements backend.OutageListener. It logs each new cause once.
func (s *Store) SetOutage(cause error) {
	s.engine.SetStorageOutage(cause)
	if cause == nil {
		s.outage.Store(nil)
		s.log.Info("the process of the storage backend is available again")
	} else if last := s.outage.Swap(&cause); last == nil || (*last).Error() != cause.Error() {
		s.log.Error("writes are refused, and values on disk cannot be read, until the process of the storage backend is available", "err", cause)
	}
}

// report says how writing to the backend has ended.
func (s *Store) report(err error) {
	if errors.Is(err, backend.ErrFull) {
		s.engine.SetStorageStalled(err)
	} else {
		defer s.engine.SetStorageStalled(nil)
	}
	switch {
	case err == nil && s.failure.Swap(nil) != nil:
		s.log.Info("the storage backend is written again")
	case err != nil && s.failure.Swap(&err) == nil && !errors.Is(err, backend.ErrUnavailable): // which SetOutage has logged
		s.log.Error("the storage backend cannot be written: writes are refused until it can", "err", err)
	}
}

// Status implements engine.Storage.
func (s *Store) Status() engine.StorageStatus {
	disk, values, failed := s.backend.Stats(), s.engine.Shards.DiskStats(), int64(0)
	if s.Failed() != nil || s.full.Load() {
		failed = 1
	}
	fact := func(name, help string, value int64) engine.Fact {
		return engine.Fact{Name: name, Help: help, Value: value}
	}
	return engine.StorageStatus{Name: s.name, Facts: []engine.Fact{
		fact("failing", "Whether writes are refused because the backend is full, or cannot be written.", failed),
		fact("values_on_disk", "Keys whose values are not in memory.", values.Stubs),
		fact("unwritten_bytes", "About how much has changed that the backend does not have yet.", values.UnwrittenBytes),
		fact("disk_bytes", "What the files of the backend take.", disk.DiskBytes),
		fact("memory_bytes", "What its buffers and caches take.", disk.MemoryBytes),
		fact("checkpoints_total", "Checkpoints that it has taken.", s.counts.checkpoints.Load()),
		fact("written_bytes_total", "Bytes of the records in them.", s.counts.writtenBytes.Load()),
		fact("demotions_total", "Values that have left memory.", int64(values.Demoted)),
		fact("loads_total", "Values that have come into it.", int64(values.Loaded)),
		fact("cached_reads_total", "Values that an event loop has read from the page cache, without waiting.", s.counts.cachedReads.Load()),
		fact("paged_out_total", "Leaves of large lists and streams that have left memory.", int64(values.PagedOut)),
		fact("leaf_reads_total", "Leaves of large collections that were read from disk one by one.", int64(values.LeafReads)),
		fact("leaves_read_ahead_total", "Leaves that were requested from disk before a command needed them.", int64(values.ReadAhead)),
		fact("blocking_reads_total", "Values and leaves that were read while their shard had to wait.", int64(values.ReadUnderTurn)),
		fact("read_failures_total", "Reads that have failed.", s.counts.readFailures.Load()),
	}}
}
