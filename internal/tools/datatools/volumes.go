package datatools

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// A volume is a folder of a data directory that is a link or a mount point. A restore keeps the link or mount, and
// replaces the files behind it:
//
//	DIR/restore.partial/backend    ─► VOLUME/restore.partial-backend   the copy, written on the volume's own disk
//	DIR/before-restore-T/backend   ─► VOLUME/before-restore-T          the earlier files
type volume struct {
	name  string   // in the data directory
	path  string   // without links
	files []string // HyperKV's entries in it before the restore
	lock  *datadir.BackendFolder
}

func (v *volume) staging() string { return filepath.Join(v.path, datadir.StagingPrefix+"-"+v.name) }

// findVolumes lists those of a data directory.
func findVolumes(dir string) (volumes []*volume, err error) {
	for _, name := range []string{datadir.Backend, datadir.Snapshots, datadir.Journal} {
		v := &volume{name: name, path: filepath.Join(dir, name)}
		if !datadir.OnOwnVolume(v.path) {
			continue
		}
		if err := datadir.RequireReachable(v.path); err != nil {
			return nil, err
		}
		if v.path, err = filepath.EvalSymlinks(v.path); err != nil {
			return nil, err
		}
		if err := v.list(dir); err != nil {
			return nil, err
		}
		volumes = append(volumes, v)
	}
	return volumes, nil
}

// list finds HyperKV's entries in the volume. Other entries stay where they are.
func (v *volume) list(dir string) (err error) {
	if v.name != datadir.Backend {
		v.files, err = disk.Reading{}.List(v.path)
		v.files = slices.DeleteFunc(v.files, func(name string) bool {
			return v.name == datadir.Journal && !journal.Owns(name) || v.name == datadir.Snapshots && snapshots.NumberOf(name) == 0 && !slices.Contains(snapshotMarks, name)
		})
		return err
	}
	named, _ := datadir.BackendOf(dir) // a restore also replaces a damaged file
	var foreign []string
	if v.files, foreign, err = datadir.BackendFiles(v.path, cmp.Or(datadir.GuessBackend(v.path), named)); err != nil {
		return err
	}
	if len(foreign) > 0 && named == "" {
		return fmt.Errorf("%s has files that are not HyperKV's, such as %s, and a backend needs a folder of its own: point %s at an empty folder",
			v.path, foreign[0], filepath.Join(dir, v.name))
	}
	if _, err := os.Lstat(filepath.Join(v.path, datadir.RebuildableName)); err == nil {
		v.files = append(v.files, datadir.RebuildableName)
	}
	return nil
}

// take locks the volume of a backend. The lock of the data directory covers the other volumes.
func (v *volume) take(dir string) (err error) {
	if v.name == datadir.Backend {
		if v.lock, err = datadir.LockBackend(v.path, holder("restore")); err != nil {
			return err
		}
		if err := v.lock.RequireClosed(); err != nil {
			return err
		}
	}
	return v.list(dir)
}

// stage makes the volume's folder of a partial directory a link to an empty folder on the volume.
func (v *volume) stage(out io.Writer, partial string) error {
	if _, err := os.Lstat(v.staging()); err == nil {
		fmt.Fprintf(out, "removing %s, which an interrupted restore has left\n", v.staging())
		if err := os.RemoveAll(v.staging()); err != nil {
			return err
		}
	}
	if err := os.Mkdir(v.staging(), 0o750); err != nil {
		return err
	}
	return os.Symlink(v.staging(), filepath.Join(partial, v.name))
}

// describeVolumes says where the files of the volumes are.
func describeVolumes(dir string, volumes []*volume) string {
	var text strings.Builder
	for _, v := range volumes {
		if folder := filepath.Join(dir, v.name); folder == v.path {
			fmt.Fprintf(&text, "\n%s is still a mount point", folder)
		} else {
			fmt.Fprintf(&text, "\n%s is still a link to %s", folder, v.path)
		}
	}
	return text.String()
}
