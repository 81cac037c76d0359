package sites

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/slot"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// A cluster has three nodes. It is site 2, or none, beside a server that is site 1.
type cluster struct {
	*testkit.Cluster
	t      *testing.T
	server *site
}

const clusterSitePort = "20001"

func newCluster(t *testing.T, flags ...string) cluster {
	server := newSites(t, 1)[0]
	c := cluster{testkit.NewCluster(t, 3, append(flags, "--cluster-election-timeout", "1000")...), t, server}
	server.peers = fmt.Sprintf("2=%s:%[4]s,%[2]s:%[4]s,%[3]s:%[4]s", c.Host(0), c.Host(1), c.Host(2), clusterSitePort)
	return c
}

func (c cluster) asSite() []string {
	return []string{"--site-id", "2", "--site-port", clusterSitePort, "--site-peers", "1=" + c.server.address}
}

// found starts all nodes.
func (c cluster) found(flags ...string) {
	for i := range 3 {
		c.Start(c.t, i, flags...)
	}
	c.Settle(c.t)
}

func (c cluster) restart(flags []string, nodes ...int) *topology.Topology {
	for _, i := range nodes {
		c.Nodes[i].Stop()
		c.Start(c.t, i, flags...)
		c.Await(c.t, "the node's card", func(s *topology.Status) bool {
			n, _ := s.Topology.Find(testkit.NodeName(i))
			return (n.Site != 0) == slices.Contains(flags, "--site-peers") && s.Settled()
		})
	}
	return c.Settle(c.t).Topology
}

func (c cluster) client(node int) *site { return &site{t: c.t, Conn: c.Dial(c.t, node)} }

func (c cluster) tool(words string) string {
	return systemtest.Succeeds(c.t, strings.Fields(fmt.Sprintf("cluster %s --host %s --port %d", words, c.Host(0), testkit.NodePort))...)
}

// agree waits until both sites have the same, and have settled it.
func (c cluster) agree() {
	c.t.Helper()
	agree(c.server)
	var sum int64
	for i := range c.Nodes {
		node := c.client(i)
		node.await("crdt_partitions_unsettled:0\r\ncrdt_partitions_awaited:0\r\ncrdt_ledger_keys:0\r", "INFO", "crdt")
		node.await("crdt_divergences_total:0\r\ncrdt_refusals_total:0\r", "INFO", "crdt")
		sum += testkit.Must(c.t, node, "CRDT.DIGEST").Int
	}
	testkit.Expect(c.t, c.server, fmt.Sprint("(integer) ", sum), "CRDT.DIGEST")
}

func TestClusterBecomesASiteAndNoneAndOneAgain(t *testing.T) {
	c := newCluster(t, "--cluster-shards", "3") // which divide two partitions
	c.found()
	c.client(0).fill("old", 3000)
	c.client(0).do("RPUSH l a b", "INCRBY n 5")
	c.server.start()
	c.server.do("SET theirs v")
	if top := c.restart(c.asSite(), 0, 1); top.Site.ID != 0 {
		t.Fatalf("the cluster is site %d, though a node has no site_id", top.Site.ID)
	}
	if said := c.tool("status"); !strings.Contains(said, "site_id differs between the nodes: the cluster stays no site") {
		t.Errorf("status does not say what the cluster waits for:\n%s", said)
	}
	c.restart(c.asSite(), 2)
	c.server.await("3003", "DBSIZE")
	c.server.do("INCR n")
	c.client(1).await(`"6"`, "GET", "n")
	c.agree()

	// A node that only lacks the setting is refused. One that is no site keeps the ledger all the same.
	c.Nodes[0].Stop()
	_ = c.Launch(t, 0)
	if _, err := c.Nodes[0].Wait(patience); err != nil || !strings.Contains(c.Nodes[0].Log(), "site_id is not set") {
		t.Fatalf("a node without its site_id is not refused: %v\n%s", err, c.Nodes[0].Log())
	}
	noSite := []string{"--site-id", "0"}
	c.Start(t, 0, noSite...)
	c.restart(noSite, 0)
	c.tool("transfer a")
	c.client(0).do("DEL old1", "INCR n", "RPUSH l c")
	c.restart(c.asSite(), 0)
	c.server.await("3", "LLEN", "l")
	c.agree()
	testkit.Expect(t, c.server, "1) (nil)\n2) \"7\"", "MGET", "old1", "n")

	c.Nodes[0].Stop()
	_ = c.Launch(t, 0, "--site-id", "3", "--site-port", clusterSitePort) // it may answer before it ends
	if _, err := c.Nodes[0].Wait(patience); err != nil || !strings.Contains(c.Nodes[0].Log(), "its cluster is site 2") {
		t.Fatalf("a node of another site is not refused: %v\n%s", err, c.Nodes[0].Log())
	}
	c.Start(t, 0, noSite...)
	if top := c.restart(noSite, 1, 2); top.Site.ID != 0 {
		t.Fatalf("the cluster is still site %d", top.Site.ID)
	}
	c.client(0).await("is no site", "CRDT.DIGEST")
	c.client(0).do("RPUSH l x", "SET off v", "XADD x 1-1 f v")
	c.server.do("SET on v")

	c.Nodes[0].Stop()
	_ = c.Launch(t, 0, c.asSite()...)
	if _, err := c.Nodes[0].Wait(patience); err != nil || !strings.Contains(c.Nodes[0].Log(), "site_accept_copy") {
		t.Fatalf("a former site becomes one again without its metadata: %v\n%s", err, c.Nodes[0].Log())
	}
	c.Start(t, 0, noSite...)
	c.restart(append(c.asSite(), "--site-accept-copy", "yes"), 0, 1, 2)
	c.client(2).await(`"v"`, "GET", "on")
	c.server.await(`"v"`, "GET", "off")
	c.agree()
	testkit.Expect(t, c.server, "(integer) 4", "LLEN", "l")
	testkit.Expect(t, c.server, "(integer) 3005", "DBSIZE")
}

