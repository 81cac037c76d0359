package datatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hyperkv/engine/durable"
	"hyperkv/engine/replicated"
	"hyperkv/internal/origin"
	"hyperkv/internal/progress"
	"hyperkv/internal/redisfiles"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
)

// Restore makes a data directory of a backup, and says what is in it. With force, what is in the
// directory is moved aside. After an error the directory is as it was.
func Restore(ctx context.Context, out io.Writer, meter *progress.Meter, from, dir string, force bool) error {
	from = filepath.Clean(from)
	if strings.HasSuffix(from, partialSuffix) {
		return fmt.Errorf("%s is a backup that was not completed", from)
	}
	if err := RequireApart(from, dir); err != nil && !wasMovedAside(from, dir) {
		return err
	}
	if err := RefuseNode(from); err != nil {
		return err
	}
	if err := durable.RequireWhole(from); err != nil {
		return err
	}
	if !datadir.HoldsData(from) {
		return fmt.Errorf("there is no backup in %s", from)
	}
	l, err := datadir.TakeToRead(from)
	if err != nil {
		return err
	}
	defer l.Release()
	if _, err := verify(out, meter, from); err != nil {
		return err
	}
	if err := RequireDataset(from); err != nil {
		return err
	}
	c := copier{ctx: ctx, meter: meter}
	return RestoreWith(out, meter, dir, force, func(to string) error {
		warnIfPartial(out, from)
		if err := c.directory(from, to); err != nil {
			return err
		}
		return copyDatasetMark(from, to)
	})
}

// RequireDataset returns an error if a directory is an unfinished backup, or has only the folders of a dataset, as an interrupted
// copy leaves them. A start would take such a directory for an empty dataset.
func RequireDataset(dir string) error {
	if strings.HasSuffix(filepath.Clean(dir), partialSuffix) {
		return fmt.Errorf("%s is a backup that was not completed", dir)
	}
	if !redisfiles.HasOwnData(dir) {
		return fmt.Errorf("%s has no complete snapshot, no AOF and no storage backend", dir)
	}
	return nil
}

// wasMovedAside reports whether from is what an earlier restore has moved aside inside dir. A restore leaves that folder alone.
func wasMovedAside(from, dir string) bool {
	parent, err := os.Stat(filepath.Dir(from))
	target, missing := os.Stat(dir)
	return err == nil && missing == nil && os.SameFile(parent, target) && strings.HasPrefix(filepath.Base(from), datadir.AsidePrefix)
}

// RestoreWith is Restore of what write puts durably into an empty folder.
func RestoreWith(out io.Writer, meter *progress.Meter, dir string, force bool, write func(to string) error) error {
	t, err := newRestoreTarget(out, dir, force)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	what, err := t.fill(out, meter, write)
	if err != nil {
		t.partial.discard()
		if incomplete := datadir.RequireComplete(t.dir); incomplete != nil {
			err = fmt.Errorf("restore: %w; %w", err, incomplete)
		} else {
			err = fmt.Errorf("restore: %w; %s is as it was", err, t.dir)
		}
	}
	t.release()
	if err != nil {
		return err
	}
	if t.aside != "" {
		what += "\nwhat was there before is in " + t.aside
	}
	what += describeVolumes(t.dir, t.volumes) + t.nodeBackendNote
	if replicated.HoldsUsers(t.dir) {
		what += "\nthe backup has the users of a cluster. To keep them, bootstrap the new cluster from this directory: --enable-clustering" +
			"\na single server does not get these users, and starts only with an auth_password or a default user of its own. For such a server,"
	}
	t.settings.Backend = cmp.Or(t.settings.Backend, t.backend)
	fmt.Fprintf(out, "%s: %s\n%s\n", t.dir, what, t.settings.Advice(t.dir))
	return nil
}

// RestoreUsers gives a snapshot of a data directory the users of a cluster, durably.
func RestoreUsers(dir string, snapshot uint64, users []byte) error {
	return disk.Replace(disk.OS{}, replicated.UsersPath(dir, snapshot), users)
}

// A restoreTarget is the directory that is to be made of a backup.
type restoreTarget struct {
	dir     string
	partial *partialDir
	lock    *datadir.Lock // of what is there; nil if nothing is
	aside   string        // where that is moved, empty if it is not
	volumes []*volume
	backend string // that had the dataset before, if this program has it
	// nodeBackendNote says that the folder of a node's backend loses its link or mount.
	nodeBackendNote string
	settings        StartSettings // that the restored data needs
}

