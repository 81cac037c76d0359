package datatools

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
)

// A partialDir is a data directory that is being written. It has another name until it is
// complete, so that whatever has the final name is whole, also when the writer was interrupted.
// It is locked meanwhile. What an interrupted writer has left is written anew.
type partialDir struct {
	path, final string
	lock        *datadir.Lock
	// A directory that is written inside the final one may have volumes, and a folder to which the earlier content is moved.
	volumes []*volume
	aside   string
}

// dataNames are all that holds data in a data directory.
var dataNames = []string{datadir.BackendName, datadir.Backend, datadir.Snapshots, datadir.Journal}

// partialSuffix comes behind the final name.
const partialSuffix = ".partial"

// beginPartialDir begins a folder that is not there, or is empty and is replaced.
func beginPartialDir(out io.Writer, final, command string) (*partialDir, error) {
	return openPartialDir(out, final+partialSuffix, final, command)
}

// beginPartialDirIn begins what is to be in a folder which is kept: it may have an owner,
// or be where another disk begins.
func beginPartialDirIn(out io.Writer, dir, command string) (*partialDir, error) {
	return openPartialDir(out, filepath.Join(dir, command+partialSuffix), dir, command)
}

func openPartialDir(out io.Writer, path, final, command string) (*partialDir, error) {
	if err := os.Mkdir(path, 0o750); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	// A data directory may have this name too. The LOCK of an interrupted writer names the writer's command.
	writer := datadir.ReadHolder(path)
	interrupted := writer != nil && (writer.Command == "backup" || writer.Command == "restore")
	if datadir.OnOwnVolume(path) {
		return nil, fmt.Errorf("%s is in the way, and is a link or a mount point", path)
	}
	for _, e := range entries {
		if name := e.Name(); name != datadir.LockName && (!interrupted || !slices.Contains(dataNames, strings.TrimSuffix(name, ".tmp"))) {
			return nil, fmt.Errorf("%s is in the way, and is nothing that an interrupted %s has left: %s is in it", path, command, e.Name())
		}
	}
	d := &partialDir{path: path, final: final}
	if d.lock, err = lock(path, command); err != nil {
		return nil, err
	}
	if len(entries) > 1 {
		fmt.Fprintf(out, "removing what an interrupted %s has left in %s\n", writer.Command, path)
	}
	for _, name := range append([]string{datadir.BackendName + ".tmp"}, dataNames...) {
		if err := os.RemoveAll(filepath.Join(path, name)); err != nil {
			d.lock.Release()
			return nil, err
		}
	}
	return d, nil
}

func (d *partialDir) isInside() bool { return filepath.Dir(d.path) == d.final }

// discard removes the directory.
func (d *partialDir) discard() {
	for _, v := range d.volumes {
		_ = os.RemoveAll(v.staging())
	}
	for _, name := range dataNames { // before the LOCK, which shows whose they are
		_ = os.RemoveAll(filepath.Join(d.path, name))
	}
	_ = os.RemoveAll(d.path)
	d.lock.Release()
}

// publish gives the directory its final name. Its files are durable by then. After an error it
// has the other name still.
func (d *partialDir) publish() error {
	if d.isInside() {
		return d.publishInside()
	}
	if err := (disk.OS{}).SyncDir(d.path); err != nil {
		return err
	}
	if info, err := os.Lstat(d.final); err == nil && info.IsDir() {
		if err := os.Remove(d.final); err != nil { // if it is not empty any more
			return err
		}
	}
	if err := os.Rename(d.path, d.final); err != nil {
		return err
	}
	if err := (disk.OS{}).SyncName(d.final); err != nil {
		return errors.Join(err, os.Rename(d.final, d.path))
	}
	// Only now may somebody else take it.
	_ = os.Remove(filepath.Join(d.final, datadir.LockName))
	d.lock.Release()
	return nil
}
