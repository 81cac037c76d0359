package sites

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// The majority is lost while slots are copied, so the survivor has their keys in two groups, and deletes them in one.
func TestRecoveredSiteDeletesNothingElsewhere(t *testing.T) {
	const keys, size = 10000, "(integer) 10000"
	c := newCluster(t, "--cluster-shards", "2", "--cluster-proxy", "all")
	c.found(c.asSite()...)
	c.server.start()
	c.tool("transfer a")
	node := c.client(0)
	node.fill("k", keys)
	c.server.await(size, "DBSIZE")
	c.Kill(t, 1)
	node.do("CLUSTER MOVE 0-8191 1")
	for moving := true; moving && testkit.Must(t, node, "DBSIZE").Int == keys; {
		s, err := topology.DecodeStatus([]byte(testkit.Must(t, node, "CLUSTER", "STATUS").Text()))
		moving = err == nil && s.Topology.Move != nil
	}
	c.Kill(t, 2)
	t.Log(c.tool("recover --lost b,c --yes"))

	node = c.client(0)
	node.do("SET ours v")
	c.server.do("SET theirs v")
	c.server.await(`"v"`, "GET", "ours")
	node.await(`"v"`, "GET", "theirs")
	lost := c.Nodes[1:]
	c.Nodes = c.Nodes[:1]
	c.agree()
	testkit.Expect(t, c.server, "(integer) 10002", "DBSIZE")
	testkit.Expect(t, node, "(integer) 10002", "DBSIZE")

	// The lost nodes return while the survivor is down, and answer at the site's addresses.
	c.Nodes = append(c.Nodes, lost...)
	c.Kill(t, 0)
	c.Start(t, 1, c.asSite()...)
	c.Start(t, 2, c.asSite()...)
	testkit.Eventually(t, "the other site to refuse the old majority", func() bool {
		return strings.Contains(c.server.server.Log(), "a second server with the same site_id was refused")
	})
}
