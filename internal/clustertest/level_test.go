package clustertest_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// lastReply sends commands that semicolons part, and returns the reply of the last.
func lastReply(t *testing.T, conn *testkit.Conn, commands string) (reply string) {
	t.Helper()
	for command := range strings.SplitSeq(commands, ";") {
		reply = testkit.Ask(t, conn, strings.Fields(command)...)
	}
	return reply
}

// The commands that raise the level are tested with the toy type of package datatypetest.
func TestHoldKeepsOnlyWhatIsAboveTheFloor(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, nil)
	cluster.Lead(a)
	operate(t, cluster, "set feature-level hold", "")
	for commands, want := range map[string]string{
		"XADD s IDMP p 1 * f v;XLEN s": "1", "ACL SETUSER shop db=1": "OK", "CONFIG SET bf-initial-size 7;CONFIG UNSET bf-initial-size": "OK",
		"JSON.SET j $ 1": "OK", "BF.ADD b item": "1", "FT.CREATE i LANGUAGE chinese SCHEMA t TEXT": "OK",
		"LSPLICE l 0 0 a": "an operator holds the level", "MULTI;LSPLICE l 0 0 a;EXEC": "an operator holds the level",
		"ACL SETUSER u -lsplice": "an operator holds the level", "ACL SETUSER v (+LSPLICE|key)": "an operator holds the level",
		"ACL SETUSER w -crdt.clear;ACL GETUSER w": "(nil)", "ACL SETUSER x -lsplice +@all -bf.addhashes": "OK",
	} {
		if got := lastReply(t, cluster.Dial(b), commands); !strings.Contains(got, want) {
			t.Errorf("%s: %s", commands, got)
		}
	}
	if out := operate(t, cluster, "status", ""); !strings.Contains(out, fmt.Sprintf("feature level %d, held", topology.LevelFloor)) {
		t.Error(out)
	}
	operate(t, cluster, "set feature-level auto", "")
	if got := lastReply(t, cluster.Dial(b), "LSPLICE l 0 0 a"); !strings.Contains(got, "no such key") {
		t.Error(got)
	}
}

func TestUserWithANewCommandRaisesTheLevel(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, nil)
	cluster.Lead(a)
	testkit.Must(t, cluster.Dial(b), "ACL", "SETUSER", "app", "-lsplice")
	for node := range nodes { // any of which may tell the status
		testkit.AwaitReply(t, cluster.Dial(node), "-lsplice", "ACL", "GETUSER", "app")
	}
	if out := operate(t, cluster, "status", ""); !strings.Contains(out, fmt.Sprintf("feature level %d", topology.Level)) {
		t.Error(out)
	}
}

// Changes that wait together are tried together.
func TestUserAboveAHeldLevelFailsAlone(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, nil)
	cluster.Lead(a)
	operate(t, cluster, "set feature-level hold", "")
	var clients sync.WaitGroup
	for i := range 16 {
		conn, rule, want := cluster.Dial(b), "-get", "OK"
		if i%2 == 1 {
			rule, want = "-lsplice", "an operator holds the level"
		}
		clients.Go(func() {
			if reply, err := conn.Do("ACL", "SETUSER", fmt.Sprint("user", i), rule); err != nil || !strings.Contains(reply.String(), want) {
				t.Errorf("%s: %v, %v", rule, reply, err)
			}
		})
	}
	clients.Wait()
}
