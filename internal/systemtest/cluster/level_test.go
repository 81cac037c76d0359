package cluster

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// Each case has a new cluster, since the level never falls. Package chaos has the clusters with older nodes.
func TestFirstNewerCommandRaisesTheLevel(t *testing.T) {
	single := testkit.StartBinary(t, "--repl-diskless-sync-delay", "0")
	source := testkit.Connect(t, single)
	testkit.Must(t, source, "XADD", "plain", "1-1", "f", "v")
	id := testkit.Must(t, source, "XADD", "annexed", "IDMP", "p", "1", "*", "f", "v").Text()
	plain, annexed := testkit.Must(t, source, "DUMP", "plain").Text(), testkit.Must(t, source, "DUMP", "annexed").Text()

	// do sends commands in one pipeline, and expects no error.
	do := func(t *testing.T, conn *testkit.Conn, lines ...string) {
		t.Helper()
		for _, line := range lines {
			if err := conn.Send(strings.Fields(line)...); err != nil {
				t.Fatal(err)
			}
		}
		for _, line := range lines {
			if v, err := conn.Receive(testkit.Patience); err != nil || strings.Contains(v.String(), "(error)") {
				t.Fatalf("%s: %v %v", line, v, err)
			}
		}
	}
	f := func(name string, first func(*testing.T, *testkit.Conn), flags ...string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn := testkit.StartCluster(t, 1, append(flags, "--replication-factor", "1", "--cluster-shards", "1")...).Dial(t, 0)
			expectLevel := func(level int) {
				t.Helper()
				s, err := topology.DecodeStatus([]byte(testkit.Must(t, conn, "CLUSTER", "STATUS").Text()))
				if err != nil || s.Topology.Level != level {
					t.Fatalf("want level %d: %+v %v", level, s.Topology, err)
				}
			}
			testkit.Must(t, conn, "RESTORE", "s", "0", plain)
			do(t, conn, "XADD s MAXLEN ~ 100 * IDMP v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c CLAIM 0 STREAMS s >",
				"MULTI", "XCFGSET s IDMP-MAXSIZE 5", "DISCARD", "ACL SETUSER app on +@all", "CONFIG SET notify-keyspace-events KEA")
			expectLevel(topology.FirstLevel)
			first(t, conn)
			expectLevel(topology.SecondLevel)
		})
	}
	pipeline := func(lines ...string) func(*testing.T, *testkit.Conn) {
		return func(t *testing.T, conn *testkit.Conn) { do(t, conn, lines...) }
	}
	f("pipeline", func(t *testing.T, conn *testkit.Conn) {
		do(t, conn, "DEL s", "XADD s MAXLEN ~ 100 IDMPAUTO p * f v", "RENAME s {s}renamed")
	})
	f("transaction", pipeline("WATCH s", "MULTI", "XNACK s g FAIL IDS 1 1-1", "EXEC"))
	const script = "redis.call('INCR','{s}n');redis.call('XCFGSET',KEYS[1],'IDMP-MAXSIZE',5)"
	f("script", func(t *testing.T, conn *testkit.Conn) {
		do(t, conn, "EVAL "+script+" 1 s")
		testkit.Expect(t, conn, `"1"`, "GET", "{s}n")
	})
	f("script in a transaction", pipeline("MULTI", "EVAL "+script+" 1 s", "EXEC"))
	f("restore", func(t *testing.T, conn *testkit.Conn) { testkit.Must(t, conn, "RESTORE", "k", "0", annexed) })
	f("user", pipeline("ACL SETUSER app -bulkdel"))
	f("setting", pipeline("CONFIG SET notify-keyspace-events KEAo"))
	file := filepath.Join(t.TempDir(), "users.acl")
	write := func(t *testing.T, text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(t, "")
	f("file of users", func(t *testing.T, conn *testkit.Conn) {
		write(t, "user tenant on nopass db=1 +@all\n")
		do(t, conn, "ACL LOAD")
	}, "--aclfile", file)
	f("replication", func(t *testing.T, conn *testkit.Conn) {
		host, port, _ := net.SplitHostPort(single.Addr)
		testkit.Must(t, conn, "REPLICAOF", host, port)
		testkit.AwaitReply(t, conn, id, "XRANGE", "annexed", "-", "+")
	})
}
