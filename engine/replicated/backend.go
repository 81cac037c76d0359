package replicated

import (
	"encoding/json"
	"os"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/engine/internal/storage"
	"hyperkv/engine/tiering"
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

// openBackend opens the storage_backend, if the settings ask for one. Its keys are loaded when a replica first needs them.
func (d *Dataset) openBackend(e *engine.Engine) (err error) {
	user := storage.BackendUser{Dir: d.files.dir, Backend: d.o.Config.StorageBackend, Node: d.files.identity.owner(),
		Member: d.files.known != nil, By: datadir.Holder{PID: os.Getpid(), Version: engine.Version, Command: "serve"}, Log: d.log}
	if d.backend, err = storage.Open(e, user, anchor{d}); d.backend != nil {
		d.running.Go(func() { d.watchBackend(e) })
	}
	return err
}

// awaitBackend returns when the shards have what the last checkpoint had for them, and checkpoints are being taken.
func (d *Dataset) awaitBackend() error {
	if d.backend == nil {
		return nil
	}
	d.backendStarted.Do(func() { d.backendErr = d.startBackend() })
	return d.backendErr
}

func (d *Dataset) startBackend() error {
	if err := d.ctx.Err(); err != nil {
		return err
	}
	if err := d.loadCheckpoint(); err != nil {
		return err
	}
	if err := d.backend.Anchor(); err != nil {
		return err
	}
	d.backend.Start()
	return nil
}

// loadCheckpoint loads the last checkpoint, if there is one, and gives each group its bookmark.
func (d *Dataset) loadCheckpoint() error {
	began, kept := time.Now(), map[int]keptGroup{}
	last, err := d.backend.Load(d.ctx, storage.LoadOptions{Shards: func(last *tiering.State) (map[int]bool, error) {
		if err := json.Unmarshal(last.Groups, &kept); err != nil {
			return nil, err
		}
		return d.chooseShards(kept), nil
	}})
	if last == nil {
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
	d.log.Info("checkpoint loaded", "backend", d.backend.Name(), "groups", len(kept), "keys", last.Keys, "seconds", time.Since(began).Seconds())
	return nil
}

// chooseShards returns the shards of the groups that can resume from a checkpoint, and removes the others from kept:
// those with a bookmark of another version, or without a replica here.
func (d *Dataset) chooseShards(kept map[int]keptGroup) map[int]bool {
	t, wanted := d.topology.Load(), map[int]bool{}
	for _, s := range d.states {
		if k, has := kept[s.group]; !has || k.Version != snapshotVersion || !t.Hosts(d.files.identity.id(), s.group) {
			delete(kept, s.group)
			continue
		}
		for _, sh := range s.shards {
			wanted[sh.Index] = true
		}
	}
	return wanted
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

// checkpoint takes one and flushes it, so that a start has little to repeat and no snapshot to load.
func (d *Dataset) checkpoint() {
	if d.awaitBackend() == nil {
		_ = d.backend.Checkpoint() // see watchBackend
	}
}

const backendPoll = 100 * time.Millisecond

// watchBackend refuses the writes of clients while the backend cannot be written. Those of leaders wait for room.
func (d *Dataset) watchBackend(e *engine.Engine) {
	for refused := resp.Error(""); node.Tick(d.ctx, backendPoll, nil) && d.failure.Load() == nil; {
		if why := d.backend.Refusal(); why != refused {
			refused = why
			e.RefuseWrites(why)
		}
	}
}
