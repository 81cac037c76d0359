//go:build linux

package chaos

import (
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// Whichever version bootstraps a mixed cluster, all nodes get one number and keep running.
func TestMixedVersionsBootstrapWithOneNumberOfShards(t *testing.T) {
	t.Parallel()
	f := func(releasedNode, releasedSetting, want int) {
		t.Helper()
		c := newCluster(t, setup{nodes: 2, replicas: 2, fsync: "everysec", flags: []string{"--cluster-shards", "0", "--worker-threads", "16"}})
		old := c.members[releasedNode]
		old.use(releasedPath(t))
		old.words = append(old.words, "--cluster-shards", strconv.Itoa(releasedSetting))
		if got := c.settle().Topology; got.Rules.Shards != want {
			t.Errorf("%d shards, want %d", got.Rules.Shards, want)
		}
		c.expectLevel(topology.LevelFloor)
		testkit.Must(t, old.dial(), "SET", "k", "v")
		for _, n := range c.members {
			if strings.Contains(n.log(), "the node stops") {
				t.Errorf("node %v has stopped:\n%s", n, n.log())
			}
			n.kill()
		}
	}
	f(0, 0, 8) // the first node is the one that bootstraps
	f(0, 9, 9)
	f(1, 0, 8)
}
