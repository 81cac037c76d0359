package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"hyperkv/persist/disk"
)

// A Claim is the data directory of somebody who may come to need one: it is taken when there
// is something to keep. Safe for concurrent use.
type Claim struct {
	mu   sync.Mutex
	by   Holder
	lock *Lock // nil until the directory is ours
	dir  string
	// expected is what LockName should say, or nil if Usurped has to find that out.
	expected atomic.Pointer[ownLock]
}

type ownLock struct {
	dir, runID string
	pid        int
}

func (o *ownLock) isUsurped() bool {
	h := ReadHolder(o.dir)
	return h != nil && h.PID != 0 && (h.PID != o.pid || h.RunID != o.runID)
}

// NewClaim makes one that has taken nothing yet.
func NewClaim(by Holder) *Claim { return &Claim{by: by} }

// Take makes the directory if it is not there, and us the only one who uses it.
func (c *Claim) Take(dir string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lock != nil {
		return nil
	}
	if err := (disk.OS{}).MakeDir(dir); err != nil {
		return fmt.Errorf("data_dir: %w", err)
	}
	lock, err := Take(dir, c.by)
	if err != nil {
		return err
	}
	c.lock, c.dir = lock, dir
	return nil
}

// GuardFolders locks the folders that were created in the directory since Take.
func (c *Claim) GuardFolders(dir string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lock == nil {
		return nil
	}
	return c.lock.guardFolders(dir)
}

// Unguarded is why nothing keeps others from using the directory that is ours, or a folder of it: see Lock.
// The others may also be on another machine: see locksStayLocal.
func (c *Claim) Unguarded() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lock == nil {
		return nil
	}
	for _, l := range c.lock.withFolders() {
		if l.Unguarded != nil && (l == c.lock || OnOwnVolume(l.file.Name())) { // LOCK guards the directory's own folders
			return fmt.Errorf("%s: %w", l.file.Name(), l.Unguarded)
		}
	}
	return locksStayLocal(c.dir)
}

// Taken says that the directory is ours.
func (c *Claim) Taken() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lock != nil
}

// Holds reports whether an entry of the directory, LockName or a folder, is still the one that was locked under that
// name. It is true for an entry that was not locked, or that cannot be examined.
func (c *Claim) Holds(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	path := filepath.Join(c.dir, name)
	for _, l := range c.lock.withFolders() {
		if l.file.Name() != path {
			continue
		}
		now, err := os.Stat(path)
		if err != nil {
			return !errors.Is(err, fs.ErrNotExist)
		}
		if locked, err := l.file.Stat(); err == nil && !os.SameFile(locked, now) {
			return false
		}
	}
	return true
}

// Usurped reports whether LockName names another process, as it does in the copy of a directory that was put back.
// Writers of all shards ask, so it takes no lock while the file is unchanged.
func (c *Claim) Usurped() bool {
	if own := c.expected.Load(); own != nil && !own.isUsurped() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lock == nil || !c.lock.said {
		return false
	}
	own := &ownLock{c.dir, c.by.RunID, c.by.PID}
	c.expected.Store(own)
	return own.isUsurped()
}

// Reached says where its user is reached from now on, whether it is taken already or later.
func (c *Claim) Reached(runID string, addresses []Address) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.by.RunID, c.by.Addresses = runID, addresses
	c.expected.Store(nil)
	if c.lock == nil {
		return nil
	}
	return c.lock.Say(c.by)
}

// Release lets others take the directory.
func (c *Claim) Release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lock != nil {
		c.lock.Release()
		c.lock = nil
		c.expected.Store(nil)
	}
}
