package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// slowToNotice leaves a story time to write to a leader that has lost its majority.
const slowToNotice = " --cluster-election-timeout 1500"

// Nobody hears of a write that the group has not taken: not its writer, a reader, or a subscriber.
func TestReadOfLostWriteClosesConnection(t *testing.T) {
	tell(t, 3, "--notify-keyspace-events K$"+slowToNotice, func(s story) {
		s.lead(a, "")
		writer, reader, listener, bystander := s.client(a), s.client(a), s.client(a), s.client(a)
		writer.expect("SET a old;WAIT 2 0", "OK; 2")
		listener.expect("PSUBSCRIBE *", "[psubscribe * 1]")
		s.Kill(s, b)
		s.Kill(s, c)
		writer.send(`EVAL "redis.call('set', 'a', 'lost') redis.call('set', '{a}2', 1) redis.call('publish', 'news', 'lost')" 1 a`)
		bystander.awaits("INFO keyspace", "…keys=2…")
		reader.send("GET a")
		writer.hears("(closed)")
		reader.hears("(closed)")

		s.signal(syscall.SIGSTOP, a)
		s.Start(s, b)
		s.Start(s, c)
		s.client(b).awaits("GET a", "old")
		s.signal(syscall.SIGCONT, a)
		s.Settle(s)
		bystander.expect("MGET a {a}2;PUBLISH news next", "[old (nil)]; 1")
		listener.hears("[pmessage * news next]")
		s.agree(a, b, c)
	})
}

func TestGroupWithoutQuorumLeavesOthersAlone(t *testing.T) {
	tell(t, 3, "--replication-factor 2 --worker-threads 1"+slowToNotice, func(s story) {
		s.lead(a, "") // shard 0 with b, and shard 2 with c
		stuck, other := s.client(a), s.client(a)
		s.signal(syscall.SIGSTOP, b)
		stuck.send("SET b 1;PING")
		other.awaits("INFO keyspace", "…keys=1…")
		other.expect("SET d 1;GET d;INFO cluster", "OK; 1; …cluster_undecided_disconnections:0…")
		s.signal(syscall.SIGCONT, b)
		stuck.hears("OK")
		stuck.hears("PONG")
	})
}

func TestRollingRestartFailsNoCommand(t *testing.T) {
	tell(t, 3, "--auto-aof-rewrite-min-size 4kb", func(s story) {
		for node := range 3 {
			stop := s.count((node + 1) % 3)
			s.signal(syscall.SIGTERM, node)
			s.ends(node, 0, "stopped")
			s.Start(s, node)
			testkit.Eventually(s, "readiness", func() bool { status, _ := s.page(node, "/readyz"); return status == http.StatusOK })
			s.Settle(s)
			stop()
		}
		s.agree(a, b, c)
	})
}

// Whoever restarts nodes by /readyz alone stops the next one at once, so a node must have all that it has missed by then.
func TestReadyNodeHasCaughtUp(t *testing.T) {
	tell(t, 3, "", func(s story) {
		for _, prefix := range []string{"restarted", "replaced"} {
			s.signal(syscall.SIGTERM, c)
			s.ends(c, 0, "stopped")
			if prefix == "replaced" {
				if err := os.RemoveAll(s.Dir(c)); err != nil {
					s.Fatal(err)
				}
			}
			x := s.client(a)
			x.fill(prefix, 1000, "value")
			s.agree(a, b)
			want := x.ask("DEBUG DIGEST")
			s.Start(s, c)
			testkit.Eventually(s, "readiness", func() bool { status, _ := s.page(c, "/readyz"); return status == http.StatusOK })
			s.client(c).expect("DEBUG DIGEST", want)
		}
	})
}

func TestNodeServesWithoutLeadsDuringShutdownDelay(t *testing.T) {
	tell(t, 3, "--shutdown-delay 1h", func(s story) {
		s.lead(a, "")
		stop := s.count(a)
		s.signal(syscall.SIGTERM, a)
		s.client(a).awaits("INFO cluster", "…cluster_groups_led:0…")
		if status, text := s.page(a, "/readyz"); status != http.StatusServiceUnavailable || !strings.Contains(text, "about to stop") {
			s.Errorf("/readyz: %d %s", status, text)
		}
		s.client(a).expect("SET a 1;GET a;CLUSTER SLOTS;GET a", "OK; 1; …; MOVED…")
		stop()
		s.client(a).send("SHUTDOWN")
		s.ends(a, 0, "stopped")
	})
}

