package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"hyperkv/persist/disk"
)

// LockName is the file of a data directory that its user holds locked, and in which it says
// who it is.
const LockName = "LOCK"

// A Holder is who uses a data directory, as it says itself.
type Holder struct {
	PID     int    `json:"pid"`
	Version string `json:"version"`
	Command string `json:"command"` // of hyperkv, or "embedded"
	// RunID and Addresses are those of a server whose sockets are open.
	RunID     string    `json:"run_id,omitempty"`
	Addresses []Address `json:"addresses,omitempty"`
}

// An Address is where a server is reached, as net.Dial takes it.
type Address struct {
	Network string `json:"network"`
	Address string `json:"address"`
	TLS     bool   `json:"tls,omitempty"` // it is spoken there
}

func (h *Holder) String() string {
	if h == nil || h.PID == 0 {
		return "it has not said who it is"
	}
	s := fmt.Sprintf("hyperkv %s, pid %d", h.Command, h.PID)
	var where []string
	for _, a := range h.Addresses {
		where = append(where, a.Address)
	}
	if len(where) > 0 {
		s += ", " + strings.Join(where, ", ")
	}
	return s
}

// A Lock keeps other processes from using a data directory until it is released, or this
// process ends.
type Lock struct {
	file    *os.File
	folders []*Lock // see guardFolders
	said    bool    // the last Say has removed what the file said before
	// Unguarded is why the file system has no locks, nil as a rule: then only a process that is
	// seen to use the directory, on this machine, keeps others out.
	Unguarded error
}

// errTaken is what flock returns when somebody else has the lock.
var errTaken = errors.New("somebody else has the lock")

// A lockMode says whether others may hold the same lock.
type lockMode bool

const exclusive, shared lockMode = false, true

// flockCall is flock. Tests put the rules of other file systems in its place.
var flockCall = flock

// lock takes the directory whose LOCK is open, which it closes if it cannot.
func lock(dir string, f *os.File, mode lockMode) (*Lock, error) {
	err := flockCall(f, mode)
	if mode == exclusive && errors.Is(err, syscall.EBADF) {
		// NFS gives an exclusive lock only on a file that is open for writing. A shared lock keeps out all who write.
		err = flockCall(f, shared)
	}
	holder := readHolder(f.Name())
	taken := errors.Is(err, errTaken) || err != nil && holder != nil && uses(holder.PID, f)
	if taken {
		f.Close()
		return nil, &InUseError{dir, holder}
	}
	return &Lock{file: f, Unguarded: err}, nil
}

// uses says whether a process has the same file open, apart from f itself, as far as the system
// tells.
func uses(pid int, f *os.File) bool {
	this, err := f.Stat()
	names, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	if err != nil {
		return false
	}
	count := 0
	for _, name := range names {
		if info, err := os.Stat(name); err == nil && os.SameFile(this, info) {
			count++
		}
	}
	if pid == os.Getpid() {
		count--
	}
	return count > 0
}

// Take takes a data directory that is there. The error is an *InUseError if somebody has it,
// be it in this process.
func Take(dir string, by Holder) (*Lock, error) {
	f, err := os.OpenFile(filepath.Join(dir, LockName), os.O_CREATE|os.O_RDWR, 0o640)
	if err != nil {
		return nil, fmt.Errorf("data_dir: %w", err)
	}
	_ = disk.GiveLike(f.Name(), dir)
	l, err := lock(dir, f, exclusive)
	if err != nil {
		return nil, err
	}
	if err := l.guardFolders(dir); err != nil {
		l.Release()
		return nil, err
	}
	_ = l.Say(by) // there may be no room, and it is ours all the same
	return l, nil
}

// TakeToRead keeps others from taking a directory that is only read, and may belong to
// somebody else or be on a medium that cannot be written.
func TakeToRead(dir string) (*Lock, error) {
	f, err := os.Open(filepath.Join(dir, LockName))
	if err != nil {
		return &Lock{}, nil // nobody ever used it
	}
	return lock(dir, f, exclusive)
}

// Say writes who holds the lock. It stays the same file, because that is what is locked; so
// whoever reads it may find it empty, or half of it.
func (l *Lock) Say(h Holder) error {
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	err = l.file.Truncate(0)
	if l.said = err == nil; err != nil {
		return err
	}
	_, err = l.file.WriteAt(append(text, '\n'), 0)
	return err
}

// Release lets others take the directory.
func (l *Lock) Release() {
	for _, folder := range l.folders {
		folder.Release()
	}
	if l.file != nil {
		unlock(l.file) // closing alone would leave the lock with a child process that is just being started
		_ = l.file.Close()
	}
}

// ReadHolder reads who uses a data directory; nil if that cannot be read, at least not now.
func ReadHolder(dir string) *Holder { return readHolder(filepath.Join(dir, LockName)) }

func readHolder(path string) *Holder {
	text, err := os.ReadFile(path)
	h := &Holder{}
	if err != nil || json.Unmarshal(text, h) != nil {
		return nil
	}
	return h
}

// An InUseError says that somebody else has a data directory.
type InUseError struct {
	Dir    string
	Holder *Holder // nil if it is not known
}

func (e *InUseError) Error() string {
	return fmt.Sprintf("data_dir %s: another process uses it (%s)", e.Dir, e.Holder)
}
