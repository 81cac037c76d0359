package replicated

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"hyperkv/engine/internal/storage"
	"hyperkv/engine/tiering"
	"hyperkv/internal/quantity"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
)

// CheckBackend reads the backend's folder of a node that does not run, and returns why a start would fail there.
// A repair has the next start rebuild the backend from the Raft log and snapshots. It deletes nothing but
// datadir.BackendName: a folder or link that is not the node's is renamed.
func CheckBackend(out io.Writer, dataDir string, repair bool) error {
	f := &files{dir: filepath.Join(dataDir, datadir.Cluster)}
	if err := f.readIdentity(); err != nil {
		return err
	}
	folder := f.path(datadir.Backend)
	name, _ := datadir.BackendOf(f.dir) // a start rebuilds the backend if that file is damaged
	user := storage.BackendUser{Dir: f.dir, Backend: cmp.Or(name, backend.Memory), Node: f.identity.owner(), Member: true}
	leftovers, err := user.FindLeftovers()
	if err != nil {
		return fmt.Errorf("a start with a storage_backend would be refused: %w", err)
	}
	if refusal := cmp.Or(user.Refusal(leftovers), user.RequirePresent()); refusal != nil {
		if !repair {
			return fmt.Errorf("a start with a storage_backend would be refused: %w\n--repair would rename %s, and the next start rebuild the backend", refusal, folder)
		}
		return f.setBackendAside(out)
	}
	if name == "" || !slices.Contains(backend.Names(), name) {
		return nil
	}
	if _, empty := datadir.LacksBackend(folder, name); empty {
		fmt.Fprintf(out, "%s has none of the files of %s: a start rebuilds the backend\n", folder, name)
		return nil
	}
	damage := readBackend(out, name, folder)
	if damage == nil {
		return nil
	} else if !repair {
		return fmt.Errorf("the %s backend in %s: %w\n--repair would have the next start rebuild it, which loses nothing", name, folder, damage)
	}
	fmt.Fprintf(out, "the %s backend in %s: %v; the next start rebuilds it\n", name, folder, damage)
	if err := datadir.ForgetBackend(f.dir); err != nil {
		return err
	}
	return CheckBackend(out, dataDir, repair) // datadir.BackendName may have been the only proof that the files are the node's
}

// readBackend reads every value of a backend, and returns the first damage.
func readBackend(out io.Writer, name, folder string) error {
	l, err := datadir.LockBackendToRead(folder)
	if err != nil {
		return err
	}
	defer l.Release()
	r, err := tiering.Check(name, folder)
	if err != nil {
		return err
	}
	if r.Unreadable > 0 {
		return r.Examples[0]
	}
	fmt.Fprintf(out, "the %s backend: %s in %s\n", name, quantity.Of(r.State.Keys, "key"), quantity.Bytes(r.DiskBytes))
	return nil
}

// setBackendAside renames the backend's folder, or the link to it. The target of a link stays as it is.
func (f *files) setBackendAside(out io.Writer) error {
	folder := f.path(datadir.Backend)
	aside := folder + ".before-repair-" + time.Now().UTC().Format("20060102-150405")
	if _, err := os.Lstat(aside); err == nil {
		return fmt.Errorf("%s is there already", aside)
	}
	if err := datadir.ForgetBackend(f.dir); err != nil {
		return err
	}
	if err := os.Rename(folder, aside); err != nil {
		return fmt.Errorf("%w: if it is a mount point, mount an empty volume there", err)
	}
	fmt.Fprintf(out, "%s was not this node's, and was renamed to %s. The next start rebuilds the backend in %[1]s: "+
		"link that to an empty folder first if it belongs on another disk\n", folder, aside)
	return disk.OS{}.SyncDir(f.dir)
}
