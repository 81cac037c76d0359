package datatools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"hyperkv/engine/durable"
	"hyperkv/persist/datadir"
)

// Backup copies the data in a data directory to dest, and says what that is. A server that uses the directory is asked for a
// snapshot. After any error but ErrPartial there is no dest.
func (s *Source) Backup(ctx context.Context, out io.Writer, dest string) (err error) {
	dir, meter := s.Dir, s.Meter
	if info, err := os.Stat(dir); err != nil {
		return fmt.Errorf("backup: %w", err)
	} else if !info.IsDir() {
		return fmt.Errorf("backup: %s is not a directory", dir)
	}
	if dest, err = freeFolder(dest); err != nil {
		return err
	}
	if err := RequireApart(dir, dest); err != nil {
		return err
	}
	l, server, err := s.lockOrServer(ctx)
	if err != nil {
		return err
	}
	if l != nil {
		defer l.Release()
	}
	partial, err := beginBackup(out, dest)
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	defer func() {
		if err != nil && err != ErrPartial {
			if partial.discard(); partial.isInside() {
				err = fmt.Errorf("backup: %w; there is no backup in %s", err, dest)
			} else {
				err = fmt.Errorf("backup: %w; there is no %s", err, dest)
			}
		}
	}()
	c := copier{ctx: ctx, meter: meter, link: true}
	var gaps Gaps
	switch {
	case server != nil:
		gaps, err = c.newSnapshot(s, partial.path, server)
	case datadir.OfNode(dir):
		gaps, err = s.saveNode(ctx, nil, filepath.Join(partial.path, datadir.Snapshots))
	default:
		err = c.directory(dir, partial.path)
	}
	if err == nil && gaps != (Gaps{}) {
		err = markPartial(partial.path, gaps) // and as no dataset, so that its archives displace none of the cluster's
	} else if err == nil {
		err = copyDatasetMark(dir, partial.path)
	}
	if err != nil {
		return err
	}
	start, err := verify(out, meter, partial.path)
	if err != nil {
		return err
	}
	what := contents(partial.path, start)
	if err := partial.publish(); err != nil {
		return err
	}
	if c.linked > 0 {
		what += "\nits snapshots are hard links of those in " + dir + ": against the loss of the disk, copy it to another"
	}
	fmt.Fprintf(out, "%s: %s\n", dest, what)
	if gaps != (Gaps{}) {
		fmt.Fprintln(out, "warning: "+DescribeGaps(dest, gaps))
		return ErrPartial
	}
	return nil
}

// beginBackup begins a backup beside dest, or inside it if dest is an empty folder that cannot be replaced.
func beginBackup(out io.Writer, dest string) (*partialDir, error) {
	entries, missing := os.ReadDir(dest)
	if missing == nil && (len(entries) > 0 || mustStay(dest)) {
		return beginPartialDirIn(out, dest, "backup")
	}
	partial, err := beginPartialDir(out, dest, "backup")
	if missing == nil && isReadOnly(err) {
		return beginPartialDirIn(out, dest, "backup")
	}
	return partial, err
}

// startPatience is how long a backup waits for a server that is starting.
const startPatience = 10 * time.Second

// lockOrServer takes a data directory for a backup, or else returns the server that uses it. Only a partial backup takes
// the directory of a node.
func lockOrServer(ctx context.Context, dir string, partial bool) (*datadir.Lock, *datadir.Holder, error) {
	if !datadir.HoldsData(dir) && !datadir.OfNode(dir) {
		if err := durable.RequireWhole(dir); err != nil {
			return nil, nil, err
		}
	}
	_, err := os.Stat(filepath.Join(dir, datadir.LockName))
	if !datadir.HoldsData(dir) && !datadir.OfNode(dir) && err != nil {
		return nil, nil, fmt.Errorf("there is no data in %s, and no server that would keep any there", dir)
	}
	for deadline := time.Now().Add(startPatience); ; {
		l, err := lock(dir, "backup")
		var used *datadir.InUseError
		switch {
		case err == nil && datadir.OfNode(dir) && partial:
			return l, nil, nil
		case err == nil && datadir.OfNode(dir):
			l.Release()
			return nil, nil, RefuseNode(dir)
		case err == nil && !datadir.HoldsData(dir):
			l.Release()
			return nil, nil, fmt.Errorf("there is no data in %s, and no server that would keep any there", dir)
		case err == nil:
			return l, nil, nil
		case !errors.As(err, &used):
			return nil, nil, err
		case used.Holder != nil && len(used.Holder.Addresses) > 0:
			return nil, used.Holder, nil
		case used.Holder != nil && used.Holder.PID != 0 && used.Holder.Command != "serve", time.Now().After(deadline):
			return nil, nil, err
		}
		select { // it is starting, or about to say who it is
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}
