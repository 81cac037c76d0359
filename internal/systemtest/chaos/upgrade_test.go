//go:build linux

package chaos

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// releasedSetup is three nodes of the last release.
func releasedSetup(t *testing.T) setup {
	return setup{nodes: 3, replicas: 3, fsync: "everysec", program: releasedPath(t)}
}

func releasedPath(t *testing.T) string {
	if *released != "" {
		return *released
	}
	return testkit.LastReleaseBinary(t)
}

// use has the node run another hyperkv from its next start on.
func (n *node) use(program string) { n.words[slices.Index(n.words, "serve")-1] = program }

// roll restarts a member with another hyperkv, as the manual says, and waits until all members have its new card.
func (c *cluster) roll(n *node, program string, level int) {
	c.t.Helper()
	c.events.Print("roll ", n, " to ", program)
	n.use(program)
	n.terminate()
	c.await(n.name+" to stop", n.server.ended)
	c.awaitCard(n, level)
}

func (c *cluster) awaitCard(n *node, level int) {
	c.t.Helper()
	c.await(n.name+" to be back", func() bool {
		return c.supervise() && !slices.ContainsFunc(c.members, func(member *node) bool {
			s := member.status()
			if s == nil || s.CaughtUp() != nil {
				return true
			}
			card, err := s.Topology.Find(n.name)
			return err != nil || card.Level != level
		})
	})
}

// expectLevel waits until every member sees the cluster at a level.
func (c *cluster) expectLevel(level int) {
	c.t.Helper()
	c.settle()
	for _, n := range c.members {
		c.await(fmt.Sprint(n, " to see level ", level), func() bool { s := n.status(); return s != nil && s.Topology.Level == level })
	}
}

// In each direction one node is stopped in order, one is killed and comes back with the other version, and another node is killed
// while the versions differ. The ballast of the run makes each version write snapshots that the other one loads.
func TestRollingUpgradeAndBackUnderWrites(t *testing.T) {
	t.Parallel()
	s := releasedSetup(t)
	r := startRun(t, s, seedOf(t))
	rollAll := func(program string, level int) {
		nodes := r.others()
		r.rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
		r.roll(nodes[0], program, level)
		r.awaitWrites()

		nodes[1].use(program)
		r.killAll(nodes[1])
		r.awaitWrites() // by a majority of one node of each version
		r.awaitCard(nodes[1], level)

		r.killAll(pick(r.rand, nodes[0], nodes[2]))
		r.restore()
		r.awaitCard(nodes[0], level)

		r.roll(nodes[2], program, level)
		r.awaitWrites()
		r.expectLevel(topology.LevelFloor)
	}
	rollAll(serverPath(t), topology.Level)
	rollAll(s.program, topology.LevelFloor)
	r.finish()
	for _, n := range r.members {
		if strings.Contains(n.log(), "cannot follow the cluster") {
			t.Errorf("node %v has not understood a shared setting or user", n)
		}
	}
}

// dial connects to a node, which forwards the commands of the connection.
func (n *node) dial() *testkit.Conn { return testkit.ConnectTo(n.t, "tcp", n.address()) }

func TestMixedVersionsKeepTheEpoch(t *testing.T) {
	t.Parallel()
	s := releasedSetup(t)
	c := startCluster(t, s)
	a, b, old := c.members[0], c.members[1], c.members[2]
	testkit.Must(t, old.dial(), "CLUSTER", "SET", "FEATURE-LEVEL", "HOLD") // at the first level, which does not keep the cluster from the floor
	a.words = append(a.words, "--availability-zone", "east", "--cluster-announce-client-port", "1234")
	c.roll(a, serverPath(t), topology.Level)
	c.roll(b, serverPath(t), topology.Level)
	c.expectLevel(topology.LevelFloor)

	// The old node leads the meta group, and encodes the topology anew with a change of its own. If that dropped a field of a
	// card, the card's node would put the field back, at every tick.
	c.await("a transfer", func() bool { return c.tell(old, "CLUSTER", "TRANSFER", old.name, "meta") == nil })
	epoch := c.settle().Topology.Epoch
	testkit.Must(t, old.dial(), "CONFIG", "SET", "slowlog-max-len", "77")
	time.Sleep(time.Second) // five ticks, in which nothing is to happen
	if now := c.settle().Topology.Epoch; now != epoch+1 {
		t.Errorf("one change has taken the epoch from %d to %d", epoch, now)
	}

	c.leadAll(a)
	expectOldFollowerAgrees(c, a, old)
	const refusal = "feature level 7 is required, and the cluster is at level 6: upgrade node "
	if got := testkit.Ask(t, b.dial(), "LSPLICE", "list", "0", "0", "a"); !strings.Contains(got, refusal+old.name+" first") {
		t.Errorf("a command that the old node lacks: %s", got)
	}
	testkit.Must(t, b.dial(), "ACL", "SETUSER", "app", "on", ">secret")
	if got := testkit.Ask(t, b.dial(), "ACL", "SETUSER", "app", "off", "-lsplice"); !strings.Contains(got, refusal+old.name+" first") {
		t.Errorf("a change of a user that the old node cannot read: %s", got)
	}
	c.expectLevel(topology.LevelFloor)
}

