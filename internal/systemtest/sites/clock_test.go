package sites

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// Site 2 is a cluster of one node, since only a node's clock can be set.
func TestClockThatIsAheadIsNamedWithItsConsequence(t *testing.T) {
	server := newSites(t, 1)[0]
	c := cluster{testkit.NewCluster(t, 1, "--replication-factor", "1"), t, server}
	server.peers = fmt.Sprintf("2=%s:%s", c.Host(0), clusterSitePort)
	server.start()
	c.Start(t, 0, c.asSite()...)
	c.Settle(t)
	ahead := c.client(0)
	ahead.do("SET first 1")
	server.await("1", "GET", "first")
	if strings.Contains(server.server.Log(), "clock") {
		t.Fatalf("clocks that agree are named:\n%s", server.server.Log())
	}

	server.do("SET {k}session 1 EX 60")
	ahead.await("1", "GET", "{k}session")
	ahead.do("DEBUG CLOCK-OFFSET 120000")
	ahead.await("-2", "TTL", "{k}session")
	ahead.do("SET {k}after 1")
	server.await("1", "GET", "{k}after") // and so the expiry has arrived
	server.await("1", "GET", "{k}session")
	testkit.Eventually(t, "the log to name the clock", func() bool { return strings.Contains(server.server.Log(), "clock") })
	systemtest.Contains(t, server.server.Log(), "clients see keys expire early", "site=2")
	// Doctor reads this count, which follows the log by up to a tick.
	testkit.Eventually(t, "INFO to count the early frame", func() bool { return server.fact("crdt", "crdt_early_frames_total") > 0 })
	host, port, _ := net.SplitHostPort(server.server.Addr)
	report, _ := systemtest.Run(t, "doctor", "--host", host, "--port", port)
	systemtest.Contains(t, strings.Join(strings.Fields(report), " "), "whose clock is ahead", "clients see keys expire early")
}
