package replicated

import (
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/engine/durable"
	"hyperkv/engine/tiering"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/resp"
	"hyperkv/shard"
)

// The checkpoints of a node's storage_backend have a bookmark of each group, from which a start goes on. They wait for
// no majority: a replica finds out afterwards whether all was taken that its bookmark counts. The snapshots and logs of
// the groups have everything as well, so a backend that is another, damaged or gone is made anew.

// A keptGroup is what a checkpoint has of a group beside its keys.
type keptGroup struct {
	head
	Bookmark []byte `json:"bookmark"`
}

// nodeBackend is that of a Dataset. Safe for concurrent use.
type nodeBackend struct {
	*tiering.Store
	folder *datadir.BackendFolder
	// load reads the keys of the last checkpoint, once, and has checkpoints taken from then on.
	load func() error
}

// Close closes the backend and unlocks its folder.
func (b *nodeBackend) Close() error {
	defer b.folder.Release()
	return b.Store.Close()
}

func (d *Dataset) backendUser() durable.BackendUser {
	return durable.BackendUser{Dir: d.files.dir, Backend: d.o.Config.StorageBackend, Node: d.files.identity.owner(),
		Member: d.files.known != nil, By: datadir.Holder{PID: os.Getpid(), Version: engine.Version, Command: "serve"}, Log: d.log}
}

// dropBackend removes the backend that a node without one has had before. Files that are not provably its own stay.
func (d *Dataset) dropBackend(user durable.BackendUser) error {
	if _, err := os.Stat(d.files.path(datadir.Backend)); err == nil {
		folder, err := user.Clear()
		if folder.Release(); err != nil {
			d.log.Warn("the folder of the storage backend is not needed, and is left as it is", "reason", err)
		}
	}
	return datadir.ForgetBackend(d.files.dir)
}

// markBackend marks the folder as this node's, which older versions have not done.
func (d *Dataset) markBackend() {
	user, folder := d.backendUser(), d.backend.folder
	if mark, _ := datadir.ReadRebuildable(folder.Path); mark == nil {
		if err := folder.Mark(datadir.Rebuildable{Backend: user.Backend, Node: user.Node}); err != nil {
			d.log.Warn("the folder of the storage backend cannot be marked as this node's", "err", err)
		}
	}
}

func (d *Dataset) openBackend(e *engine.Engine) error {
	name := d.o.Config.StorageBackend
	options := tiering.Options{Name: name, Dir: d.files.path(datadir.Backend), Log: d.log, OnDamage: d.distrustBackend}
	user := d.backendUser()
	if name == backend.Memory {
		return d.dropBackend(user)
	}
	if _, err := backend.Find(name); err != nil {
		return fmt.Errorf("storage_backend: %w", err)
	}
	var store *tiering.Store
	var folder *datadir.BackendFolder
	had, err := datadir.BackendOf(d.files.dir)
	if had == name && user.Member {
		if folder, err = user.Lock(); err != nil {
			return err
		}
		store, err = tiering.Open(e, options)
	}
	if err != nil {
		d.log.Warn("the storage backend is made anew", "reason", err)
	}
	resumes := store != nil
	if !resumes {
		folder.Release()
		if folder, err = user.Clear(); err != nil {
			return err
		}
		if store, err = tiering.Open(e, options); err != nil {
			folder.Release()
			return err
		}
	}
	d.backend = &nodeBackend{Store: store, folder: folder, load: sync.OnceValue(func() error { return d.loadBackend(resumes) })}
	e.Shards.Recovered()
	d.running.Go(func() { d.watchBackend(e) })
	return nil
}

func (d *Dataset) loadBackend(resumes bool) (err error) {
	if err = d.ctx.Err(); err != nil {
		return err
	}
	if resumes {
		if err = d.loadCheckpoint(); err != nil && d.ctx.Err() == nil {
			d.distrustBackend()
			err = fmt.Errorf("%w; the next start makes it anew", err)
		}
	} else if err = d.backend.Checkpoint(anchor{d}); err == nil {
		err = datadir.SetBackend(d.files.dir, d.o.Config.StorageBackend)
	}
	if err == nil {
		d.backend.SetAnchor(anchor{d})
		d.backend.Start()
	}
	return err
}

