package fileguard

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/persist/disk"
)

// Options say what a Guard guards.
type Options struct {
	// Roots are the folders with the files. They need not exist yet. The owner keeps those open that do.
	Roots []string
	// Owns reports whether a file or folder below a root has one of the owner's names. Other entries are not guarded.
	Owns func(path string) bool
	// Witness, if set, returns an error if something beside the files shows that they have been replaced. A copy may have
	// the very contents that the owner is about to add to.
	Witness func() error
}

// ErrChanged is wrapped by each refusal of a Guard.
var ErrChanged = errors.New("by another program")

// Replaced is the error about a foreign file.
func Replaced(path string) error { return fmt.Errorf("%s has been replaced %w", path, ErrChanged) }

func changed(path string) error { return fmt.Errorf("%s has been changed %w", path, ErrChanged) }

// A Guard is the file system of the operating system, for one who changes only its own files. Safe for concurrent use.
type Guard struct {
	disk.OS
	o Options

	// naming is held for reading while a name changes on the disk and in files. A scan holds it to confirm a finding.
	naming  sync.RWMutex
	files   sync.Map // *record by path
	folders sync.Map // folder by path

	foreign   atomic.Pointer[error] // set by whoever finds a foreign file, and cleared by Scan
	began     time.Time
	witnessed atomic.Int64 // when Options.Witness was last asked, as the time since began
}

// A folder is a guarded folder. Immutable.
type folder struct {
	info fs.FileInfo
	// local says that the file system keeps inode numbers and modification times stable.
	local bool
	root  bool
}

// replacedBy reports whether another folder has the folder's name.
func (f folder) replacedBy(now fs.FileInfo) bool {
	return (f.local || f.root) && !os.SameFile(f.info, now)
}

// New returns a Guard that knows no files: see Adopt.
func New(o Options) *Guard { return &Guard{o: o, began: time.Now()} }

func (g *Guard) record(path string) *record {
	found, _ := g.files.Load(path)
	r, _ := found.(*record)
	return r
}

func (g *Guard) folder(path string) (f folder, known bool) {
	found, _ := g.folders.Load(path)
	f, known = found.(folder)
	return f, known
}

// Foreign returns the error about a foreign file that has been found, nil as a rule. It makes no system call.
func (g *Guard) Foreign() error {
	if err := g.foreign.Load(); err != nil {
		return *err
	}
	return nil
}

func (g *Guard) trip(err error) error {
	g.foreign.Store(&err)
	return err
}

// witnessEvery bounds how often changes pay for Options.Witness.
const witnessEvery = 10 * time.Millisecond

// allowAny comes before each change.
func (g *Guard) allowAny() error {
	now := int64(time.Since(g.began))
	if g.o.Witness != nil && now-g.witnessed.Load() >= int64(witnessEvery) {
		if err := g.o.Witness(); err != nil {
			return g.trip(err)
		}
		g.witnessed.Store(now) // only now, so that nobody overtakes the witness
	}
	return g.Foreign()
}

// allowIn comes before a change of the names in a folder. The nearest guarded folder stands for the whole path.
func (g *Guard) allowIn(dir string) error {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if f, known := g.folder(dir); known {
			if now, err := os.Stat(dir); err != nil {
				return err
			} else if f.replacedBy(now) {
				return changed(dir) // Scan finds out whether the other folder has files
			}
			break
		}
	}
	return g.allowAny()
}

// allowName comes before a name is given or taken away.
func (g *Guard) allowName(path string) error {
	if err := g.allowIn(filepath.Dir(path)); err != nil || !g.o.Owns(path) {
		return err
	}
	return g.refusal(path, g.examine(path))
}

func (g *Guard) refusal(path string, s state) error {
	switch s {
	case foreign:
		return g.trip(Replaced(path))
	case damaged:
		return changed(path)
	}
	return nil
}

// examine returns the state of a path with one of the owner's names.
func (g *Guard) examine(path string) state {
	if r := g.record(path); r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.examine()
	}
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		return foreign
	}
	return intact
}

// Create implements disk.Disk.
func (g *Guard) Create(name string) (disk.File, error) {
	g.naming.RLock()
	defer g.naming.RUnlock()
	if err := g.allowName(name); err != nil {
		return nil, err
	}
	f, err := g.OS.Create(name)
	if err != nil || !g.o.Owns(name) {
		return f, err
	}
	parent, _ := g.folder(filepath.Dir(name))
	r := &record{path: name, local: parent.local, created: true}
	g.files.Store(name, r)
	return g.wrap(f, r), nil
}

// Open implements disk.Disk.
func (g *Guard) Open(name string) (disk.File, error) {
	r := g.record(name)
	if r == nil && g.o.Owns(name) {
		return disk.Reading{}.Open(name)
	}
	f, err := g.OS.Open(name)
	if err != nil || r == nil {
		return f, err
	}
	return g.wrap(f, r), nil
}

// Rename implements disk.Disk. Either both names are the owner's, or neither.
func (g *Guard) Rename(from, to string) error {
	g.naming.RLock()
	defer g.naming.RUnlock()
	for _, name := range []string{from, to} {
		if err := g.allowName(name); err != nil {
			return err
		}
	}
	r := g.record(from)
	if r == nil {
		return g.OS.Rename(from, to)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := g.OS.Rename(from, to); err != nil {
		return err
	}
	_, existed := g.files.Swap(to, r)
	g.files.Delete(from)
	r.path, r.created = to, r.created && !existed
	return nil
}

// Remove implements disk.Disk.
func (g *Guard) Remove(name string) error {
	g.naming.RLock()
	defer g.naming.RUnlock()
	if err := g.allowName(name); err != nil {
		return err
	}
	err := g.OS.Remove(name)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		g.files.Delete(name)
	}
	return err
}

// MakeDir implements disk.Disk.
func (g *Guard) MakeDir(dir string) error {
	g.naming.RLock()
	defer g.naming.RUnlock()
	if err := g.allowIn(dir); err != nil {
		return err
	}
	if err := g.OS.MakeDir(dir); err != nil {
		return err
	}
	if info, err := os.Stat(dir); err == nil {
		g.folders.LoadOrStore(dir, g.newFolder(dir, info))
	}
	return nil
}

// RemoveDir implements disk.Disk.
func (g *Guard) RemoveDir(dir string) error {
	g.naming.RLock()
	defer g.naming.RUnlock()
	if err := g.allowIn(dir); err != nil {
		return err
	}
	err := g.OS.RemoveDir(dir)
	if err == nil {
		g.folders.Delete(dir)
	}
	return err
}
