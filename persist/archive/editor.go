package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"hyperkv/persist/datadir"
)

// A lease keeps a second editor from making the work of the first vain.
type lease struct {
	Host        string `json:"host"`
	PID         int    `json:"pid"`
	Token       string `json:"token"`
	UntilMillis int64  `json:"until"`
}

const (
	leaseTime  = time.Minute
	renewEvery = leaseTime / 4
	// closePatience is how long an editor that was interrupted tries to give its lease back.
	closePatience = 10 * time.Second
)

// holds says that its editor may be at work. One that ends far ahead is of a clock that has gone back.
func (l *lease) holds(host string) bool {
	if left := time.Until(time.UnixMilli(l.UntilMillis)); left < 0 || left > 10*leaseTime {
		return false
	}
	if l.Host != host {
		return true
	}
	p, err := os.FindProcess(l.PID)
	if err != nil {
		return false
	}
	defer p.Release()
	return !errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone)
}

// An Editor changes an archive. Its methods belong to one goroutine.
type Editor struct {
	archive *Archive
	run     int
	objects int // that it has named
	stop    func()
	renewer sync.WaitGroup

	mu      sync.Mutex // guards what follows, and the catalog of the archive
	lease   lease
	version string
}

// Edit takes an archive until Close; with create, it makes one in a place that is empty.
func Edit(ctx context.Context, store Store, key *Key, create bool) (*Editor, error) {
	return edit(ctx, store, key, create, func(a *Archive) []Chain { return a.Chains })
}

// EditKeeping is Edit of an existing archive, and replaces its chains by those that keep returns. That takes one write
// of the catalog, for which a full store gets room. The caller sweeps.
func EditKeeping(ctx context.Context, store Store, key *Key, keep func(*Archive) []Chain) (*Editor, error) {
	return edit(ctx, store, key, false, keep)
}

func edit(ctx context.Context, store Store, key *Key, create bool, keep func(*Archive) []Chain) (*Editor, error) {
	a, version, err := open(ctx, store, key)
	if errors.Is(err, ErrNone) && create {
		err = a.begin(ctx)
	}
	if err != nil {
		return nil, err
	}
	host, _ := os.Hostname() // without one, leases only end by their time
	if l := a.Lease; l != nil && l.holds(host) {
		return nil, fmt.Errorf("another backup writes to %s (pid %d on %q); if that was killed, this passes within a minute", store, l.PID, l.Host)
	}
	e := &Editor{archive: a, run: a.Run + 1, version: version, lease: lease{Host: host, PID: os.Getpid(), Token: rand.Text()}}
	chains := keep(a)
	if err := e.Update(ctx, func(c *Catalog) { c.Run, c.Chains = e.run, chains }); err != nil {
		return nil, err
	}
	quit := make(chan struct{})
	e.stop = func() { close(quit) }
	e.renewer.Go(func() {
		for {
			select {
			case <-quit:
				return
			case <-time.After(renewEvery):
				_ = e.Update(ctx, func(*Catalog) {}) // if the lease is lost, the next change says so
			}
		}
	})
	return e, nil
}

// Usable says why Edit could not take or make an archive, other editors aside. It changes nothing.
func Usable(ctx context.Context, store Store, key *Key) error {
	a, _, err := open(ctx, store, key)
	if errors.Is(err, ErrNone) {
		return a.begin(ctx)
	}
	return err
}

// begin makes the catalog of a new archive.
func (a *Archive) begin(ctx context.Context) error {
	names, err := a.store.List(ctx, "")
	if err != nil {
		return err
	}
	for _, name := range names {
		if !slices.Contains([]string{datadir.LockName, catalogName, catalogName + ".tmp", "lost+found"}, name) {
			return fmt.Errorf("%s is neither empty nor an archive of backups: %q is in it", a.store, name)
		}
	}
	var id [8]byte
	_, err = rand.Read(id[:])
	a.Catalog = Catalog{Version: catalogVersion, ID: fmt.Sprintf("%x", id)}
	return err
}

// Catalog is what there is now.
func (e *Editor) Catalog() Catalog {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.archive.Catalog
}

// Archive returns the archive as it is now, for reading.
func (e *Editor) Archive() *Archive {
	return &Archive{Catalog: e.Catalog(), store: e.archive.store, key: e.archive.key}
}

// Update changes the catalog, whole or not at all.
func (e *Editor) Update(ctx context.Context, change func(*Catalog)) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	a := e.archive
	c := a.Catalog
	c.Chains = slices.Clone(c.Chains)
	e.lease.UntilMillis = time.Now().Add(leaseTime).UnixMilli()
	c.Lease = new(e.lease)
	change(&c)
	stored, err := a.encodeCatalog(&c)
	if err != nil {
		return err
	}
	version, err := e.swapMakingRoom(ctx, &c, stored)
	if errors.Is(err, ErrChanged) {
		// It may be a write of our own, whose answer was lost.
		there, other, failed := open(ctx, a.store, a.key)
		if failed != nil {
			return failed
		}
		if there.Run != e.run || there.Lease == nil && c.Lease != nil || there.Lease != nil && there.Lease.Token != e.lease.Token {
			return fmt.Errorf("another backup writes to %s, and this one gives way", a.store)
		}
		version, err = a.store.Swap(ctx, catalogName, stored, other)
	}
	if err != nil {
		return fmt.Errorf("write the catalog of %s: %w", a.store, err)
	}
	a.Catalog, e.version = c, version
	return nil
}

// Sweep deletes the objects of chains that were removed from the catalog, or were never completed.
// Those of this editor, and of any that has taken its place, have later folders.
func (e *Editor) Sweep(ctx context.Context) error { return e.sweepExcept(ctx, e.Catalog().Chains) }

func (e *Editor) sweepExcept(ctx context.Context, chains []Chain) error {
	store, kept := e.archive.store, map[int]bool{}
	for _, c := range chains {
		kept[c.Run] = true
	}
	names, err := store.List(ctx, chainsFolder)
	for _, name := range names {
		if run, _ := strconv.Atoi(name); err == nil && folderOf(run) == chainsFolder+"/"+name && run < e.run && !kept[run] {
			err = store.RemoveFolder(ctx, folderOf(run))
		}
	}
	if err != nil {
		return fmt.Errorf("delete what nothing needs in %s: %w", store, err)
	}
	return nil
}

// Close gives the archive back, also when ctx has ended.
func (e *Editor) Close(ctx context.Context) error {
	e.stop()
	e.renewer.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closePatience)
	defer cancel()
	if err := e.Update(ctx, func(c *Catalog) { c.Lease = nil }); err != nil {
		return err
	}
	stored, err := e.archive.encodeCatalog(&e.archive.Catalog)
	if err == nil {
		err = e.archive.store.Put(ctx, catalogCopyName, stored)
	}
	return err
}
