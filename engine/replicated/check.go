package replicated

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"hyperkv/internal/quantity"
	"hyperkv/internal/topology"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/raftlog"
)

// Check reads the files of a node that does not run, and says what is there. The error is the first damage.
func Check(out io.Writer, dataDir string) error {
	f := &files{dir: filepath.Join(dataDir, datadir.Cluster)}
	text, err := os.ReadFile(f.path(topologyFile))
	if err = cmp.Or(err, f.readIdentity()); err != nil {
		return err
	}
	t, err := topology.Decode(text)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "node %q of cluster %q: %s, epoch %d\n", f.identity.Node, f.identity.Cluster, quantity.Of(uint64(len(t.Nodes)), "node"), t.Epoch)
	if segments, _ := os.ReadDir(f.path(logFolder)); len(segments) == 0 {
		return fmt.Errorf("the Raft log in %s is gone", f.path(logFolder))
	}
	groups, err := raftlog.Check(raftlog.Options{Disk: disk.Reading{}, Dir: f.path(logFolder), Identity: f.identity.Number})
	for _, g := range groups {
		fmt.Fprintf(out, "group %s: entries %d to %d, %s of snapshot\n", t.GroupName(int(g.Group)), g.First, g.Last, quantity.Bytes(g.SnapshotBytes))
	}
	return err
}
