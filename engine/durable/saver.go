package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/clock"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/origin"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
	"hyperkv/shard"
)

// saver takes the snapshots, one after the other, when somebody asks for one or the
// settings do; and it switches the log on and off, because that goes with a snapshot.
type saver struct {
	d     *Data
	store *snapshots.Store // nil until it is needed; of run
	keys  atomic.Uint64    // stored by the snapshot that is running
	// kept is the log that, with the snapshots there are, holds all that was done; nil if
	// there is none, and while one is switched on or off.
	kept atomic.Pointer[journal.Journal]
	// mark is called under all turns at the cut of a snapshot, and marked is what it has
	// returned for the last one.
	mark   func() any
	marked atomic.Pointer[any]
	// intact says that the recovery has found everything as it was left. Of the start.
	intact bool
	// doubtful says that the snapshot which was loaded may not be durable. Of the start.
	doubtful bool
	// exchanging says that the dataset is being replaced, so that clients do nothing. Of run.
	exchanging bool
	// taking is the request whose snapshot is being taken, or zero. Of run.
	taking wanted
	// logged is what the log has taken during that snapshot. It is 0 where checkpoints shorten the log. Of run.
	logged  int64
	deleted deletions
	rescue  rescue
	repair  logRepair
	flushes flushSaves

	mu    sync.Mutex // guards what follows
	now   engine.SnapshotState
	queue []wanted
	// abort cancels the snapshot that is running; nil if there is none that may be cancelled.
	abort context.CancelCauseFunc
	// abortEarly cancels the running snapshot if that is wanted.early, and is nil otherwise.
	abortEarly context.CancelCauseFunc
	scheduled  bool  // that snapshot is wanted.scheduled
	logWish    *bool // the log is to be switched so
	foreign    *foreign
	logDue     bool  // the log could not be switched on, and is to be
	logSize    int64 // of the log, when the last snapshot was complete
	tried      time.Time
	// logDuring is what the log has taken while that snapshot was written. It counts as growth from logDuringDue on.
	logDuring    int64
	logDuringDue time.Time

	wake    chan struct{}
	ctx     context.Context
	cancel  context.CancelFunc
	stopped chan struct{}
}

// foreign is a dataset that is to take the place of the one there is.
type foreign struct {
	load func() error
	over chan error
}

// wanted is a snapshot that somebody has asked for.
type wanted struct {
	why  engine.SnapshotReason
	over chan error
	// needed marks a snapshot that the server takes for its own safety, which nobody may cancel.
	needed, cancelled bool
	// scheduled marks a snapshot that the settings want, and no client.
	scheduled bool
	// early marks a rewrite that only the logBudget wants.
	early bool
}

