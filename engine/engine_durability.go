package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// Durability is what keeps the data beyond the process, as far as the engine has to know.
// Immutable; its functions are safe for concurrent use.
type Durability struct {
	// FreeBytes, if set, is the disk space that a write can take without touching a reserve.
	FreeBytes func() int64
	State     func() DurabilityState
	// Snapshot asks for a snapshot, and returns what its end will be told to. While one is
	// taken it returns ErrSnapshotBusy, or, with queue, asks for another one behind it.
	Snapshot func(why SnapshotReason, queue bool) (over <-chan error, err error)
	// CancelSave, unless it is nil, cancels the snapshots for SnapshotSave. It reports whether one was running, and whether one
	// was waiting behind another snapshot.
	CancelSave func() (running, scheduled bool)
	// Sync makes durable what was recorded before it; Synced says that all of it is. Both
	// are of the log, if there is one.
	Sync   func() error
	Synced func() bool
	// Commit, unless it is nil, returns when all that was recorded before it is as durable as a reply to a write promises.
	Commit func() error
	// Logged says that there is a log which, with the snapshots there are, holds all that was
	// done: that takes longer than the setting.
	Logged func() bool
	// Reload empties the dataset and recovers it from what is on disk, for DEBUG LOADAOF.
	Reload func() error
	// StagingBytes, unless it is nil, is how much memory the mapped staging files of the log occupy.
	StagingBytes func() int64
	// Waited, unless it is nil, is how long writes have been waiting for the AOF, 0 if none waits.
	Waited func() time.Duration
	// AwaitReplicaRoom, unless it is nil, returns when a replica may apply more of its primary's writes, or when ctx ends.
	AwaitReplicaRoom func(ctx context.Context, appliedBytes int) error
}

// A SnapshotReason says for whom a snapshot is taken.
type SnapshotReason uint8

// The reasons. Redis has two different things where HyperKV has only snapshots.
const (
	SnapshotSave    SnapshotReason = iota // SAVE, BGSAVE, the schedule
	SnapshotRewrite                       // BGREWRITEAOF, a log that has grown
)

// ErrSnapshotBusy says that a snapshot is being taken.
var ErrSnapshotBusy = errors.New("a snapshot is being taken")

// ErrSnapshotCancelled is the end of a snapshot after Durability.CancelSave. It does not count as a failure.
var ErrSnapshotCancelled = errors.New("the snapshot was cancelled")

// DurabilityState is how that is at the moment.
type DurabilityState struct {
	Log       bool   // there is one
	Failed    error  // why nothing can be kept in it, nil when it can
	Bytes     int64  // of it on disk, about
	Delayed   uint64 // how often writes have waited for the disk
	Snapshots SnapshotState
}

// SnapshotState is what INFO shows of snapshots.
type SnapshotState struct {
	Running   bool
	Reason    SnapshotReason // of the one that is running
	Scheduled bool           // another one is asked for behind it, by BGREWRITEAOF
	Began     time.Time      // of the one that is running
	Keys      uint64         // that it has stored so far
	KeysAtCut uint64

	Last        time.Time // the moment of the last that succeeded; zero if there was none
	LastError   error     // of the last that was tried
	Failures    uint64    // in a row, since the last that succeeded
	LastTook    time.Duration
	LastBytes   int64
	Count       uint64 // that succeeded
	Rewrites    uint64 // of them, those for SnapshotRewrite
	RewriteTook time.Duration
	Dirty       uint64 // changes, as Stats counts them, that the last one holds
	Loaded      uint64 // keys that the one that was loaded had
}

// SetDurability says what keeps the data.
func (e *Engine) SetDurability(d Durability) { e.durability.Store(&d) }

// Durability is what keeps the data, nil if nothing does.
func (e *Engine) Durability() *Durability { return e.durability.Load() }

// DurabilityState is how the data is kept, if anything keeps it.
func (e *Engine) DurabilityState() (state DurabilityState, ok bool) {
	if d := e.durability.Load(); d != nil {
		state = d.State()
		state.Delayed += e.stalls.delays(stallJournal)
		return state, true
	}
	return state, false
}

