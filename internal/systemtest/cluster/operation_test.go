package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

func TestNodesComeAndGoWhileClientsWrite(t *testing.T) {
	tell(t, 3, "--auto-aof-rewrite-min-size 4kb --cluster-proxy all", func(s story) {
		s.client(a).fill("k", 2000, "v")
		if out, code := s.tool(a, "remove c"); code == 0 || !strings.Contains(out, "add one first") {
			s.Errorf("%v: %s", code, out)
		}
		stop := s.count(b)
		s.Start(s, d, "--cluster-shards", "0")
		balanced := func(st *topology.Status) bool {
			return st.Settled() && st.Topology.Load(st.Self.ID) == 3 && len(st.Led(st.Self.ID)) == 1
		}
		s.Await(s, "three replicas and a lead on each node", balanced)

		s.operate(a, "drain b")
		s.client(b).awaits("INFO keyspace;DBSIZE", `# Keyspace\r\n; 2004`)
		s.operate(a, "drain b --undo")
		s.Await(s, "b to have its share again", balanced)

		s.operate(a, "remove a")
		s.ends(a, 0, "removed from its cluster")
		stop()
		s.agree(b, c, d)
		_ = s.Launch(s, a)
		s.ends(a, 1, "removed from its cluster")
	})
}

func TestLostNodeIsReplaced(t *testing.T) {
	tell(t, 4, "", func(s story) {
		s.client(a).fill("k", 500, "v")
		s.client(a).expect("CONFIG SET cluster-replace-after 0.5", "OK")
		s.Kill(s, a)
		s.Await(s, "all replicas on the others", func(st *topology.Status) bool { return st.Topology.Load(st.Self.ID) == 4 && st.Settled() })
		s.agree(b, c, d)
		s.Start(s, a)
		s.Await(s, "a to have its share again", func(st *topology.Status) bool { return st.Topology.Load(st.Self.ID) == 3 && st.Settled() })
		s.lead(a, "")
		s.client(a).expect("CONFIG SET cluster-proxy all;DBSIZE", "OK; 500")
	})
}

func TestSlotsMoveWhileClientsWrite(t *testing.T) {
	tell(t, 3, "--cluster-proxy all", func(s story) {
		x := s.client(a)
		x.fill("k", 3000, strings.Repeat("v", 1000))
		x.expect("SELECT 3;SET b v EX 9999;HSET {b}h f v;HEXPIRE {b}h 9999 FIELDS 1 f;XADD {b}s 1 f v;XGROUP CREATE {b}s g 0;XREADGROUP GROUP g me STREAMS {b}s >",
			"OK; OK; 1; [1]; 1-0; OK; …")
		const look = "PEXPIRETIME b;HPEXPIRETIME {b}h FIELDS 1 f;XPENDING {b}s g;DBSIZE"
		before := x.ask(look)
		stops := []func(){s.count(a), s.count(b)}
		s.operate(c, "move 0-7999 --to 3")
		s.operate(c, "move 3300,15000-16383 --to 0")
		for _, stop := range stops {
			stop()
		}
		if got := fmt.Sprint(s.Settle(s).Topology.Slots); got != "[[3300 15000-16383] [8000-8191] [8192-12287] [0-3299 3301-7999 12288-14999]]" {
			s.Error(got)
		}
		x.expect(look+";CLUSTER COUNTKEYSINSLOT 3300;CLUSTER GETKEYSINSLOT 3300 9;SELECT 0;DBSIZE", before+"; 3; [b {b}h {b}s]; OK; 3008")
		for words, text := range map[string]string{"move 5-1 --to 1": "want a slot", "move 1 --to 9": "no shard 9", "transfer z": `no node "z"`, "transfer a 7": `no group "7"`} {
			if out, code := s.tool(a, words); code == 0 || !strings.Contains(out, text) {
				s.Errorf("%s: %v: %s", words, code, out)
			}
		}

		// The logs have keys in shards that have them no more.
		s.Kill(s, b)
		s.Start(s, b)
		s.Settle(s)
		s.agree(a, b, c)
	})
}

func TestMoveOutlivesItsLeaders(t *testing.T) {
	tell(t, 3, "--cluster-proxy all", func(s story) {
		x := s.client(c)
		x.fill("{b}", 4000, strings.Repeat("v", 200))
		digest := x.ask("WAIT 2 0;DEBUG DIGEST")
		s.lead(a, "0")
		s.lead(b, "1")
		s.lead(c, "meta")
		// Killed are the source while it copies, the target while it takes, and the source while it forgets.
		for i, step := range []string{"attempt", "attempt", "handed"} {
			x.expect(fmt.Sprint("CLUSTER MOVE 3300 ", 1-i%2), "OK")
			testkit.Eventually(s, step, func() bool {
				status := x.ask("CLUSTER STATUS")
				return strings.Contains(status, step) || !strings.Contains(status, "move")
			})
			s.Kill(s, a)
			s.Start(s, a)
			s.Settle(s)
			x.expect("DBSIZE;WAIT 2 0;DEBUG DIGEST", "4000; "+digest)
		}
		s.agree(a, b, c)
	})
}

func TestStatusAndMetrics(t *testing.T) {
	tell(t, 3, "", func(s story) {
		s.operate(a, "transfer b")
		s.client(a).expect("SET b 1 EX 999;HSET {b}h f v;INFO replication", "OK; 1; …group_0:role=follower,leader=b,term=…")
		table := strings.Join(strings.Fields(s.operate(c, "status --wait")), " ")
		if !matches(table, "ok: 3 nodes, 4 shards, replication factor 3, … b "+s.Nodes[b].Addr+" - up …s 4 4 … 0 b (pinned) … a (…) c (…) 0-4095 …") {
			s.Error(table)
		}
		_, page := s.page(b, "/metrics")
		if metric(page, `hyperkv_group_leader{group="0"}`) != 1 || metric(page, `hyperkv_group_batch_bytes_total{group="0"}`) < 30 {
			s.Error(page)
		}
		manual, _ := os.ReadFile("../../../docs/reference/cluster-operations.md")
		for _, m := range regexp.MustCompile(`# TYPE (hyperkv_(?:group|cluster)_\w+)`).FindAllStringSubmatch(page, -1) {
			if !strings.Contains(string(manual), "`"+m[1]+"`") {
				s.Errorf("docs/reference/cluster-operations.md lacks %s", m[1])
			}
		}
		s.operate(a, "transfer auto")
		s.Await(s, "a lead on each node", func(st *topology.Status) bool { return len(st.Led(st.Self.ID)) > 0 })
	})
}

func TestLocalCluster(t *testing.T) {
	t.Parallel()
	place := testkit.NewCluster(t, 0)
	run := func(words ...string) string {
		cmd := exec.Command("../../../deploy/local-cluster", words...)
		cmd.Env = append(os.Environ(), "BIN="+testkit.Binary(t), "CLUSTER_DIR="+place.Dir(a), "CLUSTER_HOST="+place.Host(a))
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", words, err, out)
		}
		return string(out)
	}
	if out := run("start") + run("kill", "b") + run("start") + run("stop"); !matches(out, "ok: 3 nodes…b has ended\nok: 3 nodes…c has ended\n") {
		t.Error(out)
	}
}
