package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/storage"
	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
	"hyperkv/internal/config"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/fileguard"
	"hyperkv/internal/origin"
	"hyperkv/internal/redisfiles"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	"hyperkv/resp"
	"hyperkv/shard"
)

// Data connects an engine with what keeps its data: a journal of what shards do, and
// snapshots of all that there is. Nobody may say that something was done before Commit has
// made that as safe as the policy says.
//
//	shard ─► record ─► journal            under the shard's turn
//	owner ─► Commit ─► journal ─► disk    before replies leave
//	shard ─► saver  ─► snapshots          slice by slice; the journal before them goes
//	disk  ─► recover ─► engine            while clients are told to wait
//
// Its life is Prepare, Start, Settle, Close, each called once, one after the other.
type Data struct {
	o      Options
	log    *slog.Logger
	engine *engine.Engine
	saver  *saver
	// journal is what replies wait for, and recording takes what shards do; nil if there is
	// no log. They are the same but while the log is switched off: recording ends first.
	journal   atomic.Pointer[journal.Journal]
	recording *journal.Journal // guarded by the turns of all shards
	sinks     effectSinks
	policy    atomic.Int32 // the journal.Policy that appendfsync asks for
	// jobCommits is held for reading by commitJob, so that a journal is not closed under a commit.
	jobCommits sync.RWMutex
	// unkept says why there is to be a log and is none that goes with the dataset: nothing may be promised.
	unkept sharedError
	// onDisk says that a start would have found the dataset when unchanged was last set: see diskHasAll.
	onDisk, unchanged atomic.Bool
	// streamWaits says that a replica waits for its failed journal to be given up, and appliedBytes is how much it has applied
	// since its backend has failed: see awaitReplicaRoom.
	streamWaits  atomic.Bool
	appliedBytes int

	// files is the disk of the journal and the snapshots. displaced says which foreign file the saver has found: see foreign.go.
	files     *fileguard.Guard
	displaced sharedError
	rescued   atomic.Bool // a rescue snapshot has been written since
	home      *os.File    // the directory that was locked last; nil if none was. Of the start, and then the saver's.

	claim *datadir.Claim
	read  atomic.Int64 // bytes that were recovered
	// redis is what the start loads in the place of snapshots and journal; nil as a rule.
	redis        *redisfiles.Source
	ignoredRedis redisfiles.Ignored
	// directoryID is what origin.Record has returned. Of the start, and then the saver's.
	directoryID string
	// onRejected is nil but in a TrialReplay: see player.refused.
	onRejected func(err error)
	// salvage is nil but in a TrialReplay or Salvage behind AllowSalvage.
	salvage *engine.Salvage

	backend *storage.Backend // nil without a storage_backend
	// replayCheckpointed says that a checkpoint was taken in the middle of the replay: see replaylimit.go.
	replayCheckpointed atomic.Bool
	// backendDeleted says that the backend has lost its files, so that no start finds it.
	backendDeleted atomic.Bool
	// base is the tiering.Place.Base of the next checkpoint. The saver's; it changes only while the backend is unanchored.
	base uint64

	lag    lagWatch
	budget logBudget

	refusing sync.Mutex // guards applied
	applied  resp.Error // what the engine answers to writes; empty as a rule

	changed  chan struct{} // the journal has failed, or begins or ends to lag
	settling chan struct{} // closed by Settle: no reply leaves any more, and the event loops may be gone
	stop     chan struct{}
	done     chan struct{}
}

// A sharedError is an error or nil. Safe for concurrent use.
type sharedError struct{ err atomic.Pointer[error] }

func (s *sharedError) set(err error) { s.err.Store(&err) }

