package sites

import "testing"

func TestSiteGainsAShard(t *testing.T) {
	c := newCluster(t, "--cluster-shards", "2")
	c.server.start()
	c.found(c.asSite()...)
	c.client(0).fill("ours", 1000)
	c.restart(append(c.asSite(), "--cluster-shards", "3"), 0, 1, 2)
	c.client(0).do("CLUSTER RESHARD 3")
	c.server.fill("theirs", 1000)
	c.tool("reshard 3")
	c.client(1).fill("later", 1000)
	c.server.await("3000", "DBSIZE")
	c.agree()
}
