package journal

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/cpu"

	"hyperkv/internal/effect"
	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// A Policy is what a reply to a write promises.
type Policy int32

// The policies, as Redis' appendfsync has them. None of them loses what was
// acknowledged when the process is killed.
const (
	Never       Policy = iota // no reply waits for a sync; a loss of power costs half a minute
	EverySecond               // a loss of power costs the last second, two at most
	Always                    // a loss of power costs nothing
)

// Staging says whether each log has a staging file, which saves Commit its system calls: see wal.Log.Stage.
type Staging uint8

// The choices of aof_staging.
const (
	StagingOff  Staging = iota
	StagingAuto         // on file systems where it is known to work well
	StagingOn           // on any that can map files
)

// Options say which journal to open.
type Options struct {
	Disk   disk.Disk
	Dir    string
	Shards int
	// Boot is the disk.Boot of Dir, or "" if that is not known.
	Boot string
	// ByPartition says that keys are divided among the shards as sites do it, which is stored with their number.
	ByPartition bool
	// Checkpointed says that it is dropped behind the checkpoints of a backend, of which older versions know nothing.
	Checkpointed bool
	Policy       Policy
	Staging      Staging
	SegmentBytes int // of the logs; 0 for their default
	// StagedBytes is that of wal.Options.
	StagedBytes int
	Log         *slog.Logger
	// From is what a snapshot that was loaded holds already; nil if there was none.
	From *Position
	// Loaded is the number of that snapshot, and Newest that of the newest that was ever
	// completed; 0 if there was none.
	Loaded, Newest uint64
	// Player makes what plays one log: number log of a generation of so many shards.
	Player func(log, shards int, byPartition bool) Player
	// Cursor, if set, follows a Replay. All players must be CursorPlayers then.
	Cursor *Cursor
	// LentBytes, unless it is 0, bounds the memory for the long records that the logs replay side by side.
	LentBytes int
	// Resumable has Open prepare the journal for a Replay with a Cursor.
	Resumable bool
	// Progress is told what has been played, in bytes, by several goroutines; an error of
	// it ends that. Nil if nobody wants to know.
	Progress func(bytes int) error
	// Committed is called after the time of a ticket has come, on any goroutine. It
	// must not block. Nil if nobody wants to know.
	Committed func()
	// Reserved is that of wal.Options, for all logs.
	Reserved func(bytes int64)
	// Blocks is called before a goroutine of the journal waits for the medium for longer
	// than a sync of Always takes, once a second while there are writes. Go's scheduler
	// may notice only after ten milliseconds that a processor is not in use meanwhile. Nil
	// if nobody wants to know.
	Blocks func()
}

const shardsMax = 1 << 12

// A Player repeats what was recorded. It is used by one goroutine at a time.
type Player interface {
	// Play repeats a unit, or the player's part of a split unit. shared says that the effects concern
	// several shards, and not only the player's. The effects are borrowed.
	Play(effects []effect.Effect, shared bool) error
	// PlayStep takes the place of Play in a replay with a Cursor. The player calls step.Apply once, at the latest in Finish.
	PlayStep(effects []effect.Effect, shared bool, step Step) error
	// Finish repeats the units of its own log that the player has put off. It is called before the log meets others, and at
	// its end.
	Finish() error
	// SkipRejected makes the player call skipped, and go on, for each effect that the dataset rejects. It is called behind a gap:
	// when a repair cuts off a log of a generation that later generations have built on, their effects may need keys that are lost.
	SkipRejected(skipped func())
}

// A PlayFunc is the Play of a Player that has no dataset: it puts nothing off, and rejects nothing.
type PlayFunc func(effects []effect.Effect, shared bool) error

// Play implements Player.
func (f PlayFunc) Play(effects []effect.Effect, shared bool) error { return f(effects, shared) }

// PlayStep implements Player.
func (f PlayFunc) PlayStep(effects []effect.Effect, shared bool, step Step) error {
	return step.Apply(func() error { return f(effects, shared) })
}

// Finish implements Player.
func (PlayFunc) Finish() error { return nil }

// SkipRejected implements Player.
func (PlayFunc) SkipRejected(func()) {}

// IdlePlayer is the Options.Player of a caller that only wants the logs read.
func IdlePlayer(int, int, bool) Player {
	return PlayFunc(func([]effect.Effect, bool) error { return nil })
}