func (s *sharedError) get() error {
	if err := s.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Options are what Data needs beside its engine.
type Options struct {
	Config   *config.Config  // the engine's
	Families []engine.Family // the engine's: DEBUG LOADAOF recovers in another one
	Log      *slog.Logger    // nil: discard
	By       string          // who uses the data directory: datadir.Holder.Command

	// Lost is called when the journal cannot be written under aof_fsync_policy always, except for lack of room. What
	// it was to hold may be lost, and nobody knows it: so nothing may be answered from then
	// on, and the dataset is what a new start finds. Any goroutine, more than once.
	Lost func(err error)
	// Committed, when set, says that the times of tickets may have come. Any goroutine.
	Committed func()
	// Rounds, when set, returns when all calls of Commit and Committed are over that began
	// before it, or when stop is closed.
	Rounds func(stop <-chan struct{})
}

// A Ticket stands for when replies may leave: see Commit.
type Ticket uint64

// What is not waited for.
const (
	Now   Ticket = 0
	Never Ticket = math.MaxUint64
)

// New makes Data that has not looked at the data directory yet.
func New(e *engine.Engine, o Options) *Data {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	d := &Data{o: o, engine: e, log: o.Log,
		claim:   datadir.NewClaim(datadir.Holder{PID: os.Getpid(), Version: engine.Version, Command: o.By}),
		changed: make(chan struct{}, 1), settling: make(chan struct{}), stop: make(chan struct{}), done: make(chan struct{})}
	d.saver, d.files = newSaver(d), d.newGuard()
	d.files.MakeRoom = d.drawReserve
	d.budget.allowanceBytes.Store(unlimitedBytes)
	d.budget.retry.postpone()
	d.policy.Store(int32(policies[e.Params.String("appendfsync")]))
	e.Params.OnChange("appendfsync", func(value string) error {
		d.policy.Store(int32(policies[value]))
		if j := d.journal.Load(); j != nil {
			d.setPolicy(j)
		}
		return nil
	})
	return d
}

// setPolicy gives a journal that replies wait for the policy that is asked for, which may
// have changed since the journal was opened. Any goroutine may call it.
func (d *Data) setPolicy(j *journal.Journal) {
	for {
		asked := d.policy.Load()
		j.SetPolicy(journal.Policy(asked))
		if d.policy.Load() == asked {
			return
		}
	}
}

var policies = map[string]journal.Policy{"always": journal.Always, "everysec": journal.EverySecond, "no": journal.Never}

var stagings = map[string]journal.Staging{"auto": journal.StagingAuto, "yes": journal.StagingOn, "no": journal.StagingOff}

// Start recovers what the data directory holds, and keeps what changes from then on. When
// ctx ends it stops in the middle. After an error only Close is to be called.
func (d *Data) Start(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	e := d.engine
	e.Shards.ExpiryHeld.Add(1) // what has expired is removed by the log, or afterwards
	err := d.recover(ctx)
	if err == nil {
		err = d.anchorBackend()
	}
	if d.unkept.get() != nil {
		d.applyRefusal()
	}
	e.Shards.ExpiryHeld.Add(-1)
	if err != nil {
		return err
	}
	if d.claim.Taken() {
		d.recordOrigin(origin.Record)
		d.reportRescues()
	}
	e.Shards.ClockChanged()
	e.Shards.NewExclusive().Run(false, e.ResetStats) // what was repeated is nobody's load
	d.saver.begin()
	e.Shards.OnFlushAll.Store(new(d.noteFlushAll))
	e.Params.OnChange("appendonly", func(value string) error {
		d.saver.switchLog(value == "yes")
		return nil
	})
	e.SetDurability(engine.Durability{State: d.state, Snapshot: d.saver.request, Reload: d.reload, Sync: d.sync, Synced: d.synced,
		Logged: d.needsNoSnapshot, StagingBytes: d.stagingBytes, CancelSave: d.saver.cancelSave, Commit: d.commitJob,
		Waited: d.waited, FreeBytes: d.freeBytes, AwaitReplicaRoom: d.awaitReplicaRoom})
	d.review() // before any client writes: the AOF may have nearly filled the disk already
	go d.watch()
	return nil
}

// needsNoSnapshot is engine.Durability.Logged. It also holds where SHUTDOWN loses nothing, and could take no snapshot.
func (d *Data) needsNoSnapshot() bool {
	return d.saver.kept.Load() != nil || d.diskHasAll() || d.rescued.Load()
}

// sync makes durable what the log has recorded so far. A log that is being switched on counts
// once the snapshot is complete before which it begins.
func (d *Data) sync() error {
	j, err := d.logged()
	if err != nil {
		return err
	}
	return j.Sync()
}

var errNoLog = errors.New("there is no log")

// logged is the log that has everything. One that is being switched on is waited for.
func (d *Data) logged() (*journal.Journal, error) {
	for {
		if err := d.unkept.get(); err != nil {
			return nil, err
		}
		if j := d.saver.kept.Load(); j != nil {
			return j, nil
		}
		if !d.saver.logBegins() {
			return nil, errNoLog
		}
		select {
		case <-time.After(failurePoll):
		case <-d.stop:
			return nil, errStopping
		}
	}
}

// synced says that there is a log, and that all it has recorded is durable.
func (d *Data) synced() bool {
	j := d.saver.kept.Load()
	return j != nil && j.Synced() && d.unkept.get() == nil
}

// state is what INFO shows.
func (d *Data) state() (state engine.DurabilityState) {
	state.Snapshots = d.saver.state()
	if j := d.journal.Load(); j != nil {
		state.Log, state.Failed, state.Bytes, state.Delayed = true, j.Failed(), j.Bytes(), j.Delayed()
	}
	if err := d.unkept.get(); err != nil {
		state.Log, state.Failed = state.Log || d.engine.Params.Bool("appendonly"), cmp.Or(state.Failed, err)
	}
	return state
}

func (d *Data) stagingBytes() int64 {
	if j := d.journal.Load(); j != nil {
		return j.StagingBytes()
	}
	return 0
}

// folder is a folder in the data directory.
func (d *Data) folder(name string) string { return filepath.Join(d.o.Config.DataDir, name) }

// journalOptions are those of a journal for this engine.
func (d *Data) journalOptions() journal.Options {
	budget := newLoadBudget(d.engine.Shards)
	return journal.Options{
		Disk: d.files, Dir: d.folder(datadir.Journal), Shards: len(d.engine.Shards.Shards), Log: d.log,
		Boot:         disk.Boot(d.folder(datadir.Journal)),
		Policy:       journal.Policy(d.policy.Load()),
		Staging:      stagings[d.engine.Params.String("aof_staging")],
		SegmentBytes: d.segmentBytes(), StagedBytes: d.stagedBytes(),
		LentBytes:    int(accounts.LongRecords.OrCeiling(d.engine.Params.Int("maxmemory"))),
		Checkpointed: d.checkpointed(),
		ByPartition:  d.engine.Shards.Router.ByPartition(),
		Player: func(log, shards int, byPartition bool) journal.Player {
			if !byPartition {
				d.dropLedger() // it knows nothing of what was done while the server was no site
			}
			replayer := d.engine.NewReplayerOf(log, shard.StoredRouter(shards, byPartition))
			replayer.Salvage = d.salvage
			return &player{replayer: replayer, engine: d.engine, refused: d.onRejected,
				budget: budget, gatherBytes: budget.gatherBytes(shards)}
		},
		Committed: d.roundEnded, Reserved: d.spendBudget,
		Blocks: func() {
			d.engine.Shards.LongAhead()
			time.Sleep(governorTakes)
		},
	}
}

// beginJournal is journal.Begin in the locked folder.
func (d *Data) beginJournal(base uint64) (*journal.Journal, error) {
	if err := d.guardFolder(datadir.Journal); err != nil {
		return nil, err
	}
	d.recordOrigin(origin.Record)
	return journal.Begin(d.journalOptions(), base)
}

// After a crash, a start may hold the end of one segment of each shard's log in memory. Together the segments are to be
// accounts.LogSegments, within these bounds for each.
const segmentBytesMin, segmentBytesMax = 4 << 20, 64 << 20

func (d *Data) segmentBytes() int {
	return accounts.LogSegments.Each(d.engine.Params.Int("maxmemory"), len(d.engine.Shards.Shards), segmentBytesMin, segmentBytesMax) &^ (1<<20 - 1)
}

// stagedBytes is how much a shard stages between two writes to its segment. The log's buffer grows as large.
func (d *Data) stagedBytes() int {
	return accounts.StagedRecords.Each(d.engine.Params.Int("maxmemory"), len(d.engine.Shards.Shards), 16<<10, math.MaxInt32)
}

func (d *Data) dropLedger() {
	if set := d.engine.Shards; set.KeepsLedger() {
		for _, s := range set.Shards {
			s.Do(func() {
				if s.HasLedger() {
					d.engine.IsSiteCopy.Store(true)
				}
				s.DropLedger(true)
			})
		}
	}
}

// governorTakes is how long it takes the processors that LongAhead asks for to be there.
const governorTakes = time.Millisecond

// attach has a journal record from now on, and replies wait for it. The call has all shards.
func (d *Data) attach(c *shard.Call, j *journal.Journal) {
	d.journal.Store(j)
	d.setPolicy(j)
	d.record(c, j)
}

// record lets a journal record what shards do from now on, or none. The call has all
// shards.
func (d *Data) record(c *shard.Call, j *journal.Journal) {
	if d.recording != nil {
		d.recording.End()
	}
	d.recording = j
	d.sinks.journal = nil
	if j != nil {
		d.sinks.journal = newRecorder(d.engine, j).record
		d.ignoreChanges(c)
	}
	d.sinks.listen(c)
}

// Commit makes true what the replies that are about to leave promise, and says when they may:
// Now; Never, and none of them may leave that promises anything; or a ticket, to be asked
// about with Committed. With wait it is Now or Never, and does not cover the snapshot behind
// a FLUSHALL: see AwaitFlushAll. Any goroutine may call it.
func (d *Data) Commit(wait bool) Ticket {
	t := d.commit(func(j *journal.Journal) (journal.Ticket, error) { return j.Commit(wait) })
	if t == Now && !wait {
		return d.saver.commitFlush()
	}
	return t
}

// commitJob is engine.Durability.Commit, for goroutines that Options.Rounds does not wait for.
func (d *Data) commitJob() error {
	d.jobCommits.RLock()
	defer d.jobCommits.RUnlock()
	if d.Commit(true) != Now {
		return errors.New("the AOF cannot be written")
	}
	return nil
}

// awaitJobCommits returns when all calls of commitJob are over that began before it.
func (d *Data) awaitJobCommits() {
	d.jobCommits.Lock()
	defer d.jobCommits.Unlock()
}

// CommitReads is Commit for replies that promise no write of their own: see journal.Journal.CommitReads.
func (d *Data) CommitReads() Ticket { return d.commit((*journal.Journal).CommitReads) }

func (d *Data) commit(commit func(*journal.Journal) (journal.Ticket, error)) Ticket {
	j := d.journal.Load()
	if d.unkept.get() != nil {
		d.applyRefusal()
		return Never
	}
	if j == nil {
		return Now
	}
	t, err := commit(j)
	if err != nil {
		return d.failed(j, err)
	}
	if t != 0 {
		d.noteTicket(j, t)
	}
	return Ticket(t)
}

// NoteMark is journal.Journal.NoteMark, if there is a journal.
func (d *Data) NoteMark(cluster string, millis int64, users []byte) {
	if j := d.journal.Load(); j != nil {
		j.NoteMark(cluster, millis, users)
	}
}

// PrepareCommit is for one who can wait a moment: it does what the next Commit would give a ticket for, if that is
// likely to be quick. Any goroutine may call it.
func (d *Data) PrepareCommit() {
	if j := d.journal.Load(); j != nil {
		j.SyncIfQuick()
	}
}

// Committed says what has become of a ticket: Now, Never, or the ticket itself. Any goroutine
// may call it.
func (d *Data) Committed(t Ticket) Ticket {
	j := d.journal.Load()
	if d.unkept.get() != nil {
		d.applyRefusal()
		return Never
	}
	if t != Never && t&flushTicket != 0 {
		return d.saver.flushCommitted(t)
	}
	if j == nil { // it was switched off, and synced before
		return Now
	}
	switch over, err := j.Committed(journal.Ticket(t)); {
	case over:
		return Now
	case err != nil:
		return d.failed(j, err)
	}
	return t
}

// failed says that replies may not leave. With aof_fsync_policy always that is the end, unless the journal only lacks room, and
// goes on when there is some. Nor is it if files of the journal were deleted or changed: then memory has the only copy of the dataset,
// and the saver replaces the journal.
func (d *Data) failed(j *journal.Journal, err error) Ticket {
	if j.Policy() == journal.Always && !diskspace.LacksRoom(err) && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fileguard.ErrChanged) {
		d.o.Lost(err)
	}
	d.applyRefusal()
	d.wakeWatch()
	return Never
}

