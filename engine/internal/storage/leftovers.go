package storage

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hyperkv/engine/tiering"
	"hyperkv/internal/shell"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	snapshots "hyperkv/persist/snapshot"
)

// A BackendUser is a server that needs an empty folder for its backend. The files that it finds there are removed only
// with one of these proofs that they are HyperKV's, and that nothing is lost:
//
//   - the folder has the user's datadir.Rebuildable mark;
//   - the files open as a backend of HyperKV that has never completed a checkpoint;
//   - the user is a node, whose Raft log and snapshots hold everything, and the files are those of a node.
//
// Older versions wrote no marks, hence the last two. Anything else refuses the start, and stays as it is.
type BackendUser struct {
	Dir     string // has the folder datadir.Backend and the file datadir.BackendName
	Backend string // storage_backend
	Node    string // see datadir.Rebuildable
	Member  bool   // the node has belonged to a cluster before this start
	By      datadir.Holder
	Log     *slog.Logger
}

func (u BackendUser) folder() string { return filepath.Join(u.Dir, datadir.Backend) }

// Leftovers are the contents of a backend's folder on which no start builds.
type Leftovers struct {
	// Backend is the one that Files belong to.
	Backend        string
	Files, Foreign []string
	// Checkpoint is the last one in Files, if they are unmarked and have one.
	Checkpoint *tiering.State

	mark       *datadir.Rebuildable
	unfinished bool  // Files are HyperKV's, and have no checkpoint
	unreadable error // why Files cannot be opened
}

// FindLeftovers reads the folder under a shared lock, and changes nothing.
func (u BackendUser) FindLeftovers() (Leftovers, error) {
	if err := datadir.RequireReachable(u.folder()); err != nil {
		return Leftovers{}, err
	}
	l, err := datadir.LockBackendToRead(u.folder())
	if err != nil {
		return Leftovers{}, err
	}
	defer l.Release()
	return u.readLeftovers()
}

func (u BackendUser) readLeftovers() (l Leftovers, err error) {
	folder := u.folder()
	if l.mark, err = datadir.ReadRebuildable(folder); err != nil {
		return l, err
	}
	if l.mark != nil {
		l.Backend = l.mark.Backend
	} else if l.Backend = datadir.GuessBackend(folder); l.Backend == "" {
		l.Backend, _ = datadir.BackendOf(u.Dir) // a node may have had a backend that is not built in
	}
	if l.Backend == "" && u.Backend != backend.Memory {
		l.Backend = u.Backend
	}
	if l.Files, l.Foreign, err = datadir.BackendFiles(folder, l.Backend); err != nil || l.mark != nil || len(l.Files) == 0 {
		return l, err
	}
	var ours bool
	if l.Checkpoint, ours, l.unreadable = tiering.Inspect(l.Backend, folder); l.unreadable == nil && l.Checkpoint == nil {
		// LMDB opens only a file with HyperKV's tables. RocksDB opens the database of any program.
		l.unfinished = ours || l.Backend == "lmdb" || l.Backend == "rocksdb" && isOwnOrEmptyRocksDB(folder, l.Files)
	}
	return l, nil
}

// unmarkedRocksDBOptions are lines of the OPTIONS file of every RocksDB that a version without marks has created.
var unmarkedRocksDBOptions = []string{"min_blob_size=256", "blob_file_size=67108864", "max_manifest_file_size=16777216",
	"max_log_file_size=1048576", "keep_log_file_num=3"}

// isOwnOrEmptyRocksDB is for a database that shows no record of HyperKV. A kill during the first flush leaves such a one, with tables.
func isOwnOrEmptyRocksDB(folder string, files []string) bool {
	empty := true
	for _, name := range files {
		path := filepath.Join(folder, name)
		if strings.HasPrefix(name, "OPTIONS-") {
			text, _ := os.ReadFile(path) // a file that cannot be read proves nothing
			lines := strings.Fields(string(text))
			if !slices.ContainsFunc(unmarkedRocksDBOptions, func(option string) bool { return !slices.Contains(lines, option) }) {
				return true
			}
		} else if info, err := os.Stat(path); slices.Contains([]string{".sst", ".blob", ".log"}, filepath.Ext(name)) && (err != nil || info.Size() > 0) {
			empty = false
		}
	}
	return empty
}

// Refusal is why the user may not begin a backend in a folder with these leftovers, nil if it may.
func (u BackendUser) Refusal(l Leftovers) error {
	const remedy = "move the files away, or point the link or mount at an empty folder"
	folder := u.folder()
	switch {
	case l.mark != nil:
		return u.RequireOwn(l.mark)
	case l.unfinished, l.Checkpoint != nil && l.Checkpoint.Groups != nil && u.Node != "", l.unreadable != nil && u.hadBackendHere():
		return nil
	case l.Checkpoint != nil && l.Checkpoint.Groups != nil:
		return fmt.Errorf("%s is the backend of a cluster's node: %s", folder, remedy)
	case l.Checkpoint != nil && u.Node != "":
		return fmt.Errorf("%s has the dataset of a single server (%d keys): %s", folder, l.Checkpoint.Keys, remedy)
	case l.Checkpoint != nil:
		return fmt.Errorf("%s has a dataset in %s (%d keys), and %s is missing. If it is this server's dataset, put that file back, or run "+
			"\"hyperkv check --repair %s\". If not, %s", folder, l.Backend, l.Checkpoint.Keys, filepath.Join(u.Dir, datadir.BackendName), shell.QuoteAbs(u.Dir), remedy)
	case l.unreadable != nil && len(l.Foreign) == 0:
		return fmt.Errorf("%s has files of %s that %s does not name, and that cannot be read (%w): if no other server uses them, %s", folder, l.Backend, datadir.BackendName, l.unreadable, remedy)
	case len(l.Files)+len(l.Foreign) > 0:
		return u.foreignFiles(slices.Concat(l.Foreign, l.Files))
	}
	return nil
}

