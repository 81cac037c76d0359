// Package frail is a disk in memory that loses power: for tests of what has to
// survive that.
//
// Every file has two contents, what its readers see and what has reached the medium,
// and every folder two lists of names. Crash leaves what is durable and, of the rest,
// whatever chance keeps: any subset of the sectors written since the last Sync, the
// old length or the new one, and any of the changes of names since the last SyncDir.
// Only the changes of one name keep their order, as on btrfs.
//
// A Sync that fails is what it is on Linux: some of what was written is not on the medium,
// and from then on counts as if it were. Readers still see it, the next Sync has nothing to
// do and succeeds, and it is gone when power is lost, or when Forget gives its memory to
// others. FailWriteback is the same without anybody who asks: the next Sync tells of it, once.
package frail

import (
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"sync"
	"syscall"

	"hyperkv/persist/disk"
)

// sectorBytes is what a disk writes as a whole.
const sectorBytes = 512

var errGone = errors.New("the disk has crashed since the file was opened")

// ErrKilled is the error of a Fault for operations that a killed process has not come to. A Sync then does no harm.
var ErrKilled = errors.New("the process was killed")

// A Disk is a disk.Disk in memory. Safe for concurrent use.
type Disk struct {
	// Fault, if it is set, may make an operation fail: it is told which ("create",
	// "open", "write", "reserve", "truncate", "sync", "syncdir", "rename", "remove", "map", and
	// "store" for a write to a mapping) and on what. It is called under the disk's lock.
	Fault func(op, name string) error

	mu      sync.Mutex
	names   map[string]*contents
	durable map[string]*contents
	pending []change // of names, in their order
	age     int      // counts crashes
	syncs   int
}

// change is one change of a name: to what it leads from now on, nil for nothing.
type change struct {
	name string
	to   *contents
	// renamed says that the change removes the old name of the change before it, and cannot survive without that change.
	renamed bool
}

// contents is what a file has, and what of it is durable.
type contents struct {
	now, safe []byte
	// dirty are the sectors that are still to be written to the medium. Others may differ all
	// the same: writing them has failed.
	dirty map[int]kind
	// stuck are sectors in reserved room that could not be written: they are not in the file on
	// the medium, whatever is written to them, until readers see that.
	stuck  map[int]bool
	failed bool   // in the background, and no Sync has told
	faults uint64 // how often writing has failed
}

// kind is how a sector has changed; both is possible, in this order.
type kind uint8

const (
	// zeroed is one that the file system has made zero, with the file's length. It keeps that
	// with the lengths, so writing the contents cannot fail for it.
	zeroed kind = 1 << iota
	written
)

// New is an empty disk.
func New() *Disk {
	return &Disk{names: map[string]*contents{}, durable: map[string]*contents{}}
}

// Syncs is how many files and folders were synced so far.
func (d *Disk) Syncs() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncs
}

func (d *Disk) fault(op, name string) error {
	if d.Fault == nil {
		return nil
	}
	return d.Fault(op, name)
}

// Crash loses power. Files that are open cannot be used any more.
func (d *Disk) Crash(r *rand.Rand) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.age++
	d.crashNames(r)
	d.names = maps.Clone(d.durable)
	keep := r.Float64() // how much of a file's dirty sectors survives, on average
	for _, name := range slices.Sorted(maps.Keys(d.names)) {
		d.names[name].crash(r, keep)
	}
}

// crashNames makes some of the pending changes durable: half of the time the first few, as on ext4, and otherwise any.
func (d *Disk) crashNames(r *rand.Rand) {
	first, inOrder := r.IntN(len(d.pending)+1), r.IntN(2) == 0
	survives := false
	for i, c := range d.pending {
		if inOrder {
			survives = i < first
		} else if !c.renamed {
			survives = r.IntN(2) == 0
		}
		if survives {
			d.link(d.durable, c)
		}
	}
	d.pending = nil
}

func (c *contents) crash(r *rand.Rand, keep float64) {
	length := len(c.safe)
	if r.IntN(2) == 0 {
		length = len(c.now)
	}
	after := make([]byte, length)
	copy(after, c.safe)
	for _, sector := range slices.Sorted(maps.Keys(c.dirty)) {
		if from := sector * sectorBytes; r.Float64() < keep && from < min(length, len(c.now)) {
			to := min(from+sectorBytes, length)
			clear(after[from:to])
			copy(after[from:to], c.now[from:])
		}
	}
	c.now, c.safe, c.dirty, c.stuck, c.failed = after, slices.Clone(after), nil, nil, false
}