// failurePoll is how often it is looked whether the journal works again.
const failurePoll = 100 * time.Millisecond

// watch refuses writes while they cannot be kept, and holds them while the journal lags or has spent its budget.
func (d *Data) watch() {
	defer close(d.done)
	defer d.engine.SetJournalLagging(false)
	defer d.budget.allowanceBytes.Store(unlimitedBytes)
	tick := clock.NewTicker(failurePoll)
	defer tick.Stop()
	for {
		select {
		case <-d.changed:
		case <-tick.C:
			d.saver.rewriteIfDue()
		case <-d.stop:
			return
		}
		d.review()
		d.reviewFlush()
	}
}

// review decides whether writes are refused, wait or run. Called by Start, and from then on by watch.
func (d *Data) review() {
	d.reviewBudget(d.applyRefusal() != "")
	d.reviewLag()
}

// applyRefusal passes the refusal to the engine, and returns it. It is called before a failure is reported, so that the next
// write gets an error: a write that runs on a failed journal costs its client the connection. Any goroutine may call it.
func (d *Data) applyRefusal() resp.Error {
	d.refusing.Lock()
	defer d.refusing.Unlock()
	if why := d.refusal(); why != d.applied {
		d.applied = why
		d.engine.RefuseWrites(why)
	}
	return d.applied
}