// loadCheckpoint leaves out the groups that have no bookmark in it, or no replica here any more.
func (d *Dataset) loadCheckpoint() error {
	began, t, kept, wanted := time.Now(), d.topology.Load(), map[int]keptGroup{}, map[int]bool{}
	last, err := d.backend.Last()
	if err == nil {
		err = json.Unmarshal(last.Groups, &kept)
	}
	if err != nil {
		return err
	}
	d.markBackend()
	for _, s := range d.states {
		if k, has := kept[s.group]; !has || k.Version != snapshotVersion || !t.Groups[s.group].Hosts(d.files.identity.id()) {
			delete(kept, s.group)
			continue
		}
		for _, sh := range s.shards {
			wanted[sh.Index] = true
		}
	}
	if err := d.backend.LoadShards(last, wanted, func(int) error { return d.ctx.Err() }); err != nil {
		return err
	}
	for _, s := range d.states {
		if k, has := kept[s.group]; has {
			s.adoptFence(k.Fence)
			s.mu.Lock()
			s.exclusive(func(*shard.Call) { s.siteOfLog, s.receipts, s.kept = k.Site, k.Receipts, k.Bookmark })
			s.mu.Unlock()
		}
	}
	d.log.Info("checkpoint loaded", "backend", d.o.Config.StorageBackend, "groups", len(kept), "keys", last.Keys, "seconds", time.Since(began).Seconds())
	return nil
}

// distrustBackend has the next start make it anew.
func (d *Dataset) distrustBackend() {
	if err := datadir.ForgetBackend(d.files.dir); err != nil {
		d.log.Error("the storage backend is damaged, and the next start would use it", "err", err)
	} else {
		d.log.Warn("the storage backend is damaged: the next start rebuilds it", "removed", d.files.path(datadir.BackendName))
	}
}

// awaitBackend returns when the shards have what the last checkpoint had for them.
func (d *Dataset) awaitBackend() error {
	if d.backend == nil {
		return nil
	}
	return d.backend.load()
}

// Resume implements group.Lasting. Why the backend has failed is told by the Load that follows.
func (s *state) Resume() (kept []byte) {
	if s.awaitBackend() == nil {
		s.exclusive(func(*shard.Call) {
			if s.bookmark.Load() == nil {
				kept = s.kept
			}
		})
	}
	return kept
}

// Mark implements group.Lasting.
func (s *state) Mark(b group.Bookmark) {
	if s.backend != nil && s.bookmark.Swap(new(b)) == nil {
		s.backend.Hurry() // what was loaded may have gone to the backend without a bookmark
	}
}

// unmark says that no bookmark fits the shards. It needs the turns.
func (s *state) unmark() {
	s.bookmark.Store(nil)
	s.kept = nil
}

// An anchor is a Dataset as its checkpoints see it.
type anchor struct{ *Dataset }

func (anchor) Prepare() error { return nil }

func (a anchor) Cut(*shard.Call) tiering.Place {
	groups := map[int]keptGroup{}
	for _, s := range a.states {
		if b := s.bookmark.Load(); b != nil {
			groups[s.group] = keptGroup{s.head(), b.Encode()}
		} else if s.kept != nil {
			groups[s.group] = keptGroup{s.head(), s.kept}
		}
	}
	text, _ := json.Marshal(groups) // numbers and bytes cannot fail
	return tiering.Place{Groups: text}
}

func (a anchor) Secure() error { return a.files.sync() }

func (anchor) Flushed(tiering.Place) {}

// settleBackend takes a checkpoint and flushes it, so that a start has little to repeat and no snapshot to load.
func (d *Dataset) settleBackend() {
	if d.backend != nil && d.backend.load() == nil {
		_ = d.backend.Checkpoint(anchor{d}) // see watchBackend
	}
}

const backendPoll = 100 * time.Millisecond

// watchBackend refuses the writes of clients while the backend cannot be written. Those of leaders wait for room.
func (d *Dataset) watchBackend(e *engine.Engine) {
	for refused := resp.Error(""); node.Pause(d.ctx, backendPoll, nil) && d.failure.Load() == nil; {
		why := resp.Error("")
		if err := d.backend.Failed(); err != nil {
			why = engine.BackendFails(err)
		}
		if why != refused {
			refused = why
			e.RefuseWrites(why)
		}
	}
}