// write writes what is dirty to the medium, but for the sectors that fails names.
func (c *contents) write(fails func(sector int) bool) {
	length := min(len(c.safe), len(c.now))
	for sector := range c.dirty {
		length = max(length, min((sector+1)*sectorBytes, len(c.now)))
	}
	after := make([]byte, length)
	copy(after, c.safe)
	for sector, how := range c.dirty {
		from := sector * sectorBytes
		if from >= length {
			continue
		}
		switch to := min(from+sectorBytes, length); {
		case how == zeroed || !c.stuck[sector] && !fails(sector):
			copy(after[from:to], c.now[from:])
		case how&zeroed != 0:
			clear(after[from:to])
			c.stuck[sector] = true
		}
	}
	c.safe, c.dirty = after, nil
}

// fail is write on a medium that takes only some of it.
func (c *contents) fail(name string) {
	c.faults++
	seed := fnv.New64()
	_, _ = seed.Write([]byte(name))
	r := rand.New(rand.NewPCG(seed.Sum64(), c.faults)) // whatever other files do at the time
	if c.stuck == nil {
		c.stuck = map[int]bool{}
	}
	lost := map[int]bool{}
	share := r.Float64() + 0.1
	for _, sector := range slices.Sorted(maps.Keys(c.dirty)) {
		lost[sector] = r.Float64() < share
	}
	c.write(func(sector int) bool { return lost[sector] })
}

// FailWriteback lets the system write everything to the medium, which does not take all of it.
func (d *Disk) FailWriteback() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, c := range d.names {
		if len(c.dirty) > 0 {
			c.fail(name)
			c.failed = true
		}
	}
}

// Forget lets the system use the memory for something else in which it has what files hold:
// whatever chance chooses is read from the medium from then on.
func (d *Disk) Forget(r *rand.Rand) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(d.names)) {
		share := r.Float64()
		d.names[name].forget(func() bool { return r.Float64() < share })
	}
}

// forget lets readers see what the medium has of the sectors that were written, or count as that.
func (c *contents) forget(whether func() bool) {
	for from := 0; from < len(c.now); from += sectorBytes {
		if _, dirty := c.dirty[from/sectorBytes]; dirty || !whether() {
			continue
		}
		sector := c.now[from:min(from+sectorBytes, len(c.now))]
		clear(sector[copy(sector, c.safe[min(from, len(c.safe)):]):])
		delete(c.stuck, from/sectorBytes)
	}
}

func (d *Disk) link(names map[string]*contents, c change) {
	if c.to == nil {
		delete(names, c.name)
	} else {
		names[c.name] = c.to
	}
}

func (d *Disk) change(name string, to *contents) {
	c := change{name: name, to: to}
	d.link(d.names, c)
	d.pending = append(d.pending, c)
}

// Create implements disk.Disk.
func (d *Disk) Create(name string) (disk.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.fault("create", name); err != nil {
		return nil, err
	}
	if d.names[name] != nil {
		return nil, fmt.Errorf("create %s: %w", name, fs.ErrExist)
	}
	c := &contents{}
	d.change(name, c)
	return &file{d, c, name, d.age}, nil
}

// Open implements disk.Disk.
func (d *Disk) Open(name string) (disk.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.fault("open", name); err != nil {
		return nil, err
	}
	c := d.names[name]
	if c == nil {
		return nil, fmt.Errorf("open %s: %w", name, fs.ErrNotExist)
	}
	return &file{d, c, name, d.age}, nil
}

// List implements disk.Disk.
func (d *Disk) List(dir string) (names []string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.names {
		if path.Dir(name) == path.Clean(dir) {
			names = append(names, path.Base(name))
		}
	}
	slices.Sort(names)
	return names, nil
}

// RemoveDir implements disk.Disk: a folder is there as long as a file is in it.
func (d *Disk) RemoveDir(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.names {
		if path.Dir(name) == dir {
			return fmt.Errorf("remove %s: there is %s in it", dir, name)
		}
	}
	return nil
}

// MakeDir implements disk.Disk; folders are there as soon as something is in them.
func (d *Disk) MakeDir(string) error { return nil }

// Rename implements disk.Disk.
func (d *Disk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.fault("rename", from); err != nil {
		return err
	}
	c := d.names[from]
	if c == nil {
		return fmt.Errorf("rename %s: %w", from, fs.ErrNotExist)
	}
	d.change(to, c)
	d.change(from, nil)
	d.pending[len(d.pending)-1].renamed = true
	return nil
}

