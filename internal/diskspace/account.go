package diskspace

import (
	"log/slog"
	"os"
	"sync"
	"time"
)

// A Level says which writes a volume takes.
type Level int32

const (
	// Roomy takes all writes.
	Roomy Level = iota
	// Short takes the writes that need no more space, such as deletions.
	Short
	// Spent has used up its reserve too, and takes only the deletion of whole databases.
	Spent
)

// Report tells the server log that a volume has reached the level.
func (l Level) Report(log *slog.Logger) {
	switch l {
	case Roomy:
		log.Info("the disk has room again: all writes are accepted")
	case Short:
		log.Error("the disk is nearly full: writes that need more room are refused, and deletions go on")
	case Spent:
		log.Error("the disk is full, and so is its reserve: all writes but FLUSHDB and FLUSHALL are refused")
	}
}

// A User is a part of a server that has files on a volume.
type User int

// The users. A Log is the AOF or the Raft log, with its snapshots.
const (
	Log User = iota
	Backend
	users
)

// A Use is a User's entry in an Account.
type Use struct {
	// FileBytes is what the user's files take, and ClaimBytes the free space that its next snapshot needs.
	FileBytes, ClaimBytes int64
	// ReserveBytes is the reserve that the user needs. The volume gets the largest of these, up to 1/reserveParts of its room.
	ReserveBytes int64
}

// LogReserve is the Use.ReserveBytes of a log whose own files need so many bytes to go on, and which has snapshots of a size.
func LogReserve(ownBytes, snapshotBytes int64) int64 {
	const bytesMin, snapshotParts = 8 << 20, 16
	return max(bytesMin, ownBytes, snapshotBytes/snapshotParts)
}

// A Balance is one measurement of an Account.
type Balance struct {
	// FreeBytes is what the server can still write. It includes HeldBytes, the part of the reserve that other programs cannot take.
	FreeBytes, HeldBytes int64
	// ReserveBytes is the size of the whole reserve, and ClaimBytes the sum of the users' claims.
	ReserveBytes, ClaimBytes int64
}

const (
	// The room of a volume is the most that the server's files and the free space have been together. So a volume that was nearly full
	// from the start gets a small reserve, and one that fills later keeps its reserve.
	reserveParts, reserveBytesMin = 8, 512 << 10
	// The last 1/lastParts of the reserve is for the log's records: see Account.DrawBulk.
	lastParts = 4
	// drawBytesMin is how much of the reserve is released at least, and looseBytes how much free space is never held.
	drawBytesMin, looseBytes = 256 << 10, 64 << 10
	// What was drawn is not held again for drawPause, so that the writer can take it. holdPause follows a file system's refusal to hold.
	drawPause, holdPause = time.Second, time.Minute
	// Unlimited is more than any volume has, and far from an overflow.
	Unlimited = 1 << 60
)

// An Account is that of one volume. Safe for concurrent use.
type Account struct {
	mu        sync.Mutex // guards what follows
	dir       string     // a folder on the volume
	uses      [users]Use
	roomBytes int64
	hold      *os.File // nil while nothing has been held
	heldBytes int64
	// drawn says that the reserve was drawn on, at drawnAt, and has not been whole since.
	drawn              bool
	drawnAt, holdAfter time.Time
	// denied says that the volume shows free space and does not grant it, as under a quota.
	denied bool
	closed bool
}

// Review enters a user's use, and holds as much of the reserve as the volume allows.
func (a *Account) Review(user User, use Use) Balance {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.uses[user], a.denied = use, false
	b := a.balance()
	if b.FreeBytes < Unlimited && !a.closed {
		a.adjustHold(b)
	}
	if b.HeldBytes = a.heldBytes; a.denied {
		b.FreeBytes = a.heldBytes
	}
	return b
}

// Balance measures the volume.
func (a *Account) Balance() Balance {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.balance()
}

func (a *Account) balance() Balance {
	b := Balance{FreeBytes: a.heldBytes, HeldBytes: a.heldBytes}
	if !a.denied {
		b.FreeBytes += min(Free(a.dir), Unlimited)
	}
	roomBytes := b.FreeBytes
	for _, use := range a.uses {
		roomBytes += use.FileBytes
		b.ClaimBytes += use.ClaimBytes
		b.ReserveBytes = max(b.ReserveBytes, use.ReserveBytes)
	}
	if b.FreeBytes < Unlimited {
		a.roomBytes = max(a.roomBytes, roomBytes)
	}
	b.ReserveBytes = min(b.ReserveBytes, max(a.roomBytes/reserveParts, reserveBytesMin))
	return b
}

