package datatools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"hyperkv/engine/embedded"
	"hyperkv/engine/replicated"
	"hyperkv/internal/config"
	"hyperkv/internal/progress"
	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/migrate"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
)

// A StoppedNode is the data in the files of a cluster's node, as a migrate.Source. It belongs to one goroutine.
type StoppedNode struct{ *replicated.Salvage }

// OpenStoppedNode reads a node's data directory, which the caller has locked. The caller closes the StoppedNode.
func OpenStoppedNode(ctx context.Context, dir string) (StoppedNode, error) {
	if err := datadir.RequireComplete(dir); err != nil {
		return StoppedNode{}, err
	}
	s, err := replicated.OpenSalvage(ctx, dir, embedded.Families())
	if err != nil {
		return StoppedNode{}, fmt.Errorf("the files of the node in %s: %w", dir, err)
	}
	if s.Gaps.Unconfirmed == "" && len(s.Damage) > 0 {
		s.Close()
		return StoppedNode{}, fmt.Errorf("no replica of the node in %s can be read: %w", dir, errors.Join(s.Damage...))
	}
	return StoppedNode{s}, nil
}

// Notes say what the node's data lacks, one sentence each.
func (n StoppedNode) Notes() (notes []string) {
	for _, damage := range n.Damage {
		notes = append(notes, fmt.Sprintf("a damaged replica of node %q is left out: %v", n.Node, damage))
	}
	if n.Gaps.Missing == "" {
		notes = append(notes, fmt.Sprintf("node %q has a replica of every slot", n.Node))
	} else {
		notes = append(notes, fmt.Sprintf("node %q has no replica of slots %s", n.Node, n.Gaps.Missing))
	}
	return append(notes, "a node alone may lack the cluster's latest writes, and may have writes that were never acknowledged")
}

// Copy implements migrate.Source. Keys that have expired are left out.
func (n StoppedNode) Copy(ctx context.Context, t migrate.Target) error {
	now := time.Now().UnixMilli()
	return n.Write(ctx, func(piece []byte) error {
		body := rdb.Body{Reader: rdb.NewBytesReader(piece), Function: t.Library, Index: t.Index}
		for {
			k, err := body.Next()
			if k == nil {
				return err
			}
			raw, err := body.Raw()
			if err == nil && (k.Deadline == 0 || k.Deadline > now) {
				err = t.Key(k, raw)
			}
			if err != nil {
				return err
			}
		}
	})
}

// save writes the data of the node in dir as the snapshot of a single server.
func (n StoppedNode) save(ctx context.Context, meter *progress.Meter, dir, folder string) error {
	return writeSnapshot(meter, dir, folder, func(t migrate.Target) error { return n.Copy(ctx, t) })
}

// saveStoppedNode is OpenStoppedNode and save, for a partial backup.
func saveStoppedNode(ctx context.Context, meter *progress.Meter, dir, folder string) (Gaps, error) {
	n, err := OpenStoppedNode(ctx, dir)
	if err != nil {
		return Gaps{}, err
	}
	defer n.Close()
	return n.Gaps, n.save(ctx, meter, dir, folder)
}

// takeOverFolder is where the snapshot of TakeOverNode is written, in the data directory.
const takeOverFolder = "standalone.tmp"

// TakeOverNode lets a standalone server start in the data directory of a stopped node, and does nothing for any other
// start. It writes the node's data as a snapshot beside the node's files, which it does not change. The snapshot appears
// by one rename, so after a crash the directory is the node's or the standalone server's.
//
// A server with a node_id is refused: that is a node whose enable_clustering has gone missing, and it would take writes
// that its cluster never sees.
func TakeOverNode(ctx context.Context, c *config.Config, log *slog.Logger) error {
	dir := c.DataDir
	wanted := func() bool { return !c.EnableClustering && datadir.OfNode(dir) && !datadir.HoldsData(dir) }
	if !wanted() || c.Text("cluster_join") != "" { // which the engine refuses without enable_clustering
		return nil
	}
	if origin := c.Origin("node_id"); origin != (config.Origin{}) {
		return fmt.Errorf("data_dir %s belongs to a node of a cluster: only a server with enable_clustering opens it. "+
			"To serve the node's data as a standalone server instead, remove node_id (%s)", dir, origin)
	}
	l, err := lock(dir, "serve")
	if err != nil {
		return err
	}
	defer l.Release()
	if !wanted() { // another server has done it meanwhile
		return nil
	}
	if err := replicated.RequireOwnLoginOnNode(c); err != nil {
		return err
	}
	log.Warn("data_dir belongs to a node of a cluster: its replicas are copied for this standalone server", "data_dir", dir)
	n, err := OpenStoppedNode(ctx, dir)
	if err != nil {
		return err
	}
	defer n.Close()
	if err := n.becomeStandalone(ctx, dir); err != nil {
		return fmt.Errorf("copy the replicas in data_dir %s: %w", dir, err)
	}
	for _, note := range n.Notes() {
		log.Warn(note)
	}
	log.Warn("the cluster does not get the writes of this server; the node's own files are unchanged", "node_files", filepath.Join(dir, datadir.Cluster))
	return nil
}

func (n StoppedNode) becomeStandalone(ctx context.Context, dir string) error {
	folder := filepath.Join(dir, takeOverFolder)
	if err := os.RemoveAll(folder); err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	meter := progress.Start(io.Discard)
	defer meter.Stop()
	if err := n.save(ctx, meter, dir, folder); err != nil {
		return err
	}
	if err := datadir.MarkStandalone(dir, folder); err != nil {
		return err
	}
	if err := walkData(folder, func(path string, _ fs.FileInfo) error { return disk.GiveLike(path, dir) }); err != nil {
		return err
	}
	if err := os.Rename(folder, filepath.Join(dir, datadir.Snapshots)); err != nil {
		return err
	}
	return disk.OS{}.SyncDir(dir)
}
