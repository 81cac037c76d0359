package clustertest_test

import (
	"strings"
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

// raising are commands that need the second level, in each way that a command can take. The stream s must exist.
var raising = []string{
	"XADD s IDMPAUTO p * f v", "MULTI;XCFGSET s IDMP-MAXSIZE 5;EXEC", "EVAL return(redis.call('XCFGSET',KEYS[1],'IDMP-MAXSIZE',5)) 1 s",
	"ACL SETUSER shop db=1", "MULTI;ACL SETUSER shop db=1;EXEC", "CONFIG SET maxmemory-policy allkeys-lrm", "CONFIG SET loglevel notice maxmemory-policy allkeys-lrm",
}

func TestLevelStaysThroughFailuresAndAHold(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, nil)
	cluster.Lead(a)
	testkit.Must(t, cluster.Dial(a), "XADD", "s", "5-5", "f", "v")
	testkit.Must(t, cluster.Dial(a), "SET", "text", "v")
	refuses := func(commands, want string) {
		t.Helper()
		for _, node := range []int{a, b} {
			if got := lastReply(t, cluster.Dial(node), commands); !strings.Contains(got, want) || cluster.Status(node).Topology.Level != topology.FirstLevel {
				t.Fatalf("%s: %s, at level %d", commands, got, cluster.Status(node).Topology.Level)
			}
		}
	}
	for commands, want := range map[string]string{
		"XNACK missing g FAIL IDS 1 1-1": "NOGROUP", "XCFGSET missing IDMP-MAXSIZE 5": "ERR", "XCFGSET s IDMP-MAXSIZE many": "ERR", "XIDMPRECORD s p i 9-9": "ERR",
		"XADD text IDMPAUTO p * f v": "WRONGTYPE", "XADD missing NOMKSTREAM IDMPAUTO p * f v": "(nil)", "MULTI;XCFGSET text IDMP-MAXSIZE 5;EXEC": "WRONGTYPE",
		"EVAL return(redis.call('XCFGSET',KEYS[1],'IDMP-MAXSIZE',5)) 1 text": "WRONGTYPE", "ACL SETUSER shop db=1 nonsense": "ERR",
		"CONFIG SET maxmemory-policy allkeys-lrm timeout soon": "ERR", "MULTI;CONFIG SET maxmemory-policy allkeys-lrm timeout soon;EXEC": "ERR",
		"CONFIG UNSET timeout nonsense": "ERR", "CONFIG UNSET timeout": "OK", "CLUSTER RESHARD 9": "room",
	} {
		refuses(commands, want)
	}
	operate(t, cluster, "set feature-level hold", "")
	for _, commands := range append([]string{"CLUSTER RESHARD 1", "CLUSTER SET REPLICATION-FACTOR 2", "CONFIG UNSET timeout"}, raising...) {
		refuses(commands, "an operator holds the level")
	}
	if out := operate(t, cluster, "status", ""); !strings.Contains(out, "feature level 1, held") {
		t.Error(out)
	}
	operate(t, cluster, "set feature-level auto", "")
	if got := lastReply(t, cluster.Dial(b), raising[0]); cluster.Status(a).Topology.Level != topology.SecondLevel {
		t.Error(got)
	}
}

func TestCommandThatSucceedsRaisesTheLevel(t *testing.T) {
	t.Parallel()
	for _, commands := range raising {
		cluster := clustertest.Start(t, 1, map[string]string{"replication_factor": "1", "event_loops": "1", "cluster_shards": "1"})
		got := lastReply(t, cluster.Dial(a), "XADD s * f v;"+commands)
		if level := cluster.Status(a).Topology.Level; strings.Contains(got, "level") || level != topology.SecondLevel {
			t.Errorf("%s: %s, at level %d", commands, got, level)
		}
		cluster.Stop(a)
	}
}
