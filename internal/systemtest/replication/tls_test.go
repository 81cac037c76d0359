package replication

import (
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// Replication goes over TLS in all directions between the two kinds of servers.
func TestReplicationOverTLS(t *testing.T) {
	for _, c := range [][2]string{{"hyperkv", "hyperkv3"}, {"redis", "hyperkv"}, {"hyperkv", "redis"}} {
		t.Run(c[0]+" to "+c[1], func(t *testing.T) {
			files := systemtest.NewTLSFiles(t)
			flags, port := files.ServerFlags(t)
			primary := startNode(t, c[0], flags...)
			more, ownPort := files.ServerFlags(t)
			replica := startNode(t, c[1], more...)
			primary.do(t, "SET", "before", "1")
			replica.do(t, "REPLICAOF", "127.0.0.1", port)
			has := func(key, want string) {
				t.Helper()
				testkit.Eventually(t, "the replica has "+key, func() bool { return replica.do(t, "GET", key) == want })
			}
			has("before", "1")
			large := strings.Repeat("x", 1<<20)
			primary.do(t, "SET", "after", large)
			has("after", large)
			if got := primary.info(t, "slave0"); !strings.Contains(got, "port="+ownPort+",") {
				t.Errorf("the primary knows its replica as %s, and not by port %s", got, ownPort)
			}
		})
	}
}
