package engine

import (
	"cmp"
	"sync"
	"sync/atomic"

	"hyperkv/internal/diskspace"
	"hyperkv/resp"
)

// diskRoom has the reasons for Engine.growthRefused: a full disk refuses the commands that full memory refuses. Package diskspace has the
// accounts behind them. Safe for concurrent use.
type diskRoom struct {
	level atomic.Int32 // the diskspace.Level of the log's volume
	// rationed says that the log can take only leftBytes more, which each write that passes the gate lowers.
	rationed  atomic.Bool
	leftBytes atomic.Int64
	// stalled is the reply to growth while the checkpoints of the storage backend find no room, nil as a rule.
	stalled atomic.Pointer[resp.Error]

	mu sync.Mutex // guards changes of those, and what follows
	// backendFull is why the storage backend may not grow, empty as a rule.
	backendFull resp.Error
}

const (
	errStorageFull resp.Error = "OOM The storage backend has reached storage_max_disk: delete keys, or raise it"
	errVolumeFull  resp.Error = "MISCONF The storage backend cannot be written: no space left on device, except for deletions: delete keys, or add space"
	errDiskShort   resp.Error = "MISCONF Errors writing to the AOF file: no space left on device, except for deletions: delete keys, or add space"
	errDiskSpent   resp.Error = "MISCONF Errors writing to the AOF file: no space left on device, except for FLUSHDB and FLUSHALL: add space"
)

// SetStorageFull says whether the backend has reached its size. Then only what needs no more room may be written.
func (e *Engine) SetStorageFull(full bool) {
	if full {
		e.setBackendFull(errStorageFull)
	} else {
		e.setBackendFull("")
	}
}

// SetVolumeFull is SetStorageFull(true) for a backend that has reached the size which its disk allows.
func (e *Engine) SetVolumeFull() { e.setBackendFull(errVolumeFull) }

// BackendFillsVolume reports whether SetVolumeFull holds.
func (e *Engine) BackendFillsVolume() bool {
	e.diskRoom.mu.Lock()
	defer e.diskRoom.mu.Unlock()
	return e.diskRoom.backendFull == errVolumeFull
}

func (e *Engine) setBackendFull(why resp.Error) {
	e.diskRoom.mu.Lock()
	defer e.diskRoom.mu.Unlock()
	e.diskRoom.backendFull = why
	e.reviewGrowth()
}

// SetStorageStalled is called with the error of a checkpoint that has found no room, and with nil when one has. Meanwhile changes stay
// in memory and in the log. So deletions go on, but once the changes crowd memory, only those that load no value.
func (e *Engine) SetStorageStalled(cause error) {
	if cause == nil && e.diskRoom.stalled.Load() == nil {
		return
	}
	var refusal *resp.Error
	if cause != nil {
		refusal = new(BackendFails(cause))
	}
	e.diskRoom.mu.Lock()
	defer e.diskRoom.mu.Unlock()
	e.diskRoom.stalled.Store(refusal)
	e.reviewGrowth()
}

// SetDiskLevel says which writes the volume of the AOF or the Raft log takes. Expiry and eviction pause while that is Spent.
func (e *Engine) SetDiskLevel(level diskspace.Level) {
	e.diskRoom.mu.Lock()
	defer e.diskRoom.mu.Unlock()
	old := diskspace.Level(e.diskRoom.level.Swap(int32(level)))
	if old == level {
		return
	}
	if level == diskspace.Spent {
		e.Shards.ExpiryHeld.Add(1)
	} else if old == diskspace.Spent {
		e.Shards.ExpiryHeld.Add(-1)
	}
	e.reviewGrowth()
}

// RationWrites says how many bytes of deletions the log can still record, or with diskspace.Unlimited that the volume has a reserve
// for them. A pipeline could otherwise use up the last room before SetDiskLevel is called again.
func (e *Engine) RationWrites(bytes int64) {
	e.diskRoom.leftBytes.Store(bytes)
	e.diskRoom.rationed.Store(bytes < diskspace.Unlimited)
}

// DiskLevel is what SetDiskLevel was told last.
func (e *Engine) DiskLevel() diskspace.Level { return diskspace.Level(e.diskRoom.level.Load()) }

// reviewGrowth needs diskRoom.mu.
func (e *Engine) reviewGrowth() {
	switch level, why := e.DiskLevel(), e.diskRoom.backendFull; {
	case level == diskspace.Spent:
		e.growthRefused.Store(new(errDiskSpent))
	case e.diskRoom.stalled.Load() != nil:
		e.growthRefused.Store(e.diskRoom.stalled.Load())
	case level == diskspace.Short && why != errVolumeFull:
		e.growthRefused.Store(new(errDiskShort))
	case why != "":
		e.growthRefused.Store(&why)
	default:
		e.growthRefused.Store(nil)
	}
}

// DiskIsFull reports whether writes are refused because a volume is nearly full.
func (e *Engine) DiskIsFull() bool { return e.VolumeRefusal(0) != nil }

// SpentDisk is why even deletions are refused, nil as a rule.
func (e *Engine) SpentDisk() error {
	if e.DiskLevel() == diskspace.Spent {
		return errDiskSpent
	}
	return nil
}

// longUnitBytes is from which size on a unit may not fit into the room that a volume has, although that is not short.
const longUnitBytes = 1 << 20

// VolumeRefusal is why so many bytes of values are not to be added in one unit, nil as a rule. They would take the room that
// deletions need: the log has them, and a snapshot or the backend has them again.
func (e *Engine) VolumeRefusal(bytes int) error {
	if refusal := e.growthRefused.Load(); refusal != nil && *refusal != errStorageFull {
		return *refusal
	}
	return e.longUnitRefusal(bytes)
}

// ReserveRefusal is VolumeRefusal for a unit that frees more than it adds, and so may use the reserve.
func (e *Engine) ReserveRefusal(bytes int) error {
	return cmp.Or(e.SpentDisk(), e.longUnitRefusal(bytes))
}

func (e *Engine) longUnitRefusal(bytes int) error {
	d := e.durability.Load()
	if bytes < longUnitBytes || d == nil || d.FreeBytes == nil {
		return nil
	}
	switch free := d.FreeBytes(); {
	case e.hasBackend() && free < int64(bytes)*5/2:
		return errVolumeFull
	case free < int64(bytes)*2:
		return errDiskShort
	}
	return nil
}

// checkStorage refuses writes while the AOF, snapshots or the storage backend fail, or have no room for them.
func (a attempt) checkStorage() error {
	e, grows := a.engine, a.flags&DenyOOM != 0
	if refusal := e.writeRefusal(grows); refusal != nil {
		return *refusal
	}
	if a.command != nil && (a.command.fullName == "flushall" || a.command.fullName == "flushdb") {
		return nil
	}
	if err := e.SpentDisk(); err != nil {
		return err
	}
	if room := &e.diskRoom; room.rationed.Load() && room.leftBytes.Add(-int64(argsRoom(a.args))) < 0 {
		return errDiskSpent
	}
	if refusal := e.diskRoom.stalled.Load(); refusal != nil && a.flags&Shallow == 0 && e.Shards.Crowded() {
		return *refusal
	}
	if !grows || a.script != nil || a.session == nil {
		return nil
	}
	if m := a.session.multi; m != nil && a.command.aborts {
		return e.VolumeRefusal(m.bytes)
	}
	return e.VolumeRefusal(argsRoom(a.args))
}
