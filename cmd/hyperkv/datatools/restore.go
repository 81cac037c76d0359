package datatools

import (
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

	"hyperkv/internal/progress"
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
	if err := RequireApart(from, dir); err != nil {
		return err
	}
	if err := RefuseNode(from); err != nil {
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
	c := copier{ctx: ctx, meter: meter}
	return RestoreWith(out, meter, dir, force, func(to string) error { return c.directory(from, to) })
}

// RestoreWith is Restore of what write puts durably into an empty folder.
func RestoreWith(out io.Writer, meter *progress.Meter, dir string, force bool, write func(to string) error) error {
	t, err := newRestoreTarget(dir, force)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	what, err := t.fill(out, meter, write)
	if err != nil {
		t.partial.discard()
		err = fmt.Errorf("restore: %w; %s is as it was", err, t.dir)
	}
	t.release()
	if err != nil {
		return err
	}
	if t.aside != "" {
		what += "\nwhat was there before is in " + t.aside
	}
	fmt.Fprintf(out, "%s: %s\nstart it with: hyperkv serve --data-dir %s\n", t.dir, what, t.dir)
	return nil
}

// A restoreTarget is the directory that is to be made of a backup.
type restoreTarget struct {
	dir     string
	partial *partialDir
	lock    *datadir.Lock // of what is there; nil if nothing is
	aside   string        // where that is moved, empty if it is not
}

func newRestoreTarget(dir string, force bool) (*restoreTarget, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	t := &restoreTarget{dir: dir}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		if err := os.MkdirAll(filepath.Dir(dir), 0o750); err != nil {
			return nil, err
		}
		t.partial, err = beginPartialDir(dir, "restore")
		return t, err
	}
	if err != nil {
		return nil, err
	}
	occupied := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != datadir.LockName && e.Name() != partialName })
	if occupied && !force {
		return nil, fmt.Errorf("%s is not empty: --force moves what is there aside", dir)
	}
	if occupied && isMountPoint(dir) {
		return nil, fmt.Errorf("%s is where a file system begins and cannot be moved aside: empty it, or restore to a folder in it", dir)
	}
	if t.lock, err = lock(dir, "restore"); err != nil {
		return nil, err
	}
	if occupied {
		t.aside = dir + ".before-restore-" + time.Now().UTC().Format("20060102-150405")
		t.partial, err = beginPartialDir(dir, "restore")
	} else {
		t.partial, err = beginPartialDirIn(dir, "restore")
	}
	if err != nil {
		t.release()
		return nil, err
	}
	return t, nil
}

func (t *restoreTarget) release() {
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
	return filepath.WalkDir(t.partial.path, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return disk.GiveLike(path, like)
	})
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
	what = contents(t.partial.path, start)
	if err := t.giveAway(); err != nil {
		return "", err
	}
	if t.aside == "" {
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