func newRestoreTarget(out io.Writer, dir string, force bool) (*restoreTarget, error) {
	dir, err := filepath.Abs(dir)
	if err == nil {
		err = datadir.RequireReachable(dir)
	}
	if err != nil {
		return nil, err
	}
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	t := &restoreTarget{dir: dir}
	if _, err = os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
		err = t.beginOverExisting(out, force)
	} else if err = os.MkdirAll(filepath.Dir(dir), 0o750); err == nil {
		t.partial, err = beginPartialDir(out, dir, "restore")
	}
	if err == nil {
		return t, nil
	}
	if t.partial != nil {
		t.partial.discard()
	}
	t.release()
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w: run it as root, or restore to a directory that this user owns", err)
	}
	return nil, err
}

// occupied reports whether anything has to be moved aside, and returns an error if that is not allowed.
func (t *restoreTarget) occupied(force bool) (bool, error) {
	names, err := occupants(t.dir, t.volumes)
	occupied := len(names) > 0 || slices.ContainsFunc(t.volumes, func(v *volume) bool { return len(v.files) > 0 })
	if err == nil && occupied && !force {
		err = fmt.Errorf("%s is not empty: --force moves what is there aside", t.dir)
	}
	return occupied, err
}

// beginOverExisting begins the copy for a directory that exists. A directory with content is replaced as a whole where
// that is possible; otherwise the directory stays, and its content is exchanged.
func (t *restoreTarget) beginOverExisting(out io.Writer, force bool) (err error) {
	if t.volumes, err = findVolumes(t.dir); err != nil {
		return err
	}
	if _, err := t.occupied(force); err != nil { // before a LOCK is created there
		return err
	}
	if t.lock, err = lock(t.dir, "restore"); err != nil {
		return err
	}
	for _, v := range t.volumes {
		if err := origin.RequireOwnFolder(t.dir, v.name); err != nil {
			return err
		}
		if err := v.take(t.dir); err != nil {
			return err
		}
	}
	occupied, err := t.occupied(force)
	if err != nil {
		return err
	}
	if name, _ := datadir.BackendOf(t.dir); slices.Contains(backend.Names(), name) {
		t.backend = name
	}
	if folder := filepath.Join(t.dir, datadir.Cluster, datadir.Backend); datadir.OnOwnVolume(folder) {
		t.nodeBackendNote = fmt.Sprintf("\n%s was a link or a mount point, and is none now: set it up again before the node starts", folder)
	}
	asideName := datadir.AsidePrefix + time.Now().UTC().Format("20060102-150405")
	if occupied && len(t.volumes) == 0 && !mustStay(t.dir) {
		t.aside = freeName(t.dir + "." + asideName)
		if t.partial, err = beginPartialDir(out, t.dir, "restore"); !isReadOnly(err) {
			return err
		}
	}
	if t.partial, err = beginPartialDirIn(out, t.dir, "restore"); err != nil {
		return err
	}
	if occupied {
		t.aside = freeName(filepath.Join(t.dir, asideName))
	}
	t.partial.aside, t.partial.volumes = t.aside, t.volumes
	for _, v := range t.volumes {
		if err := v.stage(out, t.partial.path); err != nil {
			return err
		}
	}
	return nil
}

// freeName returns path, with a number behind it if it exists.
func freeName(path string) string {
	name := path
	for n := 2; ; n++ {
		if _, err := os.Lstat(name); err != nil {
			return name
		}
		name = fmt.Sprintf("%s-%d", path, n)
	}
}

func (t *restoreTarget) release() {
	for _, v := range t.volumes {
		v.lock.Release()
	}
	if t.lock != nil {
		t.lock.Release()
	}
}

// giveAway gives the copy to whom the directory belongs, so that root can restore what is
// another user's.
func (t *restoreTarget) giveAway() error {
	like := t.dir
	if t.lock == nil { // it is not there yet
		like = filepath.Dir(t.dir)
	}
	return walkData(t.partial.path, func(path string, _ fs.FileInfo) error { return disk.GiveLike(path, like) })
}

// fill copies the backup, reads it again, and puts it where it belongs.
func (t *restoreTarget) fill(out io.Writer, meter *progress.Meter, write func(to string) error) (what string, err error) {
	if err := write(t.partial.path); err != nil {
		return "", err
	}
	start, err := verify(out, meter, t.partial.path)
	if err != nil {
		return "", err
	}
	what, t.settings = contents(t.partial.path, start), start.settings
	if err := t.giveAway(); err != nil {
		return "", err
	}
	if t.aside == "" || t.partial.isInside() {
		return what, t.partial.publish()
	}
	if _, err := os.Lstat(t.aside); err == nil {
		return "", fmt.Errorf("%s is there already", t.aside)
	}
	if err := os.Rename(t.dir, t.aside); err != nil {
		return "", err
	}
	if err := t.partial.publish(); err != nil {
		return "", errors.Join(err, os.Rename(t.aside, t.dir))
	}
	return what, nil
}