func TestLostDataDirectory(t *testing.T) {
	tell(t, 3, "--auto-aof-rewrite-min-size 1kb", func(s story) {
		s.client(a).fill("k", 1000, "v")
		before := s.Settle(s).Self.ID
		s.Kill(s, c)
		refuses := func(text string, flags ...string) {
			s.Helper()
			_ = s.Launch(s, c, flags...)
			s.ends(c, 1, text)
		}
		refuses(`belongs to node "c"`, "--node-id", "x")
		refuses("belongs to a node of a cluster", "--enable-clustering=no", "--join", "")
		_ = s.Launch(s, c, "--enable-clustering=no")
		s.ends(c, 78, "cluster_join needs enable_clustering")
		refuses("databases is 4 on this node and 16", "--databases", "4")
		os.RemoveAll(filepath.Join(s.Dir(c), "cluster", "raft"))
		refuses("its Raft log is gone")
		os.RemoveAll(s.Dir(c))
		s.Start(s, c, "--join", "") // the others find it
		s.logs(a, "has come back without its data directory")
		s.Await(s, "the old c to be forgotten", func(st *topology.Status) bool { return st.Topology.Node(before) == nil && st.Settled() })
		s.agree(a, b, c)
	})
}

func TestNodesThatDoNotFit(t *testing.T) {
	tell(t, 3, "--cluster-password secret", func(s story) {
		for flags, text := range map[string]string{
			"--node-id b":                        `both have the node_id "b"`,
			"--databases 4":                      "databases is 4 on this node and 16 in the cluster",
			"--cluster-election-timeout 500":     "cluster_election_timeout is 500 on this node and 1500",
			"--cluster-announce-ip " + s.Host(b): "announce the same address",
		} {
			_ = s.Launch(s, d, strings.Fields(flags)...)
			s.ends(d, 1, text)
		}
		for flags, text := range map[string]string{ // wrong whatever the cluster is like
			"--node-id a#1": "node_id: in a cluster",
			"--port 60000":  "cluster_port would be 70000",
			"--tls-cluster": "tls_cluster needs",
		} {
			_ = s.Launch(s, d, strings.Fields(flags)...)
			s.ends(d, 78, text)
		}
		for flags, text := range map[string]string{
			"--cluster-name other":      "belongs to cluster",
			"--cluster-password other":  "different passwords",
			"--join " + s.Host(d):       "replication_factor is 3, and 1 of these nodes are there",
			"--join " + s.Nodes[a].Addr: "no node of a HyperKV cluster: check the port",
		} {
			s.Start(s, d, strings.Fields(flags)...)
			s.client(d).awaits("SET a 1", "CLUSTERDOWN this node belongs to no cluster yet…"+text+"…")
			s.Kill(s, d)
		}

		s.signal(syscall.SIGSTOP, c)
		if err := errors.Join(os.RemoveAll(s.Dir(d)), os.CopyFS(s.Dir(d), os.DirFS(s.Dir(c)))); err != nil {
			s.Fatal(err)
		}
		s.signal(syscall.SIGCONT, c)
		_ = s.Launch(s, d, "--node-id", "c")
		s.ends(d, 1, "data_dir is a copy")
		if st := s.Settle(s); st.Topology.Epoch != 1 {
			s.Errorf("the topology has changed: %+v", st.Topology)
		}
	})
}

func TestNodesShowCertificates(t *testing.T) {
	ours, theirs := testkit.NewAuthority(t, "ours"), testkit.NewAuthority(t, "theirs")
	own, stranger := ours.Sign("node"), theirs.Sign("node")
	flags := fmt.Sprintf("--tls-cluster --tls-port 7420 --tls-auth-clients no --tls-ca %s --tls-cert %s --tls-key %s", ours.File, own.CertFile, own.KeyFile)
	tell(t, 3, flags, func(s story) {
		s.lead(a, "")
		s.client(b).expect("SET a 1;GET a", "OK; 1")
		s.client(a).expect("CLIENT LIST", "…laddr="+s.Host(a)+":7420…")
		waiter := s.client(b) // whose node withdraws the command by closing one side of a TLS connection
		id := waiter.ask("CLIENT ID")
		waiter.send("BLPOP q 0")
		s.client(a).inline().AwaitBlocked(1)
		s.client(b).expect("CLIENT UNBLOCK "+id, "1")
		waiter.hears("(nil)")
		s.Start(s, d, "--tls-cert", stranger.CertFile, "--tls-key", stranger.KeyFile)
		s.logs(a, "certificate")
		s.client(d).expect("GET a", "CLUSTERDOWN…")
	})
}