func newSaver(d *Data) *saver {
	s := &saver{d: d, wake: make(chan struct{}, 1), stopped: make(chan struct{})}
	s.mark = func() any { return nil }
	s.repair.snapshot.postpone()
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

func (s *saver) begin() {
	s.mu.Lock()
	s.now.Dirty = s.d.engine.Stats().Dirty
	s.tried = time.Now()
	if j := s.d.journal.Load(); j != nil {
		s.logSize = j.Bytes()
	}
	s.mu.Unlock()
	s.kept.Store(s.d.journal.Load())
	all, _, _ := snapshots.List(disk.Reading{}, s.d.folder(datadir.Snapshots)) // snapshots that cannot be listed make no room
	s.d.budget.noteKept(all)
	go s.run()
	if s.doubtful {
		_, _ = s.enqueue(wanted{why: engine.SnapshotSave, needed: true}, false)
	}
}

// loaded notes which snapshot the data came from.
func (s *saver) loaded(m *snapshots.Manifest) {
	s.deleted.snapshot = m
	s.d.budget.noteSnapshot(m.Bytes, s.d.engine.Shards.Bytes())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now.Last, s.now.LastBytes, s.now.Loaded = time.UnixMilli(m.Created), m.Bytes, m.Keys
}

// state is what INFO shows. Any goroutine may call it.
func (s *saver) state() engine.SnapshotState {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.now
	state.Keys = s.keys.Load()
	return state
}

// request implements engine.Durability. Any goroutine may call it.
func (s *saver) request(why engine.SnapshotReason, queue bool) (<-chan error, error) {
	return s.enqueue(wanted{why: why}, queue)
}

func (s *saver) enqueue(r wanted, queue bool) (<-chan error, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	busy := s.now.Running || len(s.queue) > 0
	if busy && !queue {
		return nil, engine.ErrSnapshotBusy
	}
	r.over = make(chan error, 1)
	s.queue = append(s.queue, r)
	if busy {
		s.now.Scheduled = s.now.Scheduled || r.why == engine.SnapshotRewrite
		return nil, nil
	}
	// Whoever asks for INFO from now on shall see it.
	s.now.Running, s.now.Reason, s.now.Began = true, r.why, time.Now()
	s.kick()
	return r.over, nil
}

// cancelSave implements engine.Durability. Any goroutine may call it.
func (s *saver) cancelSave() (running, scheduled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if running = s.abort != nil; running {
		s.abort(engine.ErrSnapshotCancelled)
	}
	for i := range s.queue {
		if r := &s.queue[i]; r.cancellable() && !r.cancelled {
			r.cancelled, scheduled = true, true
		}
	}
	// A snapshot counts as running from its request on, although it may still be in the queue.
	return running || scheduled && s.now.Running && s.now.Reason == engine.SnapshotSave, scheduled
}

func (r *wanted) cancellable() bool { return r.why == engine.SnapshotSave && !r.needed }

// switchLog asks for the log to be switched on or off. Any goroutine may call it.
func (s *saver) switchLog(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logWish = &on
	s.kick()
}

// logBegins says that there is to be a log, and that nothing has kept it from being switched on so
// far. Any goroutine may call it.
func (s *saver) logBegins() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.d.engine.Params.Bool("appendonly") && !s.logDue
}

// Mark has mark called under all turns at the cut of each snapshot, for what is to be known of
// that moment: see Marked. It is called before Start.
func (d *Data) Mark(mark func() any) { d.saver.mark = mark }

// Marked is what mark has returned for the last snapshot, nil if there was none. Any goroutine
// may call it.
func (d *Data) Marked() any {
	if m := d.saver.marked.Load(); m != nil {
		return *m
	}
	return nil
}

// SetMarked says what it would have returned for the dataset that was recovered.
func (d *Data) SetMarked(mark any) { d.saver.marked.Store(&mark) }

// Intact says that the recovery has found everything as it was left.
func (d *Data) Intact() bool { return d.saver.intact }

// Replace calls load, which puts another dataset in the place of the one there is and has
// nothing of that recorded. When it returns, what is on disk is the new dataset, unless the disk is full; whoever is
// killed before has the old one, as a whole. After an error of load it may be a part of the
// new one. Clients do nothing meanwhile. One at a time may call it; ctx ends the wait for
// what the saver does at the time.
func (d *Data) Replace(ctx context.Context, load func() error) error {
	s := d.saver
	f := &foreign{load, make(chan error, 1)}
	s.mu.Lock()
	s.foreign = f
	s.kick()
	s.mu.Unlock()
	select {
	case err := <-f.over:
		return err
	case <-s.stopped:
		return errStopping
	case <-ctx.Done():
	}
	s.mu.Lock()
	waiting := s.foreign == f
	if waiting {
		s.foreign = nil
	}
	s.mu.Unlock()
	if waiting {
		return ctx.Err()
	}
	return <-f.over
}

var errStopping = fmt.Errorf("the server is stopping: %w", context.Canceled)

// exchange is Replace, on the saver's goroutine.
func (s *saver) exchange(load func() error) error {
	d := s.d
	defer d.backend.Unanchor()()
	if err := d.backend.Failed(); err != nil { // nothing would make room for the new dataset
		return fmt.Errorf("the storage backend cannot be written: %w", err)
	}
	if j := d.journal.Load(); j != nil {
		s.kept.Store(nil)
		d.dropLog(j)
	}
	d.onDisk.Store(false)
	s.exchanging = true
	defer func() { s.exchanging = false }()
	err := load()
	if d.engine.Params.Bool("appendonly") {
		if failed := s.setLog(true); failed != nil {
			d.unkept.set(failed) // until setLog succeeds
			// On a full disk a replica goes on in memory: another full synchronization would end no better.
			if d.checkpointed() || !diskspace.Exhausted(failed) {
				err = errors.Join(err, failed)
			}
		}
	} else if d.checkpointed() {
		err = errors.Join(err, s.checkpoint(false))
	}
	return err
}

