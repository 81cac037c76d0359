package replicated

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/internal/fileguard"
	"hyperkv/persist/datadir"
	"hyperkv/persist/raftlog"
)

// A node saves nothing anew when another program changes its files: the other replicas have its data. If other data has taken
// their place, the node stops as after a failure of its disk. If files are only lost, it goes on for as long as it can write,
// since its memory may be the last copy.

// scanEvery is how often a node looks at its files.
const scanEvery = time.Second

var raftFileName = regexp.MustCompile(`^(wal-\d+-(\d+\.log|spare-\d+)|group-\d+\.snapshot)$`)

func isNodeFile(path string) bool {
	name := strings.TrimSuffix(filepath.Base(path), ".tmp")
	return name == identityFile || name == topologyFile || name == changesFile || name == memberFile || name == raftlog.StagingFile || raftFileName.MatchString(name)
}

func (f *files) newGuard() *fileguard.Guard {
	return fileguard.New(fileguard.Options{Roots: []string{f.dir, f.path(logFolder)}, Owns: isNodeFile, Witness: func() error {
		if f.claim.Usurped() {
			return fileguard.Replaced(filepath.Join(filepath.Dir(f.dir), datadir.LockName))
		}
		return nil
	}})
}

// watchFiles runs until the node stops.
func (d *Dataset) watchFiles() {
	for node.Tick(d.ctx, scanEvery, nil) {
		found := d.files.disk.Scan()
		if found.Foreign != nil {
			host{d}.Fail(found.Foreign)
		} else if lost := slices.Concat(found.Damaged, found.Missing); len(lost) > 0 {
			err := fmt.Errorf("%s has been deleted, moved or changed by another program, so the node may not start again", lost[0])
			if d.files.lost.Swap(&err) == nil {
				d.log.Error("a file of the node is lost: take a backup, and replace the node", "err", err)
			}
		} else if err := d.backend.VerifyFiles(); err != nil { // the next start rebuilds a backend that is lost
			host{d}.Fail(err)
		} else {
			d.files.lost.Store(nil)
		}
	}
}