// A Journal is the logs of all shards. The methods that record belong to the holders of the turns of the
// shards they are called for; all other methods are safe for concurrent use.
type Journal struct {
	o        Options
	logs     []*shardLog
	wals     []*wal.Log        // of logs
	logDisk  sharedFolderSyncs // o.Disk
	lender   *wal.Lender       // nil without o.LentBytes
	identity uint64
	opened   time.Time
	policy   atomic.Int32

	// unwritten has each log with a record that a start after a kill would not replay; with staging files, none as
	// a rule. unsynced has each log that was appended to since the last round began.
	unwritten, unsynced logSet

	meta     atomic.Pointer[meta] // immutable; that of an open journal has a generation
	dropping sync.Mutex           // held by who replaces meta
	unlisted atomic.Bool          // it is not on the disk: see Begin

	earlierSegments map[int][]string // immutable: see noteEarlierSegments

	heads            heads
	unsyncedSegments atomic.Int64 // of all logs: see wal.Options.UnsyncedSegments

	failed atomic.Pointer[failure] // why nothing can be promised; nil as a rule
	// syncDeadline is until when EverySecond lets replies leave without a sync, on the clock that since reads.
	syncDeadline atomic.Int64
	_            cpu.CacheLinePad
	delayed      atomic.Uint64 // how often a Commit was later than that
	kept         atomic.Uint64 // see news

	staging struct {
		sync.Mutex  // held by stageLogs
		unsupported bool
		failing     bool // and it was logged
	}

	rounds    rounds
	commits   commitLog
	moments   momentFile
	passBegan atomic.Int64 // when the last sync pass began, on the clock that since reads

	times       timekeeper
	marks       chan waitingMark
	endedMillis atomic.Int64 // see End

	stop chan struct{}
	done chan struct{}
}

// shardLog is the log of one shard. Safe for concurrent use as wal.Log is.
type shardLog struct {
	*wal.Log
	number int
	copied atomic.Uint64 // LSN up to which the commit log has it, and that is durable
	// marking is held to add the log to Journal.unwritten or to remove it, so that no removal overtakes a record.
	marking sync.Mutex
	// committed is the log's LSN in the latest moment that survives a loss of power.
	committed atomic.Uint64
	// lastUnit is the LSN of the last record that is no mark, storedUnit the last that the heads file has got, and head
	// is memory for storing it. Owned by the turn.
	lastUnit, storedUnit uint64
	head                 [8]byte
	// unannounced says that a unit is being appended, and that the log's head does not say so.
	unannounced atomic.Bool
	_           cpu.CacheLinePad
}

func newShardLog(number int, l *wal.Log) *shardLog { return &shardLog{Log: l, number: number} }

// failure is why nothing can be promised.
type failure struct{ err error }

// since is the journal's monotonic clock, in nanoseconds.
func (j *Journal) since() int64 { return int64(time.Since(j.opened)) }

// A Ticket stands for a sync that is under way or to come.
type Ticket uint64

// Commit keeps the promise of the policy for everything that was recorded before it. A
// ticket other than 0 says that this takes a sync, which has been asked for: see
// Committed. With wait it is over when Commit returns. After an error nobody may be
// told that anything was done; so it is until the journal works again.
func (j *Journal) Commit(wait bool) (Ticket, error) {
	if err := j.Failed(); err != nil {
		return 0, err
	}
	policy := j.Policy()
	if policy != Always {
		if err := j.write(); err != nil || policy == Never || j.since() < j.syncDeadline.Load() {
			return 0, err
		}
	}
	t := j.ticket()
	if t != 0 && policy != Always {
		j.delayed.Add(1)
	}
	if t == 0 || !wait {
		return t, nil
	}
	j.await(t)
	_, err := j.Committed(t)
	return 0, err
}

// CommitReads is Commit for replies that promise no write of their own. Under EverySecond they do not wait for a
// medium that is late.
func (j *Journal) CommitReads() (Ticket, error) {
	if j.Failed() != nil || j.Policy() == Always {
		return j.Commit(false)
	}
	return 0, j.write()
}

// write makes what was recorded before it survive a kill: it hands the kernel the records that are not staged, and then
// their moment. Logs that others are writing come last, so that those who commit together share the work and do not queue.
func (j *Journal) write() error {
	if j.unwritten.empty() {
		return nil
	}
	var few [64]uint64
	now := j.takeMoment(few[:])
	for log, l := range j.logs {
		if l.Kept() < now[log] {
			if _, err := l.TryWriteUpTo(now[log]); err != nil {
				return j.fail(err)
			}
		}
	}
	for log, l := range j.logs {
		if l.Kept() < now[log] {
			if err := l.WriteUpTo(now[log]); err != nil {
				return j.fail(err)
			}
		}
	}
	return j.storeWritten(now)
}