// SavesAtEnd says whether a snapshot is to be taken when the server stops: because the settings
// want one in any case, or because only snapshots keep what is to be kept, at present.
func (e *Engine) SavesAtEnd() bool {
	if e.Params.String("save") != "" {
		return true
	}
	d := e.durability.Load()
	return !e.hasBackend() && (e.Params.Bool("snapshot_enabled") || e.Params.Bool("appendonly")) && (d == nil || !d.Logged())
}

// LogFails is what writes are answered while the log cannot be written.
func LogFails(err error) resp.Error {
	return resp.Error("MISCONF Errors writing to the AOF file: " + err.Error())
}

// RefuseWrites makes every command that may change something fail with an error, and keeps
// what expires in its place, until that is empty. It is called by one goroutine at a time.
func (e *Engine) RefuseWrites(refusal resp.Error) {
	if refusal == "" {
		if e.writesRefused.Swap(nil) != nil {
			e.Shards.ExpiryHeld.Add(-1)
		}
		return
	}
	if e.writesRefused.Swap(&refusal) == nil {
		e.Shards.ExpiryHeld.Add(1)
	}
}

// A Replayer repeats effects that were recorded, before the engine serves anybody.
// It belongs to one goroutine; several may work at once.
type Replayer struct {
	e      *Engine
	owner  *shard.Shard // what its own effects concern, if the shards are those of then
	index  int          // of the shard that recorded it
	router shard.Router // of then

	all    *shard.Exclusive // for what concerns more than one shard
	caller shard.Client
	w      resp.Writer

	// Salvage, if set, lets the replay go on behind values that cannot be read.
	Salvage *Salvage
}

// NewForeignReplayer makes a Replayer for a log of Redis.
func (e *Engine) NewForeignReplayer(index, shards int) *Replayer {
	r := e.NewReplayer(index, shards)
	r.caller.Exact = false
	return r
}

// NewReplayer makes a Replayer for what a shard has recorded when there were so many.
func (e *Engine) NewReplayer(index, shards int) *Replayer {
	return e.NewReplayerOf(index, shard.RouterOf(shards))
}

// NewReplayerOf makes one for what a shard has recorded under a router.
func (e *Engine) NewReplayerOf(index int, router shard.Router) *Replayer {
	r := &Replayer{e: e, caller: shard.Client{Primary: true, Loads: true, Exact: true}, index: index, router: router, all: e.Shards.NewExclusive(), w: resp.Writer{Proto: 2}}
	if e.Shards.Router.Like(router) {
		r.owner = e.Shards.Shards[index]
	}
	return r
}

// Play repeats one effect; shared says that it was recorded as one of several shards. No
// limit of the server's refuses it.
func (r *Replayer) Play(database int, args [][]byte, shared bool) error {
	if len(args) == 0 {
		return errors.New("an effect without a command")
	}
	c, err := resolveApplied(r.e.Table, args)
	if err != nil {
		return fmt.Errorf("%.64q: %w", args[0], err)
	}
	if c.Flags&DenyOOM != 0 && !shard.Affords(args) {
		return resp.ErrNoMemory
	}
	if r.e.DiscardsLedger(database) {
		return nil
	}
	if c.Run == nil || !r.e.Stores(database, c) {
		return fmt.Errorf("%.64q in database %d cannot be repeated", args[0], database)
	}
	switch {
	case r.owner != nil && !shared:
		for !r.owner.Enter() {
			runtime.Gosched() // its keeper is at work
		}
		defer r.owner.Exit()
		return r.run(r.owner.Call(), c, database, args)
	case !shared && c.Scope == ScopeAll && r.router.Shards() > 1:
		return r.clear(c, database)
	}
	// The log of an only shard has what concerns all keys as the others share it.
	return r.runOnAll(c, database, args)
}

// runOnAll runs a command with the turns of all shards. Inside Play, its closure would cost every effect an allocation.
func (r *Replayer) runOnAll(c *Command, database int, args [][]byte) (err error) {
	r.all.Run(false, func(call *shard.Call) { err = r.run(call, c, database, args) })
	return err
}