// tagIn is a tag whose slot is one of some.
func tagIn(slots slot.Range) string {
	for n := 0; ; n++ {
		if tag := "{" + strconv.Itoa(n) + "}"; slots.Has(slot.Of([]byte(tag))) {
			return tag
		}
	}
}

func TestSlotsOfASiteMoveWithTheirNotes(t *testing.T) {
	c := newCluster(t)
	c.found(c.asSite()...)
	c.server.start()
	node, tag := c.client(0), tagIn(slot.Range{First: 16, Last: 31})
	tagged := func(s *site, commands ...string) {
		for _, command := range commands {
			s.do(strings.Replace(command, " ", " "+tag, 1))
		}
	}
	node.await("whole partitions of 16, such as 16-47", "CLUSTER", "MOVE", "20-40", "1")
	tagged(node, "SADD s x y", "RPUSH l a b", "SET gone v", "INCRBY n 1")
	c.server.await("4", "DBSIZE")
	c.agree()

	c.server.do("CRDT.PAUSE 2")
	tagged(node, "SREM s x y", "LPOP l", "DEL gone", "INCRBY n 10")
	tagged(c.server, "SADD s x", "RPUSH l c", "INCRBY n 100")
	c.tool("move 0-2047 --to 1")
	tagged(node, "INCRBY n 1000")
	c.server.do("CRDT.RESUME 2")
	c.server.await(`"1111"`, "GET", tag+"n")
	c.agree()
	testkit.Expect(t, node, `1) "x"`, "SMEMBERS", tag+"s")
	testkit.Expect(t, node, "1) \"b\"\n2) \"c\"", "LRANGE", tag+"l", "0", "-1")
	testkit.Expect(t, c.server, "(nil)", "GET", tag+"gone")
	if transfers := node.fact("crdt", "crdt_transfers_total") + c.server.fact("crdt", "crdt_transfers_total"); transfers != 0 {
		t.Errorf("%v partitions were taken whole", transfers)
	}
}

func TestSlotsOfASiteMoveWhileBothWriteAndKeysExpire(t *testing.T) {
	const counters = 50
	c := newCluster(t)
	c.found(c.asSite()...)
	c.server.start()
	c.client(0).fill("k", 5000)
	var over atomic.Bool
	var added atomic.Int64
	var writers sync.WaitGroup
	for who, conn := range []*testkit.Conn{c.Dial(t, 1), testkit.Connect(t, c.server.server)} {
		writers.Go(func() {
			for i := 0; i < counters || !over.Load(); i++ {
				for _, command := range []string{"INCR n%[1]d", "SET short%[2]d v PX 30", "SADD s%[1]d again", "RPUSH l%[1]d %[2]d", "LTRIM l%[1]d -3 -1"} {
					if v, err := conn.Do(strings.Fields(fmt.Sprintf(command, i%counters, 2*i+who))...); err != nil || v.Err() != nil {
						t.Error(command, v, err)
						return
					}
				}
				added.Add(1)
				time.Sleep(time.Millisecond)
			}
		})
	}
	stop := sync.OnceFunc(func() {
		over.Store(true)
		writers.Wait()
	})
	defer stop()
	for _, to := range []string{"1", "2", "0"} {
		c.tool("move 0-8191 --to " + to)
	}
	stop()
	c.server.await(fmt.Sprint(5000+3*counters), "DBSIZE")
	c.agree()
	var sum int64
	for i := range counters {
		n, _ := strconv.ParseInt(testkit.Must(t, c.server, "GET", fmt.Sprint("n", i)).Text(), 10, 64)
		sum += n
	}
	if sum != added.Load() {
		t.Errorf("the counters add up to %d of %d increments", sum, added.Load())
	}
}
