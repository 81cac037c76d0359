package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/tiering"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/resp"
)

// A Backend is an open storage backend with its locked folder. Its life is:
//
//  1. Open locks the folder. The backend resumes if datadir.BackendName names it, and is created empty otherwise.
//  2. Load gives the engine the keys of the last checkpoint, if the backend resumes.
//  3. Start has checkpoints taken. Until step 4 they only make room, and a start after a crash ignores them.
//  4. Anchor makes checkpoints what a start builds on. A new backend takes and flushes its first, and is named only then.
//  5. Stop ends the checkpoints in the background. A last Checkpoint spares the next start the replay of the log.
//  6. Close closes the backend and unlocks the folder.
//
// A single server replays its snapshot and AOF between steps 3 and 4. If its backend resumes, the server may anchor the
// checkpoints at the position of that replay meanwhile, with AnchorReplay.
// A node takes step 4 before step 3: each of its checkpoints says how far each group has come.
//
// A nil Backend is that of an engine with all values in memory: its methods do nothing, and return zero values.
// The steps are taken one at a time. Failed, Refusal, Hurry and the checkpoints are safe for concurrent use.
type Backend struct {
	engine  *engine.Engine
	user    BackendUser
	anchor  tiering.Anchor
	store   *tiering.Store
	resumed bool

	// folder is locked while the backend may be changed, and readLock held while it is only read.
	folder   *datadir.BackendFolder
	readLock *datadir.Lock

	unanchored int  // how many calls of Unanchor are in force
	abandoned  bool // a checkpoint waits for a script, so the backend is neither closed nor unlocked
	closed     bool // the store is
}

// Name is the backend's value of storage_backend.
func (b *Backend) Name() string {
	if b == nil {
		return ""
	}
	return b.user.Backend
}

// Resumed reports whether the backend had the dataset when it was opened.
func (b *Backend) Resumed() bool { return b != nil && b.resumed }

// HasLedger reports whether the last checkpoint of a Resumed backend is that of a site. Load reports what cannot be read.
func (b *Backend) HasLedger() bool {
	state, err := b.store.Last()
	return err == nil && state.HasLedger()
}

// Size is the sum of what Load is going to report as progress.
func (b *Backend) Size() int64 {
	if !b.Resumed() {
		return 0
	}
	return b.store.Size()
}

// LoadOptions say what Load loads.
type LoadOptions struct {
	// Shards, if set, chooses the shards to load from a node's checkpoint; libraries of functions are left out then.
	// Its error says that the checkpoint is not a node's.
	Shards func(*tiering.State) (map[int]bool, error)
	// Progress, if set, is told of the bytes that are loaded, by several goroutines.
	Progress func(bytes int)
}

// Load gives the engine the keys of the last checkpoint, which it returns; nil for a new backend. The end of ctx stops
// it. After any other error a rebuildable backend is rebuilt by the next start.
func (b *Backend) Load(ctx context.Context, o LoadOptions) (*tiering.State, error) {
	if !b.Resumed() {
		return nil, nil
	}
	last, err := b.load(o.Shards, func(bytes int) error {
		if o.Progress != nil {
			o.Progress(bytes)
		}
		return ctx.Err()
	})
	if err != nil && b.user.rebuildable() && ctx.Err() == nil {
		b.discardAtNextStart()
		err = fmt.Errorf("%w; the next start makes it anew", err)
	}
	return last, err
}

func (b *Backend) load(choose func(*tiering.State) (map[int]bool, error), progress func(bytes int) error) (*tiering.State, error) {
	if choose == nil {
		return b.store.Load(progress)
	}
	last, err := b.store.Last()
	if err != nil {
		return nil, err
	}
	shards, err := choose(last)
	if err != nil {
		return nil, err
	}
	b.markAsNodes() // only now is there proof
	if err := b.store.LoadShards(last, shards, progress); err != nil {
		return nil, err
	}
	return last, nil
}

// markAsNodes gives the folder of a node the mark that older versions have not written.
func (b *Backend) markAsNodes() {
	u := b.user
	if mark, _ := datadir.ReadRebuildable(b.folder.Path); mark == nil && u.rebuildable() {
		if err := b.folder.Mark(datadir.Rebuildable{Backend: u.Backend, Node: u.Node}); err != nil {
			u.Log.Warn("the folder of the storage backend cannot be marked as this node's", "err", err)
		}
	}
}

// discardAtNextStart has the next start rebuild the damaged backend of a node. Any goroutine may call it.
func (b *Backend) discardAtNextStart() {
	u := b.user
	if err := datadir.ForgetBackend(u.Dir); err != nil {
		u.Log.Error("the storage backend is damaged, and the next start would use it", "err", err)
	} else {
		u.Log.Warn("the storage backend is damaged: the next start rebuilds it", "removed", filepath.Join(u.Dir, datadir.BackendName))
	}
}

// Start has checkpoints taken in the background.
func (b *Backend) Start() {
	if b != nil {
		b.store.Start()
	}
}

// Anchor makes the checkpoints what a start builds on. The engine has everything that the anchor's position stands for.
func (b *Backend) Anchor() error {
	if b == nil {
		return nil
	}
	u := b.user
	b.engine.Shards.Recovered()
	if !b.resumed {
		err := b.Checkpoint()
		if err == nil {
			err = datadir.SetBackend(u.Dir, u.Backend)
		}
		if err == nil && !u.rebuildable() { // before the backend has anything that the snapshots and the log lack
			err = b.folder.Unmark()
		}
		if err != nil {
			return err
		}
	}
	b.store.SetAnchor(b.anchor)
	return nil
}