// refusal is why nothing may be written at present, nothing as a rule. It needs refusing.
func (d *Data) refusal() resp.Error {
	if err := d.displaced.get(); err != nil {
		return resp.Error("MISCONF " + err.Error())
	}
	if d.backendDeleted.Load() {
		return engine.BackendFails(errBackendDeleted)
	}
	if err := d.logFailure(); err != nil {
		return engine.LogFails(err)
	}
	if why := d.backend.Refusal(); why != "" {
		return why
	}
	switch err := d.saver.state().LastError; {
	case !d.stopsWrites(err):
	case !diskspace.Exhausted(err):
		return resp.ErrMisconf
	case d.engine.DiskLevel() == diskspace.Roomy: // a full disk takes deletions, once reviewBudget has refused growth
		return d.applied
	}
	return ""
}

// stopsWrites reports whether the error of the last snapshot is a reason to refuse writes.
func (d *Data) stopsWrites(err error) bool {
	return err != nil && d.engine.SavesAtEnd() && d.engine.Params.Bool("stop-writes-on-bgsave-error")
}

// Unwritable is why writes are refused at present, nil as a rule. Any goroutine may call it, once Start has returned.
func (d *Data) Unwritable() error {
	why := d.applyRefusal()
	if spent := d.engine.SpentDisk(); why == "" && spent != nil {
		why = resp.Error(spent.Error())
	}
	if err := d.saver.state().LastError; why == resp.ErrMisconf && err != nil { // Redis' text names no cause
		return fmt.Errorf("writes are refused: %w", err)
	} else if why != "" {
		return errors.New("writes are refused: " + strings.TrimPrefix(string(why), "MISCONF "))
	}
	return nil
}

