package cluster

import (
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

func TestMinReplicasCountsTheFollowersOfTheGroup(t *testing.T) {
	tell(t, 3, "--min-replicas-to-write 2 --cluster-shards 2"+slowToNotice, func(s story) {
		s.lead(a, "")
		x, forwarding := s.client(a), s.client(b)
		forwarding.awaits("SET "+k0+" 1;SET a 1", "OK; OK") // one key of each group: INFO shows the group with the fewest followers
		x.expect("INCR a;INFO replication", "2; …min_slaves_good_slaves:2…")

		s.signal(syscall.SIGSTOP, c)
		x.expect("CONFIG SET min-replicas-max-lag 3600;SET a 3;CONFIG SET min-replicas-max-lag 2", "OK; OK; OK")
		x.awaits("SET a 3", "NOREPLICAS…")
		x.expect("CONFIG SET min-replicas-max-lag 3600", "OK")
		x.awaits("SET a 3", "OK")

		s.Kill(s, c) // which does not wait for the lag
		x.awaits("SET a 3", "NOREPLICAS…")
		for _, y := range []client{x, forwarding} {
			y.expect(`GET a;SET a 4;BLPOP q 0;MULTI;SET a 4;EXEC;FLUSHALL`, "3; NOREPLICAS…; NOREPLICAS…; OK; QUEUED; EXECABORT…NOREPLICAS…; NOREPLICAS…")
			y.expect(`EVAL "return redis.call('set', 'a', 4)" 1 a;EVAL "#!lua\nreturn 1" 1 a;EVAL "return redis.call('get', 'a')" 1 a`, "NOREPLICAS…; NOREPLICAS…; 3")
		}
		x.expect("INFO replication;CONFIG SET min-replicas-to-write 1;INCR a", "…min_slaves_good_slaves:1…; OK; 4")
	})
}

func TestLostGroupKeepsNoClientFromTheOthers(t *testing.T) {
	tell(t, 3, "--replication-factor 2 --cluster-require-full-coverage no", func(s story) {
		s.lead(a, "") // shard 0 with b, and shard 2 with c
		x := s.client(a)
		x.expect("SET "+k0+" lost;SET "+k2+" kept", "OK; OK")
		s.Kill(s, b)
		testkit.Eventually(s, "shard 0 to be lost", func() bool { return matches(s.client(a).ask("GET "+k0), "CLUSTERDOWN…") })
		x.awaits("CLUSTER INFO;DBSIZE;SCAN 0;KEYS *;RANDOMKEY;GET "+k2, "cluster_state:ok…; 1; [0 [d]]; [d]; d; kept")
		x.expect("FLUSHALL", "CLUSTERDOWN…")
		testkit.Eventually(s, "readiness", func() bool { status, _ := s.page(a, "/readyz"); return status == http.StatusOK })

		x.expect("CONFIG SET cluster-require-full-coverage yes;CLUSTER INFO;DBSIZE;GET "+k2, "OK; cluster_state:fail…; CLUSTERDOWN…; kept")
		if status, text := s.page(a, "/readyz"); status != http.StatusServiceUnavailable {
			s.Errorf("/readyz: %d %s", status, text)
		}
	})
}

// The leader is paused, so the forwarded write is under way for as long as the story wants.
func TestStoppingNodeAnswersForwardedCommands(t *testing.T) {
	tell(t, 3, "--cluster-shards 1 --shutdown-timeout 600"+slowToNotice, func(s story) {
		s.lead(a, "")
		leader, x, blocked, late := s.client(a), s.client(b), s.client(b), s.client(b)
		blocked.send("BLPOP q 0")
		leader.awaits("INFO clients", "…blocked_clients:1…")
		leader.expect("CLIENT PAUSE 600000 WRITE", "OK")
		x.send("INCR n")
		leader.awaits("INFO clients", "…blocked_clients:2…")
		s.signal(syscall.SIGTERM, b)
		s.logs(b, "stopping")
		testkit.Eventually(s, "the node to take no more commands", func() bool {
			late.send("PING")
			_, err := late.Receive(500 * time.Millisecond)
			return err != nil
		})
		leader.expect("CLIENT UNPAUSE", "OK")
		x.hears("1")
		s.ends(b, 0, "stopped")
		blocked.hears("(closed)")
	})
}

// The old node had the only replica of a shard, so the new node cannot take that over, and both stay in the topology.
func TestForgetSparesTheHealthyNamesake(t *testing.T) {
	tell(t, 3, "--replication-factor 1 --cluster-shards 3", func(s story) {
		old := s.Settle(s).Self.ID
		s.Kill(s, c)
		if err := os.RemoveAll(s.Dir(c)); err != nil {
			s.Fatal(err)
		}
		s.Start(s, c)
		s.Await(s, "two nodes called c", func(st *topology.Status) bool {
			return len(st.Topology.Nodes) == 4 && !st.Reports[old].Reachable && st.Reports[st.Topology.Nodes[3].ID].Reachable
		})
		x := s.client(a)
		x.awaits("CLUSTER FORGET c", "OK")
		if status := x.ask("CLUSTER STATUS"); strings.Count(status, "leaving") != 1 {
			s.Error(status)
		}
	})
}