func (s *saver) kick() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// schedulePeriod is how often it is looked whether the settings want a snapshot.
const schedulePeriod = time.Second

// run is the saver's life.
func (s *saver) run() {
	defer close(s.stopped)
	tick := clock.NewTicker(schedulePeriod)
	defer tick.Stop()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.wake:
			if s.d.streamWaits.Load() {
				s.repairLog()
			}
		case <-tick.C:
			s.watchFiles()
			s.repairLog()
			s.requestIfDue()
		}
		for s.ctx.Err() == nil && s.next() {
		}
	}
}

// next does one of the things that were asked for, and says whether there was any.
func (s *saver) next() bool {
	s.saveFlush()
	ctx, abort := context.WithCancelCause(s.ctx)
	defer abort(nil)
	s.mu.Lock()
	wish := s.logWish
	s.logWish = nil
	if s.logDue && wish == nil && time.Since(s.tried) >= retryAfter && s.d.displaced.get() == nil && !s.d.backendDeleted.Load() {
		on := true
		wish = &on
	}
	other := s.foreign
	s.foreign = nil
	var r wanted
	asked := wish == nil && other == nil && len(s.queue) > 0
	if asked {
		r = s.queue[0]
		s.queue = s.queue[1:]
		s.now.Running, s.now.Reason, s.now.Began = true, r.why, time.Now()
		if r.cancelled {
			abort(engine.ErrSnapshotCancelled)
		} else if r.cancellable() {
			s.abort, s.scheduled = abort, r.scheduled
		} else if r.early {
			s.abortEarly = abort
		}
		s.now.Scheduled = false
		for _, other := range s.queue {
			s.now.Scheduled = s.now.Scheduled || other.why == engine.SnapshotRewrite
		}
	}
	s.mu.Unlock()
	if wish != nil {
		if err := s.setLog(*wish); err != nil {
			s.d.log.Error("the log could not be switched on", "err", err)
		}
	}
	if other != nil {
		other.over <- s.exchange(other.load)
	}
	if asked {
		err := s.mendFiles(r.why)
		if err == nil {
			if s.taking = r; r.early || r.why == engine.SnapshotRewrite && s.d.engine.DiskLevel() != diskspace.Roomy {
				s.makeRoomForEarly()
			}
			err = s.take(ctx, r.why, false)
			s.taking = wanted{}
		}
		if r.early && err != nil && !isCancelled(ctx) {
			s.d.budget.failedDatasetBytes.Store(s.d.engine.Shards.Bytes())
			s.d.budget.failedRewrites.Add(1)
		}
		s.mu.Lock()
		s.abortEarly = nil
		s.mu.Unlock()
		r.over <- err
	}
	return wish != nil || other != nil || asked
}

// retryAfter is how long the schedule waits after a snapshot that failed: Redis' five
// seconds.
const retryAfter = 5 * time.Second

// due says whether the settings want a snapshot now.
func (s *saver) due(now time.Time) (engine.SnapshotReason, bool) {
	params := s.d.engine.Params
	changes := s.d.engine.Stats().Dirty
	s.mu.Lock()
	defer s.mu.Unlock()
	changes -= s.now.Dirty
	since := now.Sub(s.tried)
	switch {
	case s.now.Running || s.now.LastError != nil && since < retryAfter:
		return 0, false
	case s.logDue, s.d.displaced.get() != nil, s.d.logFailure() != nil: // setLog or repairLog takes one
		return 0, false
	case s.now.LastError != nil && s.d.engine.SavesAtEnd(): // writes may be waiting for it
		return engine.SnapshotSave, true
	case changes == 0:
		return 0, false
	}
	if params.SavePointReached(changes, since) {
		return engine.SnapshotSave, true
	}
	if !s.d.engine.SnapshotsEnabled() {
		return 0, false
	}
	if every := params.Duration("snapshot_interval"); every > 0 && since >= every {
		return engine.SnapshotSave, true
	}
	return engine.SnapshotRewrite, s.logHasGrown()
}