// storeWritten stores a moment up to which all logs survive a kill. An error fails the journal.
func (j *Journal) storeWritten(now moment) error {
	if err := j.moments.storeWritten(now); err != nil {
		return j.fail(err)
	}
	j.noteWritten(now)
	return nil
}

// noteWritten removes the logs from unwritten that have recorded nothing since a stored moment.
func (j *Journal) noteWritten(stored moment) {
	for log := range j.unwritten.all() {
		l := j.logs[log]
		l.marking.Lock()
		if l.Recorded() <= stored[log] {
			j.unwritten.remove(log)
		}
		l.marking.Unlock()
	}
}

// Committed tells whether the time of a ticket has come, or why it never will.
func (j *Journal) Committed(t Ticket) (bool, error) {
	if j.rounds.ended.Load() >= uint64(t) {
		return true, nil
	}
	return false, j.Failed()
}

// fail notes that nothing can be promised for now, or for good, and returns why.
func (j *Journal) fail(err error) error {
	f := &failure{err}
	if j.failed.CompareAndSwap(nil, f) {
		j.o.Log.Error("the journal cannot be written: writes are refused", "err", err)
	} else if errors.Is(err, wal.ErrBroken) {
		j.failed.Store(f) // what is for good takes the place of what may pass
	}
	return err
}

// Failed is why writes cannot be promised to survive, nil when they can.
func (j *Journal) Failed() error {
	if f := j.failed.Load(); f != nil {
		return f.err
	}
	return nil
}

// Policy is the policy in force.
func (j *Journal) Policy() Policy { return Policy(j.policy.Load()) }

// SetPolicy changes it; replies that leave from now on promise that much.
func (j *Journal) SetPolicy(p Policy) { j.policy.Store(int32(p)) }

// Delayed is how often writes had to wait because the medium was behind.
func (j *Journal) Delayed() uint64 { return j.delayed.Load() }

// Bytes is how much there is in the segments of the logs, without their room to spare.
func (j *Journal) Bytes() (n int64) {
	for _, l := range j.logs {
		n += l.Bytes()
	}
	return n
}

// UnusedBytes is how much more each of the logs can record without taking disk space.
func (j *Journal) UnusedBytes() int64 {
	least := j.logs[0].UnusedBytes()
	for _, l := range j.logs[1:] {
		least = min(least, l.UnusedBytes())
	}
	return least
}

// halt ends the journal's goroutines.
func (j *Journal) halt() {
	close(j.stop)
	<-j.done
}

// Close makes everything durable and closes the logs. Nothing is recorded any more.
func (j *Journal) Close() error {
	j.halt()
	defer j.times.close()
	err := j.syncPass()
	err = cmp.Or(err, each(len(j.logs), func(i int) error { return j.logs[i].Close() }))
	j.closeMoments()
	if c := j.commits.log.Load(); c != nil {
		c.Abandon()
	}
	if err == nil {
		err = j.removeTransient(j.meta.Load().last())
	}
	if err != nil {
		return fmt.Errorf("close the journal: %w", err)
	}
	j.noteTime(new(j.now()))
	if !j.unlisted.Load() {
		j.dropping.Lock()
		defer j.dropping.Unlock()
		j.meta.Store(j.ended(j.meta.Load()))
	}
	return nil
}

// closeMoments closes the files that store moments, and writes nothing.
func (j *Journal) closeMoments() {
	j.heads.close()
	j.moments.close()
}

// removeTransient deletes the commit log and the heads of a generation whose logs and moments file have everything.
func (j *Journal) removeTransient(g generation) error {
	if err := j.removeDurably(g, headsName); err != nil {
		return fmt.Errorf("delete the heads of the logs: %w", err)
	}
	return j.removeCommitLog(g)
}

// appended has the last record of each log.
func (j *Journal) appended() []uint64 {
	ends := make([]uint64, len(j.logs))
	for i, l := range j.logs {
		ends[i] = l.Appended()
	}
	return ends
}

func (j *Journal) folder(g generation) string { return filepath.Join(j.o.Dir, g.folder()) }

// each runs f for a number of logs at once and joins the errors.
func each(n int, f func(i int) error) error {
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Add(1)
		go func() {
			defer wg.Done()
			errs[i] = f(i)
		}()
	}
	wg.Wait()
	return errors.Join(errs...)
}
