package sites

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// longMergeKeys are enough under one hash tag for the effects of their merge to be packed, and planned in parts.
const longMergeKeys = 10_000

// sendInOneMerge has the peers of a site get many keys in one message.
func (s *site) sendInOneMerge() {
	s.do("CRDT.PAUSE 2")
	testkit.Load(s.t, s.Conn, longMergeKeys, func(i int) []string { return []string{"HSET", "{hot}" + strconv.Itoa(i), "f", strconv.Itoa(i)} })
	s.do("CRDT.RESUME 2")
}

func TestLongMergeReachesTheLogAndAReplica(t *testing.T) {
	all := startSites(t, 2, "--repl-diskless-sync-delay", "0")
	a, b := all[0], all[1]
	replica := testkit.Connect(t, testkit.StartBinary(t, "--data-dir", t.TempDir()))
	host, port, _ := strings.Cut(b.server.Addr, ":")
	testkit.Must(t, replica, "REPLICAOF", host, port)
	testkit.AwaitReply(t, replica, "master_link_status:up", "INFO", "replication")
	a.sendInOneMerge()
	agree(all...)
	count, digest := fmt.Sprint("(integer) ", longMergeKeys), testkit.Ask(t, a, "CRDT.DIGEST")
	testkit.AwaitReply(t, replica, count, "DBSIZE")
	testkit.Expect(t, replica, `"5000"`, "HGET", "{hot}5000", "f")
	a.kill() // so that only its own log can give b the keys
	b.kill()
	b.start()
	testkit.Expect(t, b, count, "DBSIZE")
	testkit.Expect(t, b, digest, "CRDT.DIGEST")
}

func TestLongMergeReachesFollowers(t *testing.T) {
	c := newCluster(t, "--cluster-shards", "1")
	c.found(c.asSite()...)
	c.server.start()
	c.agree()
	c.server.sendInOneMerge()
	c.agree()
	digest := testkit.Ask(t, c.server, "CRDT.DIGEST")
	c.server.kill() // so that only the Raft log can give a new leader the keys
	for i := range c.Nodes {
		c.tool("transfer " + testkit.NodeName(i))
		c.client(i).await(digest, "CRDT.DIGEST")
	}
}