// DiscardsLedger is asked for each stored database that is loaded. It reports whether that is CRDT metadata which this server does not keep,
// and then sets IsSiteCopy.
func (e *Engine) DiscardsLedger(database int) bool {
	if database < shard.LedgerFirst || e.Shards.KeepsLedger() {
		return false
	}
	e.IsSiteCopy.Store(true)
	return true
}

// Stores says that a record may have a command in a database: one of those that clients have, or one of the ledger.
func (e *Engine) Stores(database int, c *Command) bool {
	if database < shard.LedgerFirst {
		return database >= 0 && database < e.config.Databases
	}
	return e.Shards.KeepsLedger() && slices.Contains(ledgerCommands, c.fullName)
}

// ledgerCommands are those in which the changes of a ledger are recorded.
var ledgerCommands = []string{"set", "hset", "del", "hdel", "rpush", "lpush", "linsert", "lrem", "ltrim", "lsplice", "zadd", "zrem", "zremrangebyrank", "restore", "setrange", "crdt.clear"}

// run runs a command with a call whose shards' turns are held.
func (r *Replayer) run(call *shard.Call, c *Command, database int, args [][]byte) error {
	if r.Salvage != nil {
		return r.Salvage.run(r, call, c, database, args)
	}
	return r.execute(call, c, database, args)
}

// execute is run without a Salvage.
func (r *Replayer) execute(call *shard.Call, c *Command, database int, args [][]byte) error {
	r.w.Buf = r.w.Buf[:0]
	call.BeginClient(&r.caller, &r.w)
	call.Begin(database, args)
	call.Command = c.id
	call.Execute(c.Run, clock.TakeStamp())
	call.EndClient()
	err := replyFailure(args, r.w.Buf)
	if err == nil || bytes.HasPrefix(r.w.Buf, []byte("-OOM")) || bytes.HasPrefix(r.w.Buf, []byte("-IOERR")) {
		return err
	}
	return &RejectedError{err}
}

// A RejectedError says that a replayed effect does not fit the dataset, as LSET of a key that does not exist.
// The effect has changed nothing. A lack of memory or a failed read is no RejectedError.
type RejectedError struct{ error }

// clear repeats FLUSHDB or FLUSHALL of a shard when there were other shards than now:
// it removes the keys that the shard had.
func (r *Replayer) clear(c *Command, database int) error {
	from, to := database, database+1
	switch c.fullName {
	case "flushall":
		from, to = 0, int(r.e.Params.Int("databases"))
	case "flushdb":
	default:
		return fmt.Errorf("%q cannot be repeated on other shards", c.fullName)
	}
	r.all.Run(false, func(call *shard.Call) {
		call.BeginClient(&r.caller, &r.w)
		for number := from; number < to; number++ {
			db := call.DBAt(number)
			var keys [][]byte
			db.EachKey(func(key []byte) {
				if r.router.IndexOf(key, shard.Hash(key)) == r.index {
					keys = append(keys, bytes.Clone(key))
				}
			})
			call.Begin(number, nil)
			for _, key := range keys {
				db.Delete(key, db.Shallow().Peek(key))
			}
		}
	})
	return nil
}

const (
	// stalledAfter is how long writes must have waited for a log before the health check fails.
	stalledAfter = 2 * time.Second
	// backendStalledAfter is the same for one checkpoint. A backend that compacts its files may take some seconds.
	backendStalledAfter = 10 * time.Second
)

// DiskStall is the error of the health check when writes have waited so long for something on disk. It is nil for a short wait.
func DiskStall(what string, waited time.Duration) error {
	if waited < stalledAfter {
		return nil
	}
	return fmt.Errorf("the disk is stalled: writes have waited %s for %s", waited.Round(time.Second), what)
}

// Stalled returns an error while writes have waited seconds for the AOF or the storage backend.
func (e *Engine) Stalled() error {
	if waited := e.Shards.WaitedForRoom(); waited >= backendStalledAfter {
		return DiskStall("the storage backend", waited)
	}
	if d := e.durability.Load(); d != nil && d.Waited != nil {
		return DiskStall("the AOF", d.Waited())
	}
	return nil
}
