package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"hyperkv/persist/disk"
)

// HyperKV keeps OriginName and two more files of its own in the folder of a backend. That folder may be a link or a mount point, which the
// LOCK of the data directory does not guard.
const (
	// backendLockName is locked by the process that uses the folder, and names that process.
	backendLockName = "hyperkv.lock"
	// RebuildableName holds a Rebuildable.
	RebuildableName = "hyperkv-rebuildable.json"
)

// A Rebuildable marks the files of a backend as a copy of data that snapshots and logs hold too, so that they may be
// removed. The backend of a single server has the mark only while it is filled or dropped; that of a node has it always.
type Rebuildable struct {
	Backend string `json:"storage_backend"`
	Node    string `json:"node,omitempty"` // cluster_name/node_id; empty for a single server
}

// ReadRebuildable returns the mark of a backend's folder, nil if it has none.
func ReadRebuildable(folder string) (*Rebuildable, error) {
	path := filepath.Join(folder, RebuildableName)
	text, err := disk.ReadStart(disk.Reading{}, path, 4<<10)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	mark := new(Rebuildable)
	if err := json.Unmarshal(text, mark); err != nil || mark.Backend == "" {
		return nil, fmt.Errorf("%s is damaged: remove it", path)
	}
	return mark, nil
}

// backendFileNames match the files that the built-in backends create.
var backendFileNames = map[string]*regexp.Regexp{
	"external": regexp.MustCompile(`^external(\.json(\.tmp)?|-images\.tmp)$`),
	"lmdb":     regexp.MustCompile(`^(data\.mdb(\.new)?|lock\.mdb)$`),
	"rocksdb":  regexp.MustCompile(`^(CURRENT|IDENTITY|LOCK|LOG(\.old\.\d+)?|(MANIFEST|OPTIONS)-\d{6,}(\.dbtmp)?|\d{6,}\.(sst|blob|log|dbtmp))$`),
}

// GuessBackend returns the built-in backend that has files in a folder, "" if none has.
func GuessBackend(folder string) string {
	for _, name := range []string{"lmdb", "rocksdb", "external"} {
		if own, _, _ := BackendFiles(folder, name); len(own) > 0 {
			return name
		}
	}
	return ""
}

// BackendFiles divides the entries of a folder into those that a backend would take for its own, and foreign ones.
// A backend that is not built in takes all entries, and the backend "" takes none. Neither list has HyperKV's lock,
// mark and origin, the entries of the file system, or the folders of a restore. A folder that does not exist is empty.
func BackendFiles(folder, backend string) (own, foreign []string, err error) {
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	pattern := backendFileNames[backend]
	for _, e := range entries {
		switch name := e.Name(); {
		case name == backendLockName, name == RebuildableName, name == RebuildableName+".tmp", IsOrigin(name), OfFileSystem(name), OfRestore(name):
		case pattern != nil && !e.IsDir() && pattern.MatchString(name), pattern == nil && backend != "":
			own = append(own, name)
		default:
			foreign = append(foreign, name)
		}
	}
	return own, foreign, err
}

// LacksBackend reports whether a folder has no file of a built-in backend, and returns the foreign entries that it has.
func LacksBackend(folder, backend string) (foreign []string, lacks bool) {
	own, foreign, err := BackendFiles(folder, backend)
	return foreign, err == nil && len(own) == 0 && backendFileNames[backend] != nil
}

// A BackendFolder is the locked folder of a backend. It belongs to one goroutine.
type BackendFolder struct {
	Path string
	lock *Lock
}

// LockBackend creates the folder of a backend if needed, and keeps other processes from using it.
func LockBackend(folder string, by Holder) (*BackendFolder, error) {
	if err := RequireReachable(folder); err != nil {
		return nil, err
	}
	if err := (disk.OS{}).MakeDir(folder); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(folder, backendLockName), os.O_CREATE|os.O_RDWR, 0o640)
	if errors.Is(err, syscall.ENOSPC) { // a full disk must not keep a server from starting; the backend has its own lock
		return &BackendFolder{folder, &Lock{Unguarded: err}}, nil
	} else if err != nil {
		return nil, err
	}
	_ = disk.GiveLike(f.Name(), folder)
	l, err := lockFolder(folder, f, exclusive)
	if err != nil {
		return nil, err
	}
	_ = l.Say(by) // the name only serves messages
	return &BackendFolder{folder, l}, nil
}

// LockBackendToRead keeps writers from the folder of a backend, and creates nothing there.
func LockBackendToRead(folder string) (*Lock, error) {
	f, err := os.Open(filepath.Join(folder, backendLockName))
	if err != nil {
		return &Lock{}, nil // no writer has ever locked it
	}
	return lockFolder(folder, f, shared)
}

// BackendUsedAt returns when a process last locked the folder of a backend to change it; the zero time if none has.
func BackendUsedAt(folder string) time.Time {
	info, err := os.Stat(filepath.Join(folder, backendLockName))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// Release lets other processes use the folder. It does nothing for nil.
func (f *BackendFolder) Release() {
	if f != nil {
		f.giveToOwner()
		f.lock.Release()
	}
}

// giveToOwner gives the files that a built-in backend has created as root to the owner of the folder: see disk.GiveLike.
func (f *BackendFolder) giveToOwner() {
	for backend := range backendFileNames {
		own, _, _ := BackendFiles(f.Path, backend)
		for _, name := range own {
			_ = disk.GiveLike(filepath.Join(f.Path, name), f.Path) // where that cannot be, root has to stay with it
		}
	}
}

// Mark durably allows the removal of the backend's files.
func (f *BackendFolder) Mark(mark Rebuildable) error {
	text, _ := json.Marshal(mark) // texts cannot fail
	return disk.Replace(disk.OS{}, filepath.Join(f.Path, RebuildableName), append(text, '\n'))
}

// Unmark durably takes that permission back.
func (f *BackendFolder) Unmark() error { return removeDurably(f.Path, RebuildableName) }

// RemoveFiles removes the files of a backend, and returns their names. The caller has proof that they are replaced.
func (f *BackendFolder) RemoveFiles(backend string) (removed []string, err error) {
	if err := f.RequireClosed(); err != nil {
		return nil, err
	}
	own, _, err := BackendFiles(f.Path, backend)
	for _, name := range own {
		if err := os.RemoveAll(filepath.Join(f.Path, name)); err != nil {
			return removed, err
		}
		removed = append(removed, name)
	}
	return removed, errors.Join(err, removeDurably(f.Path, OriginName), disk.OS{}.SyncDir(f.Path))
}

// RequireClosed returns an error if a process has the backend open without HyperKV's lock, as older versions do.
// LMDB locks the folder itself, and RocksDB its file LOCK. The caller does not have the backend open.
func (f *BackendFolder) RequireClosed() error {
	folder, err := os.Open(f.Path)
	if err != nil {
		return err
	}
	l, err := lockFolder(f.Path, folder, exclusive)
	if err != nil {
		return err
	}
	defer l.Release()
	if hasRecordLock(filepath.Join(f.Path, "LOCK")) {
		return folderInUse(f.Path, nil)
	}
	return nil
}

// Drop takes the dataset of a data directory from its backend, and removes the backend's files. The caller has made a
// snapshot durable that replaces them.
func (f *BackendFolder) Drop(dir, backend string) (removed []string, err error) {
	if err := f.Mark(Rebuildable{Backend: backend}); err != nil {
		return nil, err
	}
	if err := ForgetBackend(dir); err != nil {
		return nil, err
	}
	if removed, err = f.RemoveFiles(backend); err != nil {
		return removed, err
	}
	return removed, f.Unmark()
}
