package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// refuses runs hyperkv cluster, which must fail with a message.
func (s story) refuses(node int, words, text string) {
	s.Helper()
	if out, code := s.tool(node, words); code == 0 || !strings.Contains(out, text) {
		s.Errorf("hyperkv cluster %s: exit code %d, want %q\n%s", words, code, text, out)
	}
}

// TestStoryGrow runs the commands of the manual, while a client counts through node b.
func TestStoryGrow(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.NewCluster(t, 0, "--cluster-election-timeout", "1000", "--cluster-proxy", "all")}
	_, section, _ := strings.Cut(systemtest.Read(t, "../../../docs/cluster-runbook.md"), "\n### From one node to three\n")
	section, _, _ = strings.Cut(section, "\n### ")
	hosts := strings.NewReplacer("10.0.0.1", s.Host(a), "10.0.0.2", s.Host(b), "10.0.0.3", s.Host(c))
	stop, commands := func() {}, 0
	for line := range strings.Lines(hosts.Replace(section)) {
		line, _, _ = strings.Cut(line, "#")
		switch words := strings.Fields(line); {
		case strings.HasPrefix(line, "hyperkv --enable-clustering --node-id "):
			node := int(words[3][0] - 'a')
			isNew := node == len(s.Nodes)
			s.Start(t, node, words[1:]...)
			if s.client(node).awaits("SET ready 1", "OK"); isNew && node == a {
				s.client(a).fill("k", 1000, "v")
			}
		case strings.HasPrefix(line, "hyperkv cluster set "):
			systemtest.Succeeds(t, append(words[1:], "--port", fmt.Sprint(testkit.NodePort))...)
			stop = s.count(b)
		case strings.HasPrefix(line, "hyperkv cluster "):
			systemtest.Succeeds(t, append(words[1:], "--port", fmt.Sprint(testkit.NodePort))...)
		case strings.TrimSpace(line) == "redis-cli -h "+s.Host(a)+" shutdown":
			s.client(a).expect("SHUTDOWN", "(closed)")
			s.ends(a, 0, "")
		case strings.HasPrefix(line, "hyperkv "), strings.HasPrefix(line, "redis-cli "):
			t.Fatalf("the test cannot run %q", line)
		default:
			continue
		}
		commands++
	}
	stop()
	st := s.Settle(t)
	if commands != 8 || st.Topology.ShardsInUse() != 4 || st.ReadyCopies() != 3 {
		t.Fatalf("after %d commands: %+v", commands, st.Topology)
	}
	for _, n := range st.Topology.Nodes {
		if len(st.Led(n.ID)) == 0 || st.Reports[n.ID].ElectionMillis != 1500 {
			t.Errorf("node %s: %+v", n.ID, st.Reports[n.ID])
		}
	}
	s.agree(a, b, c)
	s.client(c).expect("DBSIZE;WAIT 2 60000;INFO cluster", "1005; 2; …cluster_groups:4…cluster_replication_factor:3…")
	if _, page := s.page(b, "/metrics"); !strings.Contains(page, `hyperkv_group_term{group="3"}`) || !strings.Contains(page, `hyperkv_group_term{group="meta"}`) {
		t.Error(page)
	}
}

func TestOneCopyToThreeAndBack(t *testing.T) {
	tell(t, 3, "--replication-factor 1 --cluster-shards 3 --cluster-proxy all", func(s story) {
		x := s.client(a)
		x.fill("k", 3000, strings.Repeat("v", 4000))
		x.expect("CONFIG SET maxmemory 11mb", "OK")
		s.Await(s, "the reports of memory", func(st *topology.Status) bool {
			return st.Reports[st.Topology.Nodes[b].ID].DataBytes > 3<<20
		})
		s.refuses(a, "set replication-factor 3", "of the max_memory of node")
		s.refuses(a, "set replication-factor 0", "from 1 to 99")
		s.refuses(a, "set replication-factor three", "not an integer")
		s.refuses(a, "set databases 3", `no cluster setting "databases"`)
		x.expect("CLUSTER SET REPLICATION-FACTOR 3 NOW;CONFIG SET maxmemory 0", "ERR syntax error; OK")

		stop := s.count(b)
		s.operate(a, "set replication-factor 3 --force")
		s.logs(c, "replication_factor differs from the cluster's")
		x.expect("SET w 1;WAIT 2 60000;MULTI;WAIT 2 0;EXEC;CLUSTER INFO", "OK; 2; OK; QUEUED; [1]; …cluster_copies:3…cluster_replication_factor:3…")
		stop()
		s.agree(a, b, c)

		stop = s.count(b)
		s.operate(a, "set replication-factor 1")
		stop()
		x.expect("SET w 2;WAIT 1 100;MULTI;WAIT 1 0;EXEC;DBSIZE", "OK; 0; OK; QUEUED; [0]; 3009")
		s.Await(s, "one replica on each node", func(st *topology.Status) bool { return len(st.Reports[st.Self.ID].Replicas) == 2 })
	})
}

