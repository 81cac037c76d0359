package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Options describe a replica.
type Options struct {
	Group uint16
	// Incarnation grows each time that the node gets a replica of the group anew. The log of an earlier one is erased,
	// and the new one is another member: old entries, and replicas that are behind, may still count the earlier.
	Incarnation uint64
	Log         Log
	State       State
	Lasting     Lasting // the same state, if it is one
	// Founders are the first voters of a new group, the same for each of them. A replica without founders
	// and with an empty log waits to be added.
	Founders []string
	// Forced, unless 0, is an epoch for which Force is called before the replica answers anybody.
	Forced uint64
	// Lax says whether an entry is acknowledged when the kernel has it; nil for never. Otherwise the medium
	// has it.
	Lax func() bool
	// SnapshotBytes is by how much the log grows between two snapshots, unless the last one was larger;
	// default 64 MiB. A quarter of it is kept behind a snapshot, for followers.
	SnapshotBytes int64
	// SnapshotAfter, if set, says in place of that by how much the log grows after a snapshot of lastBytes.
	SnapshotAfter func(lastBytes int64) int64
	// SpareBytes, if set, says how much of the log before a snapshot of lastBytes stays while no follower needs it.
	SpareBytes func(lastBytes int64) int64
	// Needed, if set, says from which entry on the log stays for a Reader, as far as that takes at most bytesMax before a snapshot.
	Needed func() (index uint64, bytesMax int64)
	// HasRoom, if set, says whether the log's disk takes entries of so many bytes. A follower refuses those that it does not, and stays
	// behind until there is room. Paused, if set, says whether another node does so. Neither may block.
	HasRoom func(bytes int) bool
	Paused  func(node string) bool
	// BaseTimeout is the same for all replicas of the group, and none uses a shorter timeout; default NodeOptions.Timeout.
	// Leases and heartbeats go by BaseTimeout, so they are right for a follower with any timeout.
	BaseTimeout time.Duration
	// OnChange, if set, is called when Replica.Changed would tell. It must not block, and may only ask for Leader.
	OnChange func()
	// OnDeposed, if set, is called when the replica has lost a leadership that it has not given up. It must not block.
	OnDeposed func()
}

var (
	// ErrClosed is why a replica has stopped that was closed.
	ErrClosed = errors.New("the replica is closed")
	// ErrApply is why one has stopped whose state has refused a batch twice.
	ErrApply = errors.New("the state cannot apply an entry")
	// ErrNotLeader says that the replica does not lead, or has ceased to while it was at work.
	ErrNotLeader = errors.New("the replica does not lead its group")
)

// A Replica is one node's part in a group. Safe for concurrent use.
type Replica struct {
	o       Options
	node    *Node
	id      string
	timeout time.Duration
	logger  *slog.Logger
	// baseTimeout is Options.BaseTimeout or its default.
	baseTimeout time.Duration

	// Once ctx has ended, nothing is sent, answered or applied.
	ctx     context.Context
	stop    context.CancelCauseFunc
	running sync.WaitGroup

	storage       *storage
	admission     admission
	freshness     freshness
	stalls        stalls
	instance      atomic.Pointer[instance] // nil between two
	committed     atomic.Uint64
	snapshot      atomic.Pointer[position] // of the newest one
	snapshotBytes atomic.Int64             // of its body

	// What the applier shows.
	applied     atomic.Uint64
	members     atomic.Pointer[[]Member] // as of applied
	leadership  atomic.Pointer[Leadership]
	loading     atomic.Bool // the state has not caught up with a leader since it was loaded
	rebuilds    atomic.Uint64
	restoring   atomic.Int32 // how many snapshots are being loaded or fetched
	fetchFailed atomic.Bool  // the last fetch of a snapshot has failed
	backlog     backlog

	// snapshotUnfit says that the disk had no room for the leader's snapshot, and that no entries have come since.
	snapshotUnfit atomic.Bool

	// What it is told.
	claim          atomic.Pointer[claim] // of the opening that is to make it lead
	transferring   atomic.Bool
	forced         atomic.Uint64 // the epoch of the last Force
	snapshotWanted atomic.Pointer[snapshotRequest]
	offered        chan offered

	wakeApplier, wakeProposer, reopen bell
	// changed tells of what Changed promises; progressed of roles, indexes and contacts.
	changed, progressed signal
}

// Start starts the node's replica of a group. Its state is loaded in the background.
func (n *Node) Start(o Options) (*Replica, error) {
	o.SnapshotBytes = cmp.Or(o.SnapshotBytes, 64<<20)
	r := &Replica{
		o: o, node: n, id: MemberID(n.o.ID, o.Incarnation), timeout: max(n.o.Timeout, o.BaseTimeout), logger: n.o.Logger.With("group", o.Group),
		offered: make(chan offered, 1), wakeApplier: newBell(), wakeProposer: newBell(), reopen: newBell(),
		baseTimeout: cmp.Or(o.BaseTimeout, n.o.Timeout),
	}
	r.ctx, r.stop = context.WithCancelCause(context.Background())
	r.changed.also = o.OnChange
	r.loading.Store(true)
	r.members.Store(new([]Member))
	if _, has := n.replicas.LoadOrStore(o.Group, r); has {
		return nil, fmt.Errorf("start group %d: it is running", o.Group)
	}
	if err := r.start(); err != nil {
		r.Close()
		return nil, fmt.Errorf("start group %d: %w", o.Group, err)
	}
	return r, nil
}

func (r *Replica) start() (err error) {
	if r.storage, err = openStorage(r); err != nil {
		return err
	}
	r.admission.barred.Store(r.o.Log.Lapsed())
	r.forced.Store(max(r.o.Forced, r.storage.ballot.forced))
	in, err := r.openInstance()
	if err != nil {
		return err
	}
	r.running.Go(func() { r.stop(r.runInstances(in)) })
	r.running.Go(func() { (&applier{Replica: r}).run() })
	r.running.Go(r.seekAdmission)
	return nil
}

// Close stops the replica, and returns when it uses its log and its state no more. A leader that is to
// leave without a pause calls Transfer before.
func (r *Replica) Close() {
	r.stop(ErrClosed)
	r.running.Wait()
	r.node.replicas.CompareAndDelete(r.o.Group, r)
}

// Stopped is closed when the replica has stopped, which it also does for a log or a state that fails.
func (r *Replica) Stopped() <-chan struct{} { return r.ctx.Done() }

// Err is why it has stopped, nil while it runs.
func (r *Replica) Err() error { return context.Cause(r.ctx) }

// Changed returns a channel that is closed when Leader, Leadership.Outcome or Leadership.Full may answer
// otherwise.
func (r *Replica) Changed() <-chan struct{} { return r.changed.next() }