// Kept says whether there is a log that, with the snapshots there are, holds all that was
// done, and whether all it has recorded is durable. Any goroutine may call it.
func (d *Data) Kept() (logged, synced bool) {
	j := d.saver.kept.Load()
	if j == nil {
		return false, false
	}
	return true, j.Synced() && d.logFailure() == nil // what could not be recorded is not missed by the first
}

// Sync makes durable what such a log has recorded, and says whether it has. Any goroutine may
// call it.
func (d *Data) Sync() bool {
	j := d.saver.kept.Load()
	return j != nil && j.Sync() == nil && d.logFailure() == nil
}

// Feed lets sink see what shards do from now on, beside the log; nil ends it. The call has all
// shards.
func (d *Data) Feed(c *shard.Call, sink shard.EffectSink) { d.feed(c, sink, math.MaxInt) }

// FeedWithoutLedger is Feed for a sink that knows nothing of a site's ledger, as replicas do. The sink gets no empty unit.
func (d *Data) FeedWithoutLedger(c *shard.Call, sink shard.EffectSink) {
	d.feed(c, sink, shard.LedgerFirst)
}

func (d *Data) feed(c *shard.Call, sink shard.EffectSink, databasesMax int) {
	d.sinks.feed = unpacking(sink, databasesMax)
	d.sinks.listen(c)
}

// Reached says where the engine is reached from now on, for those who find its data directory
// taken.
func (d *Data) Reached(addresses []datadir.Address) error {
	return d.claim.Reached(d.engine.RunID(), addresses)
}

// Keeps says that the data directory is taken, because something is or was kept there, and that no other data has
// taken its place.
func (d *Data) Keeps() bool { return d.claim.Taken() && d.displaced.get() == nil && !d.claim.Usurped() }

// Settle ends everything but the journal, while the engine still has its data: it takes the
// last snapshot, if one is wanted. If the start has failed it does nothing.
func (d *Data) Settle() error {
	if d.engine.Durability() == nil {
		d.backend.Stop()
		return nil
	}
	close(d.settling)
	err := d.saver.end()
	if failed := d.lastCheckpoint(); failed != nil {
		err = errors.Join(err, failed)
	}
	close(d.stop)
	<-d.done
	return err
}

// CloseLog ends the log, if there is one, and says whether what is on disk holds all that was
// done. The engine does nothing any more.
func (d *Data) CloseLog() (logged, whole bool, err error) {
	j := d.journal.Swap(nil)
	if j == nil {
		return false, false, nil
	}
	whole = d.saver.kept.Load() == j
	err = j.Close()
	return true, whole && err == nil && j.Failed() == nil, err
}

// Close makes everything durable, and lets go of the data directory. The engine does nothing
// any more.
func (d *Data) Close() error {
	err := d.backend.Close()
	if d.backendIsGone() {
		err = nil
	}
	d.closeHome()
	_, _, failed := d.CloseLog()
	err = errors.Join(err, failed)
	d.claim.Release()
	return err
}
