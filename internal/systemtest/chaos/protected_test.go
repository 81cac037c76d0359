package chaos

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// The client that has connected before stands for one on the node's own machine.
func TestProtectedNodesForwardAndRefuseStrangers(t *testing.T) {
	c, leader, second, _ := startQuiet(t, "--cluster-password", "nodes")
	atLeader, atSecond := testkit.ConnectTo(t, "tcp", leader.address()), testkit.ConnectTo(t, "tcp", second.address())
	for _, conn := range []*testkit.Conn{atLeader, atSecond} {
		testkit.Must(t, conn, "PING")
	}
	for _, conn := range []*testkit.Conn{atLeader, atSecond} {
		testkit.Must(t, conn, "CONFIG", "SET", "protected-mode", "yes")
	}
	testkit.Must(t, atLeader, "CLIENT", "KILL", "TYPE", "normal")
	c.await("a write to be forwarded", func() bool { return testkit.Ask(t, atSecond, "SET", "k", "private") == "OK" })
	for _, first := range []string{"GET k", "PING", "HELLO 3", "AUTH default any", "RESET", "CLUSTER PROXY AS token default 0 2 leader false"} {
		stranger := testkit.ConnectTo(t, "tcp", second.address())
		if reply := testkit.Ask(t, stranger, strings.Fields(first)...); !strings.Contains(reply, "DENIED") && !strings.Contains(reply, "NOPERM CLUSTER PROXY") {
			t.Errorf("%s: %s", first, reply)
		}
		if v, err := stranger.Do("GET", "k"); err == nil {
			t.Errorf("after %s: %s", first, v)
		}
	}
}