// adjustHold follows the size of the reserve in steps of an eighth.
func (a *Account) adjustHold(b Balance) {
	step, loose := b.ReserveBytes/8, int64(looseBytes)
	if a.uses[Backend] != (Use{}) { // whose background work cannot draw
		loose = b.ReserveBytes
	}
	wanted := min(b.ReserveBytes, b.FreeBytes-loose)
	switch {
	case a.heldBytes > b.ReserveBytes+step:
		a.release(a.heldBytes - b.ReserveBytes)
	case wanted <= a.heldBytes, !a.drawn && wanted-a.heldBytes < step, time.Now().Before(a.holdAfter):
	case time.Since(a.drawnAt) < drawPause && b.FreeBytes < lastParts*b.ReserveBytes+b.ClaimBytes:
	default:
		switch err := a.extendHold(wanted); {
		case err == nil:
			a.heldBytes, a.drawn = wanted, wanted < b.ReserveBytes
		case Exhausted(err):
			a.denied = true
		default:
			a.holdAfter = time.Now().Add(holdPause)
		}
	}
}

func (a *Account) extendHold(bytes int64) (err error) {
	if a.hold == nil {
		if a.hold, err = createHold(a.dir); err != nil {
			return err
		}
	}
	if err = allocate(a.hold, a.heldBytes, bytes); err != nil {
		_ = a.hold.Truncate(a.heldBytes) // a part may have been allocated
	}
	return err
}

func (a *Account) release(bytes int64) bool {
	if bytes <= 0 || a.hold.Truncate(a.heldBytes-bytes) != nil {
		return false
	}
	a.heldBytes -= bytes
	return true
}

// Draw is for a write of so many bytes that has met a full volume. It releases a part of the reserve, and reports whether the write is
// to be tried again. Only that part goes, because a program that has filled the volume may take whatever becomes free.
func (a *Account) Draw(bytes int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.draw(bytes, a.heldBytes)
}

// DrawBulk is Draw for a snapshot or a checkpoint, and leaves the last part of the reserve to the log.
func (a *Account) DrawBulk(bytes int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.draw(bytes, a.heldBytes-a.balance().ReserveBytes/lastParts)
}

// ReleaseBulk is DrawBulk for a write of unknown size.
func (a *Account) ReleaseBulk() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	bytes := a.heldBytes - a.balance().ReserveBytes/lastParts
	return a.draw(bytes, bytes)
}

func (a *Account) draw(bytes, bytesMax int64) bool {
	if bytes-Free(a.dir) > bytesMax || !a.release(min(max(bytes, drawBytesMin), bytesMax)) {
		return false
	}
	a.drawn, a.drawnAt = true, time.Now()
	return true
}

// BulkBytes is how much a snapshot or checkpoint can write, with the help of DrawBulk.
func (b Balance) BulkBytes() int64 { return b.FreeBytes - b.ReserveBytes/lastParts }

// SpareBytes is the free space that is neither claimed nor the reserve. It may be negative.
func (b Balance) SpareBytes() int64 { return b.FreeBytes - b.ClaimBytes - b.ReserveBytes }

// Volumes has the accounts of one server. The zero value has none. Safe for concurrent use.
type Volumes struct {
	mu       sync.Mutex // guards what follows
	byDevice map[uint64]*Account
	closed   bool
}

// Of returns the account of the volume on which a folder is, or is going to be created.
func (v *Volumes) Of(dir string) *Account {
	dir, device := locate(dir)
	v.mu.Lock()
	defer v.mu.Unlock()
	a := v.byDevice[device]
	if a == nil {
		if a = (&Account{closed: v.closed}); v.byDevice == nil {
			v.byDevice = map[uint64]*Account{}
		}
		v.byDevice[device] = a
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.dir = dir // the last one may have been deleted
	return a
}

// Close releases the reserves for good.
func (v *Volumes) Close() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closed = true
	for _, a := range v.byDevice {
		a.mu.Lock()
		if a.hold != nil {
			_ = a.hold.Close() // the file has no data
		}
		a.hold, a.heldBytes, a.closed = nil, 0, true
		a.mu.Unlock()
	}
}
