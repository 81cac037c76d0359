//go:build linux

package chaos

import (
	"strings"
	"testing"
)

// What runs with mixed faults have found, each in its shortest form.

// Clients try again after CLUSTERDOWN, and give up after CROSSSLOT.
func TestNodeWithoutClusterAllowsCrossSlot(t *testing.T) {
	t.Parallel()
	c := startCluster(t, setup{nodes: 1, replicas: 1, fsync: "always", crossSlot: true})
	c.members[0].kill()
	newcomer, reply := c.hosts[1], ""
	newcomer.start()
	c.await("a reply", func() bool {
		reply, _ = newcomer.ask("MGET", "a", "b")
		return reply != "" && !strings.HasPrefix(reply, "LOADING")
	})
	if !strings.HasPrefix(reply, "CLUSTERDOWN") {
		t.Error(reply)
	}
}
