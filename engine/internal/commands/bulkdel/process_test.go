package bulkdel_test

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

func awaitLoaded(t *testing.T, s *testkit.Server) *testkit.Conn {
	t.Helper()
	c := testkit.Connect(t, s)
	testkit.AwaitReply(t, c, "loading:0", "INFO", "persistence")
	return c
}

func TestReportedDeletionsSurviveTheProcess(t *testing.T) {
	t.Parallel()
	s := testkit.StartBinary(t, "--worker-threads", "3")
	c := awaitLoaded(t, s)
	reported := reportOf(do(t, c, "BULKDEL STATUS "+startSlow(t, c)))["deleted"].Int
	s.Kill()
	s = s.Restart(t)
	c = awaitLoaded(t, s)
	if left := do(t, c, "DBSIZE").Int; left == 0 || left > 20000-reported {
		t.Errorf("%d keys are left after %d were reported as deleted", left, reported)
	}

	// A server that stops ends its jobs, and logs their final counts.
	left := do(t, c, "DBSIZE").Int
	send(t, c, "BULKDEL MATCH old:* RATE 100")
	other := testkit.Connect(t, s)
	testkit.Eventually(t, "a deletion", func() bool { return do(t, other, "DBSIZE").Int < left })
	if err := s.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	again := s.Restart(t)
	_, line, _ := strings.Cut(s.Log(), "state=stopped")
	if _, err := fmt.Sscanf(line, ` deleted=%d denied=0 reason="the server is shutting down"`, &reported); err != nil {
		t.Fatalf("%v: %s", err, s.Log())
	}
	testkit.Expect(t, awaitLoaded(t, again), fmt.Sprint("(integer) ", left-reported), "DBSIZE")
}

func TestReplicaAndFailover(t *testing.T) {
	t.Parallel()
	primary, replica := testkit.StartBinary(t), testkit.StartBinary(t)
	p, r := awaitLoaded(t, primary), awaitLoaded(t, replica)
	host, port, _ := net.SplitHostPort(primary.Addr)
	testkit.Must(t, r, "REPLICAOF", host, port)
	testkit.AwaitReply(t, r, "master_link_status:up", "INFO", "replication")
	fill(t, p, "gone:", 1000)
	testkit.Expect(t, p, "(integer) 1", "WAIT", "1", "0")
	says(t, r, "BULKDEL MATCH *", "READONLY")
	reportOf(do(t, r, "BULKDEL DRYRUN gone:*")).has(t, "matched=1000")
	do(t, p, "BULKDEL MATCH gone:*")
	testkit.Expect(t, p, "(integer) 1", "WAIT", "1", "0")
	testkit.Expect(t, r, "(integer) 0", "DBSIZE")

	id := startSlow(t, p)
	do(t, p, "FAILOVER")
	result := await(t, p, id, ended).has(t, "state=failed")
	if reason := result["reason"].Text(); !strings.HasPrefix(reason, "READONLY") {
		t.Errorf("the job has failed with %q", reason)
	}
	accountsFor(t, r, result)
}

// holdsOnly checks that a cluster has only the 100 keys new:*.
func holdsOnly(t *testing.T, c testkit.Doer) {
	t.Helper()
	do(t, c, "CONFIG SET cluster_proxy all")
	testkit.Expect(t, c, "(integer) 100", "DBSIZE")
	if kept := do(t, c, "KEYS new:*").Elems; len(kept) != 100 {
		t.Errorf("%d of the other keys are left", len(kept))
	}
}

func TestCluster(t *testing.T) {
	t.Parallel()
	cluster := testkit.StartCluster(t, 3, "--cluster-election-timeout", "1000")
	c := cluster.Dial(t, 0)
	fill(t, c, "new:", 100)

	// The job reaches all leaders, as its user, also for a client that follows MOVED.
	fill(t, c, "old:", 2000)
	tenant := cluster.Dial(t, 1)
	do(t, tenant, "ACL SETUSER tenant on nopass ~old:* %R~new:* +bulkdel +scan +unlink +asking")
	do(t, tenant, "AUTH tenant any")
	do(t, tenant, "ASKING")
	reportOf(do(t, tenant, "BULKDEL DRYRUN *")).has(t, "matched=2000 denied=100")
	reportOf(do(t, tenant, "BULKDEL MATCH *")).has(t, "deleted=2000 denied=100")
	holdsOnly(t, c)

	// Keys move from the last shard to the first, which the job has left. A pause holds the job until they have moved.
	fill(t, c, "old:", 2000)
	id := do(t, c, "BULKDEL MATCH old:* RATE 1000 ASYNC").Text()
	await(t, c, id, func(r report) bool { return r["percent"].Int > 25 })
	do(t, c, "CLIENT PAUSE 1000000 WRITE")
	do(t, cluster.Dial(t, 1), "CLUSTER MOVE 16000-16383 0")
	cluster.Await(t, "the slots to move", func(s *topology.Status) bool {
		return s.Topology.Move == nil && len(s.Topology.Slots[0]) == 2
	})
	do(t, c, "CLIENT UNPAUSE")
	await(t, c, id, ended).has(t, "state=done deleted=2000")
	holdsOnly(t, c)

	// The leader of the shard that is being scanned dies.
	fill(t, c, "old:", 2000)
	status := cluster.Settle(t)
	victim := 0
	for node := range 3 {
		if n, err := status.Topology.Find(testkit.NodeName(node)); err == nil && n.ID == status.Leaders[0] {
			victim = node
		}
	}
	c = cluster.Dial(t, (victim+1)%3)
	id = do(t, c, "BULKDEL MATCH old:* RATE 1000 ASYNC").Text()
	await(t, c, id, begun)
	cluster.Kill(t, victim)
	await(t, c, id, ended).has(t, "state=done")
	holdsOnly(t, c)
}

func TestClusterOfOneGroup(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, 1, "--cluster-allow-cross-slot", "--replication-factor", "1").Dial(t, 0)
	fill(t, c, "new:", 100)
	fill(t, c, "old:", 2000)
	reportOf(do(t, c, "BULKDEL DRYRUN old:*")).has(t, "matched=2000")
	reportOf(do(t, c, "BULKDEL MATCH old:*")).has(t, "deleted=2000")
	holdsOnly(t, c)

	// The commands of a job count towards the limit of its user: here BULKDEL, a SCAN and an UNLINK at least.
	do(t, c, "ACL SETUSER tenant on nopass ~* +@all maxops=1000")
	do(t, c, "AUTH tenant any")
	reportOf(do(t, c, "BULKDEL MATCH new:*")).has(t, "deleted=100")
	_, field, _ := strings.Cut(do(t, c, "INFO tenants").Text(), ",commands=")
	var commands int
	if _, err := fmt.Sscanf(field, "%d,", &commands); err != nil || commands < 4 { // INFO counts too
		t.Errorf("%d commands were counted: %v", commands, err)
	}
}