// hadBackendHere reports whether unmarked files that cannot be read are the damaged backend of this node.
func (u BackendUser) hadBackendHere() bool {
	named, _ := datadir.BackendOf(u.Dir)
	return u.Member && (named != "" || !datadir.OnOwnVolume(u.folder()))
}

// RequireOwn returns an error if a mark is that of another server.
func (u BackendUser) RequireOwn(mark *datadir.Rebuildable) error {
	if mark == nil || mark.Node == u.Node {
		return nil
	}
	owner := "a single server"
	if mark.Node != "" {
		owner = "the node " + mark.Node
	}
	return fmt.Errorf("%s is the backend of %s: give each server its own folder, or empty this one if that server is gone", u.folder(), owner)
}

// namesShown is how many foreign files a message names.
const namesShown = 3

func (u BackendUser) foreignFiles(names []string) error {
	shown := strings.Join(names[:min(len(names), namesShown)], ", ")
	if len(names) > namesShown {
		shown += fmt.Sprintf(" and %d more", len(names)-namesShown)
	}
	return fmt.Errorf("%s has files that are not HyperKV's (%s), and a backend needs a folder of its own: point the link or mount at an empty folder, "+
		"or move the files away", u.folder(), shown)
}

// RequirePresent returns an error if opening the user's backend would create an empty database below a mount point, or
// among somebody else's files.
func (u BackendUser) RequirePresent() error {
	if foreign, lost := datadir.LacksBackend(u.folder(), u.Backend); lost && u.Node == "" {
		return fmt.Errorf("%s names %s, and %s has none of its files: mount its disk, or restore a backup if its files are lost",
			filepath.Join(u.Dir, datadir.BackendName), u.Backend, u.folder())
	} else if lost && len(foreign) > 0 {
		return u.foreignFiles(foreign)
	}
	return nil
}

// Lock locks the folder for a user whose backend is in it already.
func (u BackendUser) Lock() (*datadir.BackendFolder, error) {
	if err := u.RequirePresent(); err != nil {
		return nil, err
	}
	f, err := datadir.LockBackend(u.folder(), u.By)
	if err != nil {
		return nil, err
	}
	mark, err := datadir.ReadRebuildable(f.Path)
	if err == nil {
		err = u.RequireOwn(mark)
	}
	if err != nil {
		f.Release()
		return nil, err
	}
	return f, nil
}

// Clear locks the folder, removes the leftovers that may be removed, and marks the folder for the user's new backend.
// For backend.Memory it leaves no mark.
func (u BackendUser) Clear() (*datadir.BackendFolder, error) {
	// The first look keeps the lock file out of a folder that is somebody else's.
	l, err := u.FindLeftovers()
	if err == nil {
		err = u.Refusal(l)
	}
	if err != nil {
		return nil, err
	}
	f, err := datadir.LockBackend(u.folder(), u.By)
	if err != nil {
		return nil, err
	}
	if err := u.clearLocked(f); err != nil {
		f.Release()
		return nil, err
	}
	return f, nil
}

func (u BackendUser) clearLocked(f *datadir.BackendFolder) error {
	l, err := u.readLeftovers()
	if err == nil {
		err = u.Refusal(l)
	}
	if err == nil {
		err = f.RequireClosed()
	}
	if err == nil && l.mark == nil && len(l.Files) > 0 { // half-removed files would prove nothing to the next start
		err = f.Mark(datadir.Rebuildable{Backend: l.Backend, Node: u.Node})
	}
	if err == nil {
		err = datadir.ForgetBackend(u.Dir)
	}
	if err != nil {
		return err
	}
	if l.Backend == backend.External && u.Backend == backend.External {
		// The files are the proof that the records in the other process are this server's. The backend deletes the records.
		return f.Mark(datadir.Rebuildable{Backend: u.Backend, Node: u.Node})
	}
	removed, err := f.RemoveFiles(l.Backend)
	logRemoval(u.Log, f, l.Backend, removed)
	if err != nil {
		return err
	}
	if u.Backend == backend.Memory {
		return f.Unmark()
	}
	if taken, _, err := datadir.BackendFiles(f.Path, u.Backend); err != nil {
		return err
	} else if len(taken) > 0 { // the new backend would take them for its own
		return u.foreignFiles(taken)
	}
	return f.Mark(datadir.Rebuildable{Backend: u.Backend, Node: u.Node})
}

func logRemoval(log *slog.Logger, f *datadir.BackendFolder, name string, removed []string) {
	if len(removed) > 0 {
		log.Info("removed the files of a backend whose data is in the snapshots and the log", "backend", name, "folder", f.Path, "files", len(removed))
	}
}

// NewerThanSnapshots reports whether the leftovers have a single server's checkpoint, and no snapshot of the data
// directory was taken after it.
func (l Leftovers) NewerThanSnapshots(dir string) bool {
	all, _, _ := snapshots.List(disk.Reading{}, filepath.Join(dir, datadir.Snapshots)) // a start says what is wrong
	return l.Checkpoint != nil && l.Checkpoint.Groups == nil && (len(all) == 0 || all[0].Created < l.Checkpoint.Created)
}