// logHasGrown reports whether the log has reached the size for an automatic rewrite. It needs mu.
func (s *saver) logHasGrown() bool {
	j := s.d.journal.Load()
	if j == nil {
		return false
	}
	grown := j.Bytes() - s.logSize
	if s.logDuring > 0 && time.Now().After(s.logDuringDue) {
		grown += s.logDuring
	}
	return s.warrantsRewrite(grown)
}

// restsPerSnapshot is for how many times a snapshot's duration the writes during that snapshot do not count as growth. If they counted
// at once, a busy server would take one snapshot after the other. If they never did, the log of a burst would stay on an idle server.
const restsPerSnapshot = 4

// warrantsRewrite reports whether a log that has grown by so many bytes is rewritten automatically. It needs mu.
func (s *saver) warrantsRewrite(grown int64) bool {
	params := s.d.engine.Params
	percent := params.Int("auto-aof-rewrite-percentage")
	if percent == 0 {
		return false
	}
	replacement := s.now.LastBytes
	if s.d.checkpointed() { // a checkpoint writes at most what is in memory
		replacement = s.d.engine.Shards.Bytes()
	}
	return grown >= params.Int("auto-aof-rewrite-min-size") && grown/100 >= replacement/100*percent/100
}

// rewriteIfDue begins an automatic rewrite ahead of the schedule, in whose period the log can grow by hundreds of
// megabytes. Any goroutine may call it.
func (s *saver) rewriteIfDue() {
	s.mu.Lock()
	grown := !s.now.Running && s.logHasGrown()
	if j := s.d.journal.Load(); j != nil && s.d.checkpointed() { // checkpoints shorten the log without the saver
		if bytes := j.Bytes(); grown || bytes < s.logSize {
			s.logSize = bytes
		}
	}
	s.mu.Unlock()
	if grown && s.d.checkpointed() {
		s.d.backend.HurryFlush()
	} else if grown {
		s.requestIfDue()
	}
}

func (s *saver) requestIfDue() {
	if why, due := s.due(time.Now()); due {
		_, _ = s.enqueue(wanted{why: why, scheduled: true}, false) // another snapshot may have begun meanwhile
	}
}

// announce shows in INFO a snapshot that nobody has asked for.
func (s *saver) announce(why engine.SnapshotReason) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now.Running, s.now.Reason, s.now.Began = true, why, time.Now()
}

// take takes a snapshot; with begin the log begins with it.
func (s *saver) take(ctx context.Context, why engine.SnapshotReason, begin bool) error {
	began := time.Now()
	s.keys.Store(0)
	var m snapshots.Manifest
	var dirty uint64
	err := s.restoreFolders()
	checkpoints := s.d.checkpointed() && why == engine.SnapshotRewrite
	if err == nil && checkpoints {
		if s.d.journal.Load() != nil && s.supersedesLog() { // a checkpoint that fails may be there all the same, so the journal cannot stay
			s.giveUpLog(cmp.Or(s.d.logDeadEnd(), errSpent))
		}
		err = s.checkpoint(begin)
	} else if err == nil {
		m, dirty, err = s.writeFor(ctx, why, begin)
		if err == nil && s.d.startsFromBackend() && s.d.journal.Load() == nil && s.d.backend.Failed() == nil {
			_ = s.checkpoint(false) // a start does not load the snapshot. The backend tells of its own failure, and the snapshot is good
		}
	}
	if err == nil {
		s.noteSaved()
	}
	took := time.Since(began)
	s.mu.Lock()
	s.now.Running, s.abort = s.flushes.running.Load() && len(s.queue) > 0, nil // a snapshot counts as running from its request on
	if err != nil && s.repair.unasked {                                        // a LastError would outlast the failure of the journal
		s.mu.Unlock()
		s.d.log.Warn("no snapshot or checkpoint could replace the AOF that cannot be written", "err", err)
		return err
	}
	if !s.repair.unasked {
		s.tried = time.Now()
	}
	if err != nil && isCancelled(ctx) { // not a LastError, which would make the server refuse writes
		s.mu.Unlock()
		s.d.log.Info("snapshot cancelled")
		return engine.ErrSnapshotCancelled
	}
	if err != nil || !s.awaitsLog() {
		s.now.LastError = err
	}
	s.now.Failures++
	if err == nil {
		s.now.Failures = 0
	}
	if why == engine.SnapshotRewrite {
		s.now.RewriteTook = took
	} else {
		s.now.LastTook = took
	}
	if err == nil && checkpoints {
		s.now.Rewrites++
	} else if err == nil {
		s.now.Last, s.now.LastBytes, s.now.Dirty = time.UnixMilli(m.Created), m.Bytes, dirty
		s.now.Count++
		if why == engine.SnapshotRewrite {
			s.now.Rewrites++
		}
		if j := s.d.journal.Load(); j != nil {
			s.logSize = j.Bytes()
		}
		s.logDuring, s.logDuringDue = s.logged, time.Now().Add(restsPerSnapshot*took)
	}
	s.mu.Unlock()
	switch {
	case checkpoints: // which tell of themselves
	case err == nil:
		s.d.log.Info("snapshot written", "number", m.Number, "keys", m.Keys, "bytes", m.Bytes, "seconds", took.Seconds())
	case s.ctx.Err() == nil:
		s.d.log.Error("no snapshot could be written", "err", err)
	}
	return err
}

