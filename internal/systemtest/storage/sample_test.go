package storage

import (
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
)

// A leader samples the values that it has in memory, and a follower may have those only on disk.
func TestFollowerReadsSampledValuesAhead(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	eachReal(t, func(t *testing.T, name string) {
		c := testkit.StartCluster(t, 3, "--storage-backend", name, "--cluster-shards", "1", "--cluster-election-timeout", "3000")
		mustSay(t, "", "cluster", "transfer", testkit.NodeName(0), "--host", c.Host(0), "--port", strconv.Itoa(testkit.NodePort))
		leader, follower := client{c.Dial(t, 0), t}, client{c.Dial(t, 1), t}
		leader.fill("k", 100)
		follower.await("DEBUG DIGEST", leader.ask("DEBUG DIGEST"))
		loaded := follower.fact(loads)
		follower.do("DEBUG DEMOTE")
		waited := follower.fact(blocking)
		testkit.Eventually(t, "a sample", func() bool { return follower.fact(loads) > loaded })
		if reads := follower.fact(blocking) - waited; reads > 0 {
			t.Errorf("the follower's shard has waited for %d values", reads)
		}
	})
}
