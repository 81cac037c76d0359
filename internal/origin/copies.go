package origin

import (
	"fmt"
	"os"
	"path/filepath"

	"hyperkv/persist/datadir"
)

// nodeFolders are the folders of a cluster's node that cannot be rebuilt.
var nodeFolders = []string{datadir.Cluster, filepath.Join(datadir.Cluster, datadir.RaftLog)}

// RecordNode writes the path of a node's locked data directory into those of its folders that are links or mount points.
func RecordNode(dir string) error {
	path, err := pathOf(dir)
	for _, name := range nodeFolders {
		if folder := filepath.Join(dir, name); err == nil && datadir.OnOwnVolume(folder) {
			err = file{Path: path}.write(folder)
		}
	}
	return err
}

// RequireOwn returns an error if a folder that a data directory uses belongs to another directory, as in a copy that has
// links in place of folders. Whoever is about to change a data directory calls it.
func RequireOwn(dir string) error {
	for _, name := range append([]string{datadir.Journal, datadir.Snapshots}, nodeFolders...) {
		if err := RequireOwnFolder(dir, name); err != nil {
			return err
		}
	}
	if name, _ := datadir.BackendOf(dir); name == "" { // the reader of the backend reports the error
		return nil
	}
	return RequireOwnFolder(dir, datadir.Backend)
}

// RequireOwnFolder is RequireOwn for one folder, whether or not the directory uses it.
func RequireOwnFolder(dir, name string) error {
	folder := filepath.Join(dir, name)
	f, found := readFile(folder)
	owner := f.dir()
	if !found || sameFolder(owner, dir) || !sameFolder(filepath.Join(owner, name), folder) {
		return nil
	}
	if name == datadir.Backend {
		if named, err := datadir.BackendOf(owner); named == "" && err == nil {
			return nil // only the folder has stayed at the old path
		}
		l, err := datadir.LockBackendToRead(folder)
		if err != nil {
			return err // which names the process that uses the folder
		}
		l.Release()
	}
	return fmt.Errorf("%s belongs to the data directory %s, which still leads to the same folder. A copy needs its own files, as "+
		"\"cp -aL\" makes them. If %[2]s is no longer used, delete %s", folder, owner, filepath.Join(folder, datadir.OriginName))
}

func sameFolder(a, b string) bool {
	first, err := os.Stat(a)
	second, failed := os.Stat(b)
	return err == nil && failed == nil && os.SameFile(first, second)
}

// RequireUsedLink is for a tool that is about to delete a backend. If the backend's folder is a link, a server must have
// used the folder since that link was made. This finds the copies that RequireOwn cannot find: those of an older
// version's directory, and those whose original is out of sight, as in another container.
func RequireUsedLink(dir string) error {
	folder := filepath.Join(dir, datadir.Backend)
	target, err := os.Readlink(folder)
	if err != nil || !datadir.BackendUsedAt(folder).Before(linkMadeAt(folder)) {
		return nil
	}
	return fmt.Errorf("%s is a link to %s that no server has used, so the files there may belong to a directory of which this is a copy. "+
		"A copy needs its own files, as \"cp -aL\" makes them. If this is no copy, start and stop the server once", folder, target)
}