// awaitsLog reports whether the log is yet to be switched on, and only LastError keeps writes from being accepted without it.
// Another snapshot does not end that refusal. It needs mu.
func (s *saver) awaitsLog() bool {
	return (s.logDue || s.logWish != nil && *s.logWish) && s.d.journal.Load() == nil && s.d.unkept.get() == nil
}

func isCancelled(ctx context.Context) bool { return context.Cause(ctx) == engine.ErrSnapshotCancelled }

// sink stores what a snapshot takes.
type sink struct {
	w    *snapshots.Writer
	keys *atomic.Uint64
}

func (k sink) Write(shard int, b snapshot.Block) error {
	k.keys.Add(uint64(b.Keys))
	return k.w.Write(shard, b.Bytes, b.Keys)
}

// OpenParts implements snapshot.PartSink.
func (k sink) OpenParts(shard int) io.WriteCloser {
	k.keys.Add(1)
	return k.w.Open(shard)
}

// idleSink is the sink for a dataset that nobody changes. It has no long value in memory a second time.
type idleSink struct{ sink }

// OpenUnsized implements snapshot.UnsizedSink.
func (k idleSink) OpenUnsized(shard int) io.WriteCloser { return k.OpenParts(shard) }

// sinkFor returns the sink that suits the next snapshot.
func (s *saver) sinkFor(w *snapshots.Writer) snapshot.Sink {
	if s.exchanging {
		return idleSink{sink{w, &s.keys}}
	}
	return sink{w, &s.keys}
}

// A logRole is what a snapshot is to the journal.
type logRole int

const (
	continuesLog logRole = iota // the journal, if there is one, goes on behind the snapshot
	beginsLog                   // a new generation begins with it
	replacesLog                 // it needs nothing of the journal: see supersedeLog
)

// writeFor writes the snapshot that suits the state of the journal.
func (s *saver) writeFor(ctx context.Context, why engine.SnapshotReason, begin bool) (snapshots.Manifest, uint64, error) {
	switch {
	case begin:
		return s.write(ctx, beginsLog)
	case s.d.checkpointed() || !s.supersedesLog():
		return s.write(ctx, continuesLog)
	}
	m, dirty, err := s.supersedeLog(ctx)
	if !diskspace.Exhausted(err) || why != engine.SnapshotRewrite || s.repair.unasked && !s.rewriteIsOverdue() {
		return m, dirty, err
	}
	if failed := s.makeRoom(); failed != nil {
		return m, 0, fmt.Errorf("%w; older snapshots cannot make room: %w", err, failed)
	}
	return s.supersedeLog(ctx)
}

// beginWriter begins a snapshot of the engine.
func (s *saver) beginWriter(store *snapshots.Store) (*snapshots.Writer, error) {
	e := s.d.engine
	store.SetCompress(e.Params.Bool("snapshot_compression"))
	w, err := store.Begin(len(e.Shards.Shards))
	if err == nil && e.Shards.Router.ByPartition() {
		w.SetByPartition()
	}
	return w, err
}