// AnchorReplay anchors the checkpoints of a backend that has Resumed, until Anchor is called.
func (b *Backend) AnchorReplay(anchor tiering.Anchor) { b.store.SetReplayAnchor(anchor) }

// Unanchor undoes Anchor until again is called, for a user who replaces the log. Calls may nest, on one goroutine.
func (b *Backend) Unanchor() (again func()) {
	if b == nil {
		return func() {}
	}
	if b.unanchored++; b.unanchored == 1 {
		b.store.SetAnchor(nil)
	}
	return func() {
		if b.unanchored--; b.unanchored == 0 {
			b.store.SetAnchor(b.anchor)
		}
	}
}

// Checkpoint takes an anchored checkpoint, and returns when it is flushed.
func (b *Backend) Checkpoint() error {
	if b == nil {
		return nil
	}
	return b.store.Checkpoint(b.anchor)
}

// CheckpointWith is Checkpoint with another anchor.
func (b *Backend) CheckpointWith(anchor tiering.Anchor) error {
	if b == nil {
		return nil
	}
	return b.store.Checkpoint(anchor)
}

// Hurry asks for a checkpoint, and does not wait.
func (b *Backend) Hurry() {
	if b != nil {
		b.store.Hurry()
	}
}

// HurryFlush is Hurry for a checkpoint that lets the log go.
func (b *Backend) HurryFlush() {
	if b != nil {
		b.store.HurryFlush()
	}
}

// Failed is why the last checkpoint could not be written, nil as a rule. Checkpoints are retried until one succeeds.
func (b *Backend) Failed() error {
	if b == nil {
		return nil
	}
	return b.store.Failed()
}

// essentialFiles has, for each built-in backend, a file that it always has and cannot be opened without.
var essentialFiles = map[string]string{"lmdb": "data.mdb", "rocksdb": "CURRENT", backend.External: "external.json"}

// VerifyFiles is that of backend.FileVerifier. Safe for concurrent use.
func (b *Backend) VerifyFiles() error {
	if b == nil {
		return nil
	}
	return b.store.VerifyFiles()
}

// Deleted reports whether the open backend has lost its folder, or a file that it needs.
func (b *Backend) Deleted() bool {
	if b == nil {
		return false
	}
	if err := b.VerifyFiles(); err != nil {
		return errors.Is(err, backend.ErrFilesLost)
	}
	_, err := os.Stat(filepath.Join(b.user.folder(), essentialFiles[b.user.Backend]))
	return errors.Is(err, fs.ErrNotExist)
}

// Disown takes the dataset from a backend that was Deleted, once a durable snapshot has replaced it. The next start
// removes the files that are left, or that the backend has created since.
func (b *Backend) Disown() error {
	if b.Deleted() {
		if err := b.folder.Mark(datadir.Rebuildable{Backend: b.user.Backend}); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return datadir.ForgetBackend(b.user.Dir)
}

// Refusal is the reply to clients' writes while the backend has Failed, and empty otherwise. A backend without room refuses growth itself.
func (b *Backend) Refusal() resp.Error {
	if err := b.Failed(); err != nil && !errors.Is(err, backend.ErrFull) {
		return engine.BackendFails(err)
	}
	return ""
}

// Stop ends the checkpoints in the background, and wakes whoever waits for one.
func (b *Backend) Stop() {
	if b != nil {
		b.store.Stop()
	}
}

// Interrupt gives up the checkpoints of a backend in another process, which may be slow without ever timing out. The
// caller is stopping, and has a log with everything.
func (b *Backend) Interrupt() {
	if b != nil {
		b.store.Interrupt()
	}
}

// busyPoll is how often StopAndCheckpoint looks for a script that does not end.
const busyPoll = 100 * time.Millisecond

var errAbandoned = errors.New("a script has kept the last checkpoint from being taken")

// StopAndCheckpoint is Stop and the last Checkpoint. Beside a script that does not end there can be no checkpoint: then
// it returns an error, and leaves the backend as a kill would.
func (b *Backend) StopAndCheckpoint() error {
	if b == nil {
		return nil
	}
	over := make(chan error, 1)
	go func() {
		b.Stop()
		over <- b.Checkpoint()
	}()
	for {
		select {
		case err := <-over:
			return err
		case <-time.After(busyPoll):
			if b.engine.Busy() {
				b.abandoned = true
				return errAbandoned
			}
		}
	}
}

// Close closes the backend and unlocks its folder. Nobody reads values any more. A second call does nothing.
func (b *Backend) Close() error {
	if b == nil || b.abandoned {
		return nil
	}
	defer b.unlock()
	return b.closeStore()
}

func (b *Backend) closeStore() error {
	if b.closed {
		return nil
	}
	b.closed = true
	b.store.Stop()
	return b.store.Close()
}

// Drop is Close for a backend from OpenToDrop, and removes its files. A durable snapshot has replaced them.
func (b *Backend) Drop() error {
	if b == nil {
		return nil
	}
	defer b.unlock()
	if err := b.closeStore(); err != nil {
		return err
	}
	u := b.user
	removed, err := b.folder.Drop(u.Dir, u.Backend)
	logRemoval(u.Log, b.folder, u.Backend, removed)
	return err
}