// Remove implements disk.Disk.
func (d *Disk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.fault("remove", name); err != nil {
		return err
	}
	if d.names[name] == nil {
		return fmt.Errorf("remove %s: %w", name, fs.ErrNotExist)
	}
	d.change(name, nil)
	return nil
}

// SyncDir implements disk.Disk.
func (d *Disk) SyncDir(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.fault("syncdir", dir); err != nil {
		return err
	}
	d.syncs++
	kept := d.pending[:0]
	for _, c := range d.pending {
		if path.Dir(c.name) == path.Clean(dir) {
			d.link(d.durable, c)
		} else {
			kept = append(kept, c)
		}
	}
	d.pending = kept
	return nil
}

// Flip changes one bit of a file, on the medium, as a failing one does.
func (d *Disk) Flip(name string, at int64, bit uint) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := d.names[name]
	c.now[at] ^= 1 << bit
	if at < int64(len(c.safe)) {
		c.safe[at] ^= 1 << bit
	}
}

// Cut makes a file shorter, on the medium.
func (d *Disk) Cut(name string, length int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := d.names[name]
	c.now = c.now[:length]
	c.safe = slices.Clone(c.now)
	c.dirty = nil
}

// file is an open file.
type file struct {
	d    *Disk
	c    *contents
	name string
	age  int
}

func (f *file) begin(op string) error {
	if f.age != f.d.age {
		return errGone
	}
	return f.d.fault(op, f.name)
}

// ReadAt implements io.ReaderAt.
func (f *file) ReadAt(p []byte, at int64) (int, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if err := f.begin("read"); err != nil {
		return 0, err
	}
	if at >= int64(len(f.c.now)) {
		return 0, io.EOF
	}
	n := copy(p, f.c.now[at:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt implements io.WriterAt.
func (f *file) WriteAt(p []byte, at int64) (int, error) { return f.write("write", p, at) }

func (f *file) write(op string, p []byte, at int64) (int, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if err := f.begin(op); err != nil {
		return 0, err
	}
	f.c.lengthen(at + int64(len(p)))
	copy(f.c.now[at:], p)
	f.c.touch(at, at+int64(len(p)), written)
	return len(p), nil
}

func (c *contents) lengthen(n int64) {
	length := int64(len(c.now))
	if n <= length {
		return
	}
	whole := (length + sectorBytes - 1) / sectorBytes * sectorBytes
	if whole > length { // the rest of the sector in which it has ended
		c.touch(length, min(whole, n), written)
	}
	c.touch(whole, n, zeroed)
	c.now = append(c.now, make([]byte, n-length)...)
}

func (c *contents) touch(from, to int64, how kind) {
	if c.dirty == nil {
		c.dirty = map[int]kind{}
	}
	for sector := from / sectorBytes; sector*sectorBytes < to; sector++ {
		before := c.dirty[int(sector)]
		if how == zeroed { // what was there is gone, whatever has become of it
			before = 0
			delete(c.stuck, int(sector))
		}
		c.dirty[int(sector)] = before | how
	}
}

// Size implements disk.File.
func (f *file) Size() (int64, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if f.age != f.d.age {
		return 0, errGone
	}
	return int64(len(f.c.now)), nil
}

// Truncate implements disk.File.
func (f *file) Truncate(n int64) error {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if err := f.begin("truncate"); err != nil {
		return err
	}
	if n < int64(len(f.c.now)) {
		f.c.now = f.c.now[:n:n]
	}
	f.c.lengthen(n)
	return nil
}

// Reserve implements disk.File.
func (f *file) Reserve(n int64) error {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if err := f.begin("reserve"); err != nil {
		return err
	}
	f.c.lengthen(n)
	return nil
}

// Sync implements disk.File.
func (f *file) Sync() error {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if err := f.begin("sync"); err != nil {
		if f.age == f.d.age && err != ErrKilled {
			f.c.fail(f.name)
		}
		return err
	}
	f.d.syncs++
	f.c.write(func(int) bool { return false })
	if f.c.failed {
		f.c.failed = false
		return fmt.Errorf("sync %s: %w", f.name, syscall.EIO)
	}
	return nil
}

// Forget implements disk.File.
func (f *file) Forget() {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if f.age == f.d.age {
		f.c.forget(func() bool { return true })
	}
}

// Close implements io.Closer.
func (f *file) Close() error { return nil }
