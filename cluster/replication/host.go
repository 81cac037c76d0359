package replication

import (
	"context"
	"io"

	"hyperkv/internal/effect"
)

// A Host is the server whose dataset is replicated.
type Host interface {
	// Exclusive calls f while nothing happens to the dataset.
	Exclusive(f func())
	// Record says whether what happens is to be handed to the Feed. It is called within
	// Exclusive.
	Record(on bool)
	// Undivided says whether what concerns all keys must happen at one moment.
	Undivided(on bool)
	// Snapshot writes the dataset of one moment, at which atCut is called while nothing
	// happens, as pieces of the body of an RDB file, from several goroutines.
	Snapshot(ctx context.Context, d Dialect, atCut func(), write func(piece []byte) error) error
	// WithFields says whether there are hashes whose fields expire, and EachDeadline tells
	// of all of them. They are called within Exclusive or atCut.
	WithFields() bool
	EachDeadline(tell func(*Deadlines))
	// Load replaces the dataset by that of an RDB file of so many bytes, and returns when that
	// is where it is kept. The Feed is not told.
	Load(ctx context.Context, file io.Reader, bytes int64) error
	// Apply does what the primary did. settled is called when it is done, before anything
	// else can happen to the same keys. It belongs to one goroutine. An error says that
	// something was left out.
	Apply(unit []effect.Effect, settled func()) error
	// Commit lets what was applied go where it is kept.
	Commit()
	// Kept says whether a log keeps what is applied, and whether all that was applied
	// before the call is durable in it.
	Kept() (logged, synced bool)
	// Sync makes durable what was applied before the call. It waits for the disk, and is
	// false if there is no log, or none that can be written.
	Sync() bool

	// SetPrimary notes which server is to be copied, "" for none. It must not wait.
	SetPrimary(host string, port int)
	// SetReplica is called when the server becomes a replica, and when it is none any
	// more; SetStale when what a replica knows may be out of date, or is not any more.
	SetReplica(on bool)
	SetStale(on bool)
	// SetGoodReplicas says how many replicas are there and not too far behind.
	SetGoodReplicas(n int)
	// Pause keeps clients from writing.
	Pause(on bool)
	// Linked tells of a connection to the primary, which end closes. over is called when
	// it is closed.
	Linked(remote, local string, end func()) (over func())
}

// A SubsetHost is a Host that can write a part of its dataset.
type SubsetHost interface {
	// SnapshotSubset is Host.Snapshot for a Wishes.Subset, whose meaning is up to the host.
	SnapshotSubset(ctx context.Context, subset string, d Dialect, atCut func(), write func(piece []byte) error) error
}

// A DiskHost is a Host whose disk may fall behind, or fail.
type DiskHost interface {
	// AwaitRoom returns when the host can take more of its primary's stream, or when ctx ends. It is told how many bytes of the
	// stream have been applied since the last call.
	AwaitRoom(ctx context.Context, appliedBytes int) error
	// DiskFails reports whether the snapshot of a full synchronization has to do without Options.Folder.
	DiskFails() bool
}

// A BatchApplier is a Host that can apply many units at once.
type BatchApplier interface {
	// ApplyBatch has the result of Host.Apply for each unit in order. Unit i ends before effects[ends[i]]. Nobody may
	// see a unit without all units before it.
	ApplyBatch(effects []effect.Effect, ends []int, progress Progress)
}

// Progress is told how far ApplyBatch has come, by one goroutine at a time.
type Progress interface {
	// Settled says that the first units are applied. It is called before anything else can happen to their keys.
	Settled(units int)
	// Failed says that something of a settled unit was left out. It is called once for each such unit.
	Failed(err error)
	// Reported says that Failed was called for all settled units that have failed.
	Reported()
}

// Settings are the parameters of the server, by the names that Redis gives them. Safe for
// concurrent use.
type Settings interface {
	Int(name string) int64
	Bool(name string) bool
	String(name string) string
}

// A Link is the connection of a replica. Safe for concurrent use.
type Link interface {
	// Wake has Replica.Next called.
	Wake()
	Disconnect()
	Addresses() (remote, local string)
}