func TestCommandThatTheReleaseLacksRaisesTheLevel(t *testing.T) {
	t.Parallel()
	c := startCluster(t, setup{nodes: 1, replicas: 1, fsync: "everysec"})
	n := c.members[0]
	c.await("a write", func() bool { return c.tell(n, "RPUSH", "list", "a", "b") == nil })
	c.expectLevel(topology.LevelFloor)
	testkit.Must(t, n.dial(), "LSPLICE", "list", "1", "0", "between")
	c.expectLevel(topology.LevelDots)
}

// The first write that the last release would misread ends the time in which a node can go back.
func TestReleaseDoesNotStartAboveTheFloor(t *testing.T) {
	t.Parallel()
	c := startCluster(t, setup{nodes: 1, replicas: 1, fsync: "everysec", flags: []string{"--site-id", "1", "--site-password", "secret"}})
	n := c.members[0]
	c.await("a write", func() bool { return c.tell(n, "HSET", "h", "f", "v") == nil })
	c.expectLevel(topology.LevelFloor)
	testkit.Must(t, n.dial(), "HEXPIRE", "h", "1000", "FIELDS", "1", "f")
	c.expectLevel(topology.LevelDots)
	c.killAll(n)
	n.use(releasedPath(t))
	n.start()
	n.mayEnd = true
	c.await("the old version to give up", n.server.ended)
	if !strings.Contains(n.log(), "the cluster is at feature level 7") {
		t.Errorf("the old version does not say why it has ended:\n%s", n.log())
	}
}

// expectOldFollowerAgrees has a new leader run commands that need no level above the floor, and compares the old follower's data.
func expectOldFollowerAgrees(c *cluster, leader, old *node) {
	t, conn := c.t, leader.dial()
	for line := range strings.Lines(`HSETEX {k}h NX FIELDS 2 a 1 b 2 PX 100000000
		HSETEX {k}h XX FIELDS 2 c 3 d 4
		HSETEX {k}h FIELDS 1 e 5 KEEPTTL FNX
		HSETEX {k}h FIELDS 1 d 0 PXAT 1
		HEXPIRE {k}h 100000 FIELDS 1 c NX
		HPEXPIREAT {k}h 9000000000000000000 FIELDS 1 e
		HGETEX {k}h FIELDS 1 a PERSIST
		ZADD {k}z 1 a 2 b
		ZUNIONSTORE {k}u 2 {k}z {k}z AGGREGATE COUNT
		XADD {k}s 1-1 f v
		XADD {k}s 2-1 f v
		XGROUP CREATE {k}s g 0 ENTRIESREAD 9
		XREADGROUP GROUP g one COUNT 1 STREAMS {k}s >
		XREADGROUP GROUP g two CLAIM 0 STREAMS {k}s >
		XADD {k}s IDMP p 1 * f v
		JSON.SET {k}j $ [1]
		BF.ADD {k}b item
		FT.CREATE i PREFIX 1 none SCHEMA t TEXT
		SET foo 1
		CLUSTER FLUSHSLOT 12182
		SET doomed 1
		BULKDEL MATCH doom*
		CONFIG SET notify-keyspace-events KEA maxmemory-policy allkeys-lfu
		ACL SETUSER app on nopass ~app:* +@all -flushall`) {
		testkit.Must(t, conn, strings.Fields(line)...)
	}
	c.await("BULKDEL", func() bool { return testkit.Must(t, conn, "EXISTS", "doomed").Int == 0 })
	follower := old.dial()
	testkit.Must(t, follower, "READONLY")
	for line := range strings.Lines(`HMGET {k}h a b c d e
		HPEXPIRETIME {k}h FIELDS 5 a b c d e
		ZRANGE {k}u 0 -1 WITHSCORES
		XPENDING {k}s g
		XINFO GROUPS {k}s
		JSON.GET {k}j
		BF.EXISTS {k}b item
		FT._LIST
		EXISTS foo
		EXISTS doomed
		CONFIG GET notify-keyspace-events
		ACL USERS`) {
		read := strings.Fields(line)
		want := testkit.Ask(t, conn, read...)
		var got string
		testkit.Eventually(t, testkit.Last(func() string { return line + got + "\nat the old node, and at the leader\n" + want }), func() bool {
			got = testkit.Ask(t, follower, read...)
			return got == want
		})
	}
}