// write writes a snapshot, and lets go of what it makes superfluous.
func (s *saver) write(ctx context.Context, role logRole) (m snapshots.Manifest, dirty uint64, err error) {
	d, e, begin := s.d, s.d.engine, role == beginsLog
	store, err := s.open()
	if err != nil {
		return m, 0, err
	}
	w, err := s.beginWriter(store)
	if err != nil {
		return m, 0, err
	}
	d.budget.writer.Store(w)
	defer d.budget.writer.Store(nil)
	defer d.budget.cutting.Store(false)
	j := d.journal.Load()
	if role == replacesLog {
		j = nil
	} else if begin {
		if j, err = d.beginJournal(w.Number()); err != nil {
			return m, 0, errors.Join(err, w.Abort())
		}
	}
	var position *journal.Position
	if j == nil {
		if position, err = journal.After(disk.OS{}, d.folder(datadir.Journal)); err != nil {
			return m, 0, errors.Join(err, w.Abort())
		}
	}
	var logBytes int64
	if s.logged = 0; j != nil {
		j.Rotate()
		logBytes = j.Bytes()
	}
	var created, datasetBytes int64
	var mark any
	err = d.takeSnapshot(ctx, snapshot.Options{Native: true, Ledger: true, Reuse: true, AtCut: func(c *shard.Call) {
		created, dirty, datasetBytes = e.NowMillis(), c.Dirty(), e.Shards.Bytes()
		mark = s.mark()
		s.mu.Lock()
		s.now.KeysAtCut = c.KeyCount()
		s.mu.Unlock()
		if role == replacesLog {
			d.watchChanges(c)
		} else if begin {
			d.attach(c, j)
		}
		if j != nil {
			at := j.Position()
			position = &at
		}
	}}, s.sinkFor(w))
	if err == nil {
		err = d.files.Scan().Foreign // a copy may have come meanwhile
	}
	if err == nil && j != nil {
		err = j.Sync() // the log may not end before the place from where it is to be repeated
	}
	if err == nil && begin {
		err = j.Enlist()
	}
	if err == nil && isCancelled(ctx) {
		err = engine.ErrSnapshotCancelled
	}
	if err == nil {
		m, err = w.Commit("HyperKV "+engine.Version, created, (*snapshots.Position)(position))
		if role == replacesLog && err != nil && !diskspace.Exhausted(err) {
			err = fmt.Errorf("%w; %w", err, errManifestInDoubt)
		}
	} else {
		err = errors.Join(err, w.Abort())
	}
	if err != nil {
		if begin {
			d.dropLog(j)
		}
		return m, 0, err
	}
	s.marked.Store(&mark)
	s.deleted.snapshot = &m
	d.budget.noteSnapshot(m.Bytes, datasetBytes)
	if j != nil && !d.checkpointed() {
		s.logged = j.Bytes() - logBytes
	}
	if role != replacesLog {
		s.tidy(store, j)
	}
	d.recordOrigin(origin.Record)
	return m, dirty, nil
}

// tidy removes old snapshots, and what of the journal only they needed. What cannot be
// removed is only room that is taken.
func (s *saver) tidy(store *snapshots.Store, j *journal.Journal) {
	d := s.d
	kept, err := store.Keep(int(d.engine.Params.Int("snapshot_keep")))
	// From here on the budget keeps room for the next snapshot. It would refuse growth if it did not know yet what the older ones can give.
	d.budget.noteKept(kept)
	d.budget.writer.Store(nil)
	for err == nil && len(kept) > 0 && !d.checkpointed() {
		oldest := kept[len(kept)-1]
		if err = d.dropLogBefore((*journal.Position)(oldest.Journal), j); err != nil || len(kept) == 1 || !s.lacksRoom(j) {
			break
		}
		d.log.Warn("the disk has no room for snapshot_keep snapshots and their AOF: the oldest is deleted", "number", oldest.Number)
		kept, err = store.Keep(len(kept) - 1)
	}
	if d.budget.noteKept(kept); err != nil {
		d.log.Warn("what a snapshot has made superfluous could not be removed", "err", err)
	}
	if !d.checkpointed() && (s.taking.scheduled || !d.crowdsDisk(j)) { // only an automatic snapshot has done all to make room
		d.noteRewrite(j)
	}
}