// The data fills most of max_memory, so a leader with a wrong share of it would refuse writes.
func TestReshardToFewerShards(t *testing.T) {
	tell(t, 3, "--cluster-proxy all --max-memory 25mb --eviction-policy noeviction", func(s story) {
		x := s.client(a)
		x.fill("k", 5000, strings.Repeat("v", 4000))
		s.refuses(a, "reshard 5", "restart each node with cluster_shards 5 first")
		s.refuses(a, "reshard 0", "1 to 64 shards")
		stop := s.count(b)
		x.expect("CLUSTER RESHARD 3;CLUSTER MOVE 0 1", "OK; ERR the slots are being spread over 3 shards…")
		if out := s.operate(c, "reshard 3"); !strings.Contains(out, "spread evenly over 3 shards") {
			s.Error(out)
		}
		stop()
		st := s.Settle(s)
		if leaders := st.Leaders[:3]; leaders[0] == leaders[1] || leaders[1] == leaders[2] || leaders[0] == leaders[2] {
			s.Errorf("the shards with slots are led by %v", leaders)
		}
		s.agree(a, b, c)
		x.expect("DBSIZE", "5004")
		if out := s.operate(a, "status"); !strings.Contains(out, "the slots are in 3 of the shards") {
			s.Error(out)
		}
		x.expect("FLUSHALL;DBSIZE", "OK; 0")
	})
}

func TestShardsAreAddedToABackend(t *testing.T) {
	tell(t, 1, "--replication-factor 1 --cluster-shards 2 --storage-backend lmdb --cluster-election-timeout 300 --cluster-proxy all", func(s story) {
		restart := func(flags ...string) {
			if err := s.Nodes[a].Signal(syscall.SIGTERM); err != nil {
				s.Fatal(err)
			}
			s.ends(a, 0, "")
			if out := systemtest.Succeeds(s, "check", s.Dir(a)); strings.Count(out, "group meta: ") != 1 {
				s.Error(out)
			}
			s.Start(s, a, flags...)
			s.Settle(s)
			s.logs(a, "checkpoint loaded")
		}
		s.client(a).fill("k", 1000, "v")
		digest := s.client(a).ask("DEBUG DIGEST")
		restart("--cluster-shards", "3")
		file := filepath.Join(s.Dir(a), "cluster", "topology.json")
		before := systemtest.Read(s, file)
		s.operate(a, "reshard 3")
		restart() // with the old setting
		s.client(a).expect("DBSIZE;DEBUG DIGEST;INFO cluster", "1000; "+digest+"; …cluster_groups:3…")

		// A node that hears of the new shards only after a start without room for them is not locked out.
		s.Kill(s, a)
		if err := os.WriteFile(file, []byte(before), 0o600); err != nil {
			s.Fatal(err)
		}
		_ = s.Launch(s, a)
		s.ends(a, 1, "has made room for 2 before it knew that")
		s.Start(s, a)
		s.Settle(s)
		s.client(a).expect("DBSIZE;DEBUG DIGEST", "1000; "+digest)
	})
}

// The operator has forgotten the backend of a new node, which would evict what does not fit.
func TestNodeWithoutABackendGetsNoCopiesThatItCannotHold(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.NewCluster(t, 3, "--cluster-election-timeout", "1500", "--max-memory", "24mb", "--eviction-policy", "allkeys-lru")}
	for node := a; node <= c; node++ {
		s.Start(t, node, "--storage-backend", "lmdb")
	}
	s.Settle(t)
	s.client(a).fill("key", 3000, strings.Repeat("v", 20_000))
	s.Start(t, d)
	testkit.Eventually(t, "a warning", func() bool {
		out, _ := s.tool(a, "status")
		return strings.Contains(out, "node d holds no data, because its max_memory is too low")
	})
	for i, reader := 0, s.client(d); i < 3000; i++ {
		reader.expect(fmt.Sprint("EXISTS key", i), "1")
	}
}

// The keys take about 22 MB of memory, and their values 60 MB more.
func TestNodeWithABackendGetsOnlyCopiesWhoseKeysItCanHold(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.NewCluster(t, 1, "--cluster-election-timeout", "1500", "--replication-factor", "1", "--cluster-shards", "1", "--storage-backend", "lmdb")}
	s.Start(t, a, "--max-memory", "64mb")
	s.Settle(t)
	s.client(a).fill(strings.Repeat("k", 1000), 20_000, strings.Repeat("v", 3000))
	s.Start(t, b, "--max-memory", "16mb")
	s.client(a).awaits("CLUSTER INFO", "…cluster_known_nodes:2…")
	testkit.Eventually(t, "the refusal of a second copy", func() bool {
		out, code := s.tool(a, "set replication-factor 2")
		if code == 0 {
			t.Fatal(out)
		}
		return strings.Contains(out, "(16 MiB, which holds the keys of")
	})
	s.Kill(t, b)
	s.Start(t, b, "--max-memory", "48mb")
	testkit.Eventually(t, "the second copy", func() bool {
		_, code := s.tool(a, "set replication-factor 2")
		return code == 0
	})
}
