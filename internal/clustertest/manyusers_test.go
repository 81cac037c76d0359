package clustertest_test

import (
	"fmt"
	"runtime"
	"testing"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// The test counts the allocations of the whole process, so it runs beside no other.
func TestChangeOfOneUserAmongMany(t *testing.T) {
	testkit.Slow(t)
	cluster := clustertest.Start(t, nodes, nil)
	const many, changes = 5000, 20
	conn := cluster.Dial(a)
	testkit.Must(t, conn, "MULTI")
	for i := range many {
		testkit.Must(t, conn, "ACL", "SETUSER", fmt.Sprint("user", i), "on", "nopass", "~*")
	}
	testkit.Must(t, conn, "EXEC")
	change := func(node, user int) {
		testkit.Must(t, cluster.Dial(node), "ACL", "SETUSER", fmt.Sprint("user", user), ">secret")
	}
	fewest := ^uint64(0) // of which the chores of idle nodes are the smallest part
	for user := range changes {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		change(user%nodes, user)
		runtime.ReadMemStats(&after)
		fewest = min(fewest, after.Mallocs-before.Mallocs)
	}
	if t.Logf("%d allocations", fewest); fewest > many {
		t.Error("a change allocates for each user")
	}

	knows := func(node, user int) {
		t.Helper()
		testkit.AwaitReply(t, cluster.Dial(node), "WRONGPASS", "AUTH", fmt.Sprint("user", user), "guess")
		testkit.Expect(t, cluster.Dial(node), "OK", "AUTH", fmt.Sprint("user", user), "secret")
		testkit.Expect(t, cluster.Dial(node), "OK", "AUTH", fmt.Sprint("user", many-1), "any")
	}
	cluster.Stop(c)
	cluster.Await(a, "leaders", (*topology.Status).Serves)
	for user := range changes {
		change(a, changes+user)
	}
	cluster.Restart(c)
	knows(c, 2*changes-1)
	cluster.Settle()
	change(c, 2*changes)
	for node := range nodes {
		cluster.Kill(node)
	}
	cluster.Restart(a) // alone, with only its files
	knows(a, 2*changes)
	operate(t, cluster, recoverAlone, "")
	change(a, 2*changes+1)
	cluster.Restart(a)
	cluster.Settle()
	knows(a, 2*changes+1)
}
