package storage

import (
	"fmt"
	"os"
	"strings"

	"hyperkv/engine"
	"hyperkv/engine/tiering"
	"hyperkv/internal/shell"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
)

// rebuildable reports whether the user has all data elsewhere too, so that its backend may be thrown away.
func (u BackendUser) rebuildable() bool { return u.Node != "" }

// Open gives an engine without keys the backend that the user asks for: the one that has the dataset already, or else
// an empty one. It returns nil for backend.Memory. anchor ties the checkpoints to the user's log.
func Open(e *engine.Engine, u BackendUser, anchor tiering.Anchor) (*Backend, error) {
	named, unreadable := datadir.BackendOf(u.Dir)
	switch {
	case u.rebuildable():
	case unreadable != nil:
		return nil, unreadable
	case named != "" && named != u.Backend:
		return nil, fmt.Errorf("storage_backend is %s, and the data in %s is in %s: set that, or move it with \"hyperkv convert %s --to %[1]s\"",
			u.Backend, u.Dir, named, shell.QuoteAbs(u.Dir))
	}
	if u.Backend == backend.Memory {
		return nil, u.removeUnneeded()
	}
	if _, err := backend.Find(u.Backend); err != nil {
		return nil, fmt.Errorf("storage_backend: %w", err)
	}

	if u.Backend == backend.External {
		if err := u.requireSingleServer(e); err != nil {
			return nil, err
		}
	}

	b := &Backend{engine: e, user: u, anchor: anchor}
	unusable := unreadable
	if named == u.Backend && (u.Member || !u.rebuildable()) {
		var err error
		if b.folder, err = u.Lock(); err != nil {
			return nil, err
		}
		if unusable = b.resume(); unusable == nil {
			return b, nil
		}
		if b.unlock(); !u.rebuildable() {
			return nil, unusable
		}
	}
	if unusable != nil {
		u.Log.Warn("the storage backend is made anew", "reason", unusable)
	}
	if err := b.create(); err != nil {
		b.unlock()
		return nil, err
	}
	return b, nil
}

// requireSingleServer keeps the external backend from a server that has to apply the writes of others. Those writes
// cannot be refused while the backend process is unavailable, and cannot be applied without the values that they change.
func (u BackendUser) requireSingleServer(e *engine.Engine) error {
	var role string
	switch primary := e.Params.String("replicaof"); {
	case u.Node != "":
		role = "a cluster node (enable_clustering)"
	case e.Shards.KeepsLedger():
		role = "a site (site_id)"
	case primary != "" && !strings.EqualFold(primary, "no one"):
		role = "a replica (replicaof)"
	default:
		return nil
	}
	return fmt.Errorf("storage_backend external is not for %s, which must apply the writes of other servers even while the "+
		"backend process is down: use rocksdb or lmdb", role)
}

// resume opens the backend that has the dataset. Its folder is locked.
func (b *Backend) resume() error {
	u := b.user
	if !u.rebuildable() {
		if err := b.folder.Unmark(); err != nil { // a crash may have come between the two last steps of Anchor
			return err
		}
	} else if _, empty := datadir.LacksBackend(u.folder(), u.Backend); empty { // which Lock has refused for a single server
		return fmt.Errorf("%s has none of its files", u.folder())
	}
	err := b.openStore(tiering.Options{})
	b.resumed = err == nil
	return err
}

// create locks and clears the folder, and opens an empty backend there.
func (b *Backend) create() (err error) {
	if b.folder, err = b.user.Clear(); err != nil {
		return err
	}
	return b.openStore(tiering.Options{Discard: true})
}

func (b *Backend) openStore(options tiering.Options) (err error) {
	u := b.user
	options.Name, options.Dir, options.Log = u.Backend, u.folder(), u.Log
	if u.rebuildable() {
		options.OnDamage = b.discardAtNextStart
	}
	if b.store, err = tiering.Open(b.engine, options); err == nil && u.rebuildable() {
		b.engine.Shards.Recovered() // a node replays no AOF
	}
	return err
}

// removeUnneeded removes the backend that a node without one has had before. Files that are not provably its own stay.
func (u BackendUser) removeUnneeded() error {
	if !u.rebuildable() {
		return nil
	}
	if _, err := os.Stat(u.folder()); err == nil {
		folder, err := u.Clear()
		if folder.Release(); err != nil {
			u.Log.Warn("the folder of the storage backend is not needed, and is left as it is", "reason", err)
		}
	}
	return datadir.ForgetBackend(u.Dir)
}

// OpenToRead gives an engine without keys the backend that has the dataset of a single server, whatever u.Backend says.
// It returns nil if none has. It changes nothing, and keeps only writers from the folder. Load and Close follow.
func OpenToRead(e *engine.Engine, u BackendUser) (*Backend, error) {
	return openReadOnly(e, u, func(b *Backend) (err error) {
		b.readLock, err = datadir.LockBackendToRead(b.user.folder())
		return err
	})
}

// OpenToDrop is OpenToRead with the exclusive lock that Drop needs.
func OpenToDrop(e *engine.Engine, u BackendUser) (*Backend, error) {
	return openReadOnly(e, u, func(b *Backend) (err error) {
		b.folder, err = b.user.Lock()
		return err
	})
}

func openReadOnly(e *engine.Engine, u BackendUser, lock func(*Backend) error) (_ *Backend, err error) {
	if u.Backend, err = datadir.BackendOf(u.Dir); u.Backend == "" {
		return nil, err
	}
	b := &Backend{engine: e, user: u, resumed: true}
	if err := lock(b); err != nil {
		return nil, err
	}
	if err := b.openStore(tiering.Options{ReadOnly: true}); err != nil {
		b.unlock()
		return nil, err
	}
	return b, nil
}

// unlock lets other processes use the folder. The store is not open.
func (b *Backend) unlock() {
	if b.readLock != nil {
		b.readLock.Release()
	}
	b.folder.Release()
	b.folder, b.readLock = nil, nil
}
