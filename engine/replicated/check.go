package replicated

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"hyperkv/cluster/group"
	"hyperkv/engine"
	"hyperkv/internal/quantity"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/raftlog"
)

// Check reads the files of a node that does not run, and says what is there. The error is the first damage.
// Check also loads the snapshot of each group and runs the commands of its Raft log, in an
// engine with these families. It does not for a node with a storage backend, whose groups may not fit into memory.
func Check(out io.Writer, dataDir string, families []engine.Family) error {
	f := &files{dir: filepath.Join(dataDir, datadir.Cluster)}
	if err := f.readIdentity(); err != nil {
		return err
	}
	t, err := f.readTopologyOfLogs()
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "node %q of cluster %q: %s, epoch %d\n", f.identity.Node, f.identity.Cluster, quantity.Of(uint64(len(t.Nodes)), "node"), t.Epoch)
	if segments, _ := os.ReadDir(f.path(logFolder)); len(segments) == 0 {
		return fmt.Errorf("the Raft log in %s is gone", f.path(logFolder))
	}
	replayer := new(trial)
	if families != nil && !f.hadBackend() {
		if replayer, err = newTrial(t.Rules, families); err != nil {
			return err
		}
		defer replayer.engine.Close()
	} else {
		fmt.Fprintln(out, "the commands in the Raft log are not run: a replica may still reject one")
	}
	options := raftlog.Options{Disk: disk.Reading{}, Dir: f.path(logFolder), Identity: f.identity.Number}
	return raftlog.Check(options, func(g raftlog.Summary, log *raftlog.Log) error {
		number, found := t.GroupOfLog(int(g.Group))
		id := f.identity.id()
		fmt.Fprintf(out, "group %s: entries %d to %d, %s of snapshot\n", t.GroupName(number), g.First, g.Last, quantity.Bytes(g.SnapshotBytes))
		switch {
		case !found || !t.Groups[number].Hosts(id): // a start does not read this log
			return nil
		case number == t.Meta():
			return group.Replay(log, t.Groups[number].Added[id], nil)
		}
		return group.Replay(log, t.Groups[number].Added[id], replayer)
	})
}

// hadBackend reports whether the node has run with a storage backend, even if that is lost or about to be rebuilt.
func (f *files) hadBackend() bool {
	_, noName := os.Lstat(f.path(datadir.BackendName))
	mark, _ := datadir.ReadRebuildable(f.path(datadir.Backend)) // CheckBackend reports the error
	return noName == nil || mark != nil
}