// open opens the store when it is first needed.
func (s *saver) open() (*snapshots.Store, error) {
	if s.store != nil {
		return s.store, nil
	}
	if err := s.d.take(); err != nil {
		return nil, err
	}
	if err := s.d.guardFolder(datadir.Snapshots); err != nil {
		return nil, err
	}
	s.d.recordOrigin(origin.Record)
	options := snapshots.Options{Disk: s.d.files, Dir: s.d.folder(datadir.Snapshots), Log: s.d.log}
	if m := s.deleted.snapshot; m != nil { // the journal knows snapshots by their numbers
		options.After = m.Number
	}
	store, err := snapshots.Open(options)
	if err != nil {
		return nil, err
	}
	s.store = store
	return store, nil
}

// setLog switches the log. One that cannot be switched on is tried again later.
func (s *saver) setLog(on bool) (err error) {
	d := s.d
	s.forgetReopen()
	switch there := d.journal.Load() != nil; {
	case on && !there:
		s.announce(engine.SnapshotRewrite)
		if err = s.take(s.ctx, engine.SnapshotRewrite, true); err == nil {
			s.dropAbandonedLog(d.journal.Load())
			s.kept.Store(d.journal.Load())
		}
	case !on && there:
		// Where the log cannot be written, snapshots cannot either, as far as is known: so the
		// next one has to succeed before anything is accepted.
		j := d.journal.Load()
		if failed := j.Failed(); failed != nil {
			s.mu.Lock()
			s.now.LastError, s.tried = failed, time.Time{}
			s.mu.Unlock()
		}
		s.kept.Store(nil)
		d.dropLog(j)
		d.log.Info("the log was switched off")
	case !on && d.unkept.get() != nil:
		s.mu.Lock()
		s.now.LastError, s.tried = d.unkept.get(), time.Time{}
		s.mu.Unlock()
	}
	s.mu.Lock()
	s.logDue = err != nil
	s.mu.Unlock()
	if err == nil || d.unkept.get() != nil {
		d.unkept.set(err)
	}
	return err
}

// dropLog ends a journal while the engine goes on without.
func (d *Data) dropLog(j *journal.Journal) {
	defer d.backend.Unanchor()()
	d.detachLog(j)
	if err := j.Close(); err != nil {
		d.log.Error("the log could not be closed", "err", err)
	}
}

// detachLog returns when nothing is recorded in a journal any more, and no reply waits for it.
func (d *Data) detachLog(j *journal.Journal) {
	d.engine.Shards.NewExclusive().Run(false, func(c *shard.Call) {
		if d.recording == j {
			d.record(c, nil)
		}
	})
	if err := j.Sync(); err != nil {
		d.log.Error("the end of the log could not be written", "err", err)
	}
	d.journal.CompareAndSwap(j, nil)
	if d.o.Committed != nil {
		d.o.Committed() // whoever waits for it
	}
	if d.o.Rounds != nil {
		d.o.Rounds(d.settling)
	}
	d.awaitJobCommits()
}

// end ends the saver, with a last snapshot if one is wanted. A log that was being switched on,
// or was about to be, is completed: that is a snapshot as well.
func (s *saver) end() error {
	s.cancel()
	<-s.stopped
	s.ctx = context.Background()
	s.mu.Lock()
	for _, r := range s.queue {
		r.over <- errStopping
	}
	s.queue = nil
	e := s.d.engine
	wanted := !e.SaveDecided.Load() && (e.SaveRequested() || e.SavesAtEnd() && e.Stats().Dirty != s.now.Dirty)
	s.mu.Unlock()
	keepsAll := e.Params.Bool("appendonly") || s.d.checkpointed() // even under SHUTDOWN NOSAVE
	found := s.inspectFiles()
	if s.d.displaced.get() != nil {
		return s.endDisplaced()
	}
	if path, remedy := s.findDeleted(found); remedy != nil && (keepsAll || !e.SaveDecided.Load()) && !e.Busy() {
		if err := s.saveAnew(path, remedy); err != nil {
			return err
		}
	}
	switch d := s.d; {
	case d.diskHasAll() && !wanted:
	case s.deleted.journal != nil && !d.backendDeleted.Load() && d.engine.Params.Bool("appendonly"): // the last retry
		return s.setLog(true)
	case d.engine.Params.Bool("appendonly") && s.kept.Load() == nil && d.unkept.get() == nil:
		return s.setLog(true)
	case wanted:
		return s.take(s.ctx, engine.SnapshotSave, false)
	}
	return nil
}
