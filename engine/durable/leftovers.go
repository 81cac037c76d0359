package durable

import (
	"log/slog"

	"hyperkv/engine/internal/storage"
	"hyperkv/persist/datadir"
)

// A BackendUser is a server or a node as the user of a backend's folder. Its methods lock the folder, and decide which
// files there may be removed. The rules are in engine/internal/storage, which single servers and nodes share.
type BackendUser struct {
	Dir     string // has the folder datadir.Backend and the file datadir.BackendName
	Backend string // storage_backend
	Node    string // see datadir.Rebuildable
	Member  bool   // the node has belonged to a cluster before this start
	By      datadir.Holder
	Log     *slog.Logger
}

// Leftovers are the contents of a backend's folder on which no start builds: the Files that belong to the named Backend,
// the Foreign files, and the last Checkpoint in Files, if they are unmarked and have one.
type Leftovers storage.Leftovers

// FindLeftovers reads the folder under a shared lock, and changes nothing.
func (u BackendUser) FindLeftovers() (Leftovers, error) {
	l, err := storage.BackendUser(u).FindLeftovers()
	return Leftovers(l), err
}

// Refusal is why the user may not begin a backend in a folder with these leftovers, nil if it may.
func (u BackendUser) Refusal(l Leftovers) error {
	return storage.BackendUser(u).Refusal(storage.Leftovers(l))
}

// RequireOwn returns an error if a mark is that of another server.
func (u BackendUser) RequireOwn(mark *datadir.Rebuildable) error {
	return storage.BackendUser(u).RequireOwn(mark)
}

// RequirePresent returns an error if opening the user's backend would create an empty database below a mount point, or
// among somebody else's files.
func (u BackendUser) RequirePresent() error { return storage.BackendUser(u).RequirePresent() }

// Lock locks the folder for a user whose backend is in it already.
func (u BackendUser) Lock() (*datadir.BackendFolder, error) { return storage.BackendUser(u).Lock() }

// Clear locks the folder, removes the leftovers that may be removed, and marks the folder for the user's new backend.
// For backend.Memory it leaves no mark.
func (u BackendUser) Clear() (*datadir.BackendFolder, error) { return storage.BackendUser(u).Clear() }

// NewerThanSnapshots reports whether the leftovers have a single server's checkpoint, and no snapshot of the data
// directory was taken after it.
func (l Leftovers) NewerThanSnapshots(dir string) bool {
	return storage.Leftovers(l).NewerThanSnapshots(dir)
}
