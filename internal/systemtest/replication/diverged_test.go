package replication

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A watchedReplica is a HyperKV with an admin port, and a primary in its settings.
type watchedReplica struct {
	*node
	admin string
	flags []string
}

func startWatchedReplica(t *testing.T, primary *node, flags ...string) *watchedReplica {
	t.Helper()
	port := strconv.Itoa(testkit.FreePort(t))
	r := &watchedReplica{admin: "127.0.0.1:" + port}
	r.flags = append([]string{"--metrics-port", port, "--data-dir", t.TempDir(), "--replicaof", strings.Replace(primary.Addr, ":", " ", 1)}, flags...)
	r.node = startNode(t, "hyperkv", r.flags...)
	r.awaitInfo(t, "master_link_status", "up")
	return r
}

func (r *watchedReplica) restart(t *testing.T, how syscall.Signal, flags ...string) {
	t.Helper()
	_ = r.Signal(how) // it may have ended already
	if _, err := r.Wait(testkit.Patience); err != nil {
		t.Fatal(err)
	}
	r.node = startNode(t, "hyperkv", append(r.flags, flags...)...)
	r.awaitInfo(t, "loading", "0")
}

// awaitInfo waits until a field of INFO contains a text.
func (n *node) awaitInfo(t *testing.T, field, want string) {
	t.Helper()
	testkit.Eventually(t, field+" of "+n.Addr+" has "+want, func() bool { return strings.Contains(n.info(t, field), want) })
}

func (n *node) awaitLog(t *testing.T, want string) {
	t.Helper()
	testkit.Eventually(t, "the log of "+n.Addr+" has "+want, func() bool { return strings.Contains(n.Log(), want) })
}

func (n *node) replies(t *testing.T, want, command string) {
	t.Helper()
	if got := n.do(t, strings.Fields(command)...); !strings.Contains(got, want) {
		t.Errorf("%s: %s, want %s", command, got, want)
	}
}

// awaitAdminPage waits until the status and the body of a page contain a text.
func awaitAdminPage(t *testing.T, admin, path, want string) {
	t.Helper()
	var got string
	testkit.Eventually(t, testkit.Last(func() string { return fmt.Sprintf("%q in %s, which is %.300s", want, path, got) }), func() bool {
		r, err := http.Get("http://" + admin + path)
		if err != nil {
			return false
		}
		defer r.Body.Close()
		body, _ := io.ReadAll(r.Body)
		got = fmt.Sprint(r.StatusCode, " ", string(body))
		return strings.Contains(got, want)
	})
}

// diverge makes a write of the primary fail at the replica, which has a key of another type. The replica is read-only
// by then.
func (r *watchedReplica) diverge(t *testing.T, primary *node) {
	t.Helper()
	systemtest.DoLines(t, r.c, "CONFIG SET replica-read-only no", "SET list text", "CONFIG SET replica-read-only yes")
	systemtest.DoLines(t, primary.c, "RPUSH list a")
}

func (n *node) doctor(t *testing.T) string {
	host, port, _ := net.SplitHostPort(n.Addr)
	said, _ := systemtest.Run(t, "doctor", "--host", host, "--port", port) // it fails if it finds a problem
	return strings.Join(strings.Fields(said), " ")
}

func startRedis8Primary(t *testing.T) *node {
	s := testkit.StartRedis8(t, "--repl-diskless-sync-delay", "0")
	return &node{s, testkit.Connect(t, s)}
}

func TestReplicaOfNewerRedisSaysThatItHasDiverged(t *testing.T) {
	for cause, lines := range map[string][]string{
		"VADD":  {"VADD vectors VALUES 2 1 0 secret"},
		"ARSET": {"MULTI", "SET before 1", "ARSET array 0 secret", "EXEC"},
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			primary := startRedis8Primary(t)
			r := startWatchedReplica(t, primary)
			systemtest.DoLines(t, primary.c, "SET k v", "SCRIPT FLUSH", "PUBLISH news text", "WAIT 1 0")
			if r.info(t, "replica_diverged") != "" || r.info(t, "slave_priority") != "100" {
				t.Fatal(r.do(t, "INFO", "replication"))
			}
			awaitAdminPage(t, r.admin, "/readyz", "200")

			systemtest.DoLines(t, primary.c, append(lines, "SET after 1", "WAIT 1 0")...)
			got := r.do(t, "INFO", "replication")
			for _, want := range []string{"replica_diverged:1", "replica_failed_writes:1", `replica_diverged_cause:"` + cause, "slave_priority:0"} {
				if !strings.Contains(got, want) || strings.Contains(got, "secret") {
					t.Errorf("want %s and no data in\n%s", want, got)
				}
			}
			r.replies(t, "1", "GET after")
			awaitAdminPage(t, r.admin, "/readyz", "503 diverged")
			awaitAdminPage(t, r.admin, "/startupz", "200")
			awaitAdminPage(t, r.admin, "/metrics", "\nhyperkv_replica_diverged 1\n")
			if said := r.doctor(t); !strings.Contains(said, "The replica has diverged") || !strings.Contains(said, cause) {
				t.Error(said)
			}

			// Redis does not know of the divergence, so the replica refuses.
			primary.replies(t, "OK", "FAILOVER")
			r.awaitLog(t, "which is refused")
			primary.awaitInfo(t, "master_failover_state", "no-failover")
			if primary.info(t, "role") != "master" || r.info(t, "role") != "slave" {
				t.Error("the roles have changed")
			}

			r.replies(t, "OK", "REPLICAOF NO ONE")
			r.awaitLog(t, "a diverged replica becomes a primary")
			awaitAdminPage(t, r.admin, "/readyz", "200")
		})
	}
}

func TestClusterThatFollowsSaysThatItHasDiverged(t *testing.T) {
	for cause, line := range map[string]string{"VADD": "VADD vectors VALUES 2 1 0 a", "ARSET": "ARSET array 0 v"} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			primary := startRedis8Primary(t)
			c := testkit.StartCluster(t, 1, "--replication-factor", "1")
			follower, admin := &node{c.Nodes[0], c.Dial(t, 0)}, fmt.Sprintf("%s:%d", c.Host(0), testkit.NodePort+1)
			follower.follow(t, primary.Addr)
			follower.awaitInfo(t, "master_link_status", "up")
			systemtest.DoLines(t, primary.c, "MULTI", "SET k v", line, "EXEC")
			follower.awaitInfo(t, "replica_diverged_cause", cause)
			awaitAdminPage(t, admin, "/readyz", "503 diverged")
			follower.replies(t, "OK", "REPLICAOF NO ONE")
			follower.awaitLog(t, "a diverged replica becomes a primary")
			awaitAdminPage(t, admin, "/readyz", "200")
		})
	}
}

func TestDivergenceLastsUntilFullResync(t *testing.T) {
	t.Parallel()
	primary := startNode(t, "hyperkv")
	r := startWatchedReplica(t, primary)
	r.diverge(t, primary)
	r.awaitInfo(t, "replica_diverged_cause", "WRONGTYPE")

	r.restart(t, syscall.SIGTERM)
	r.awaitInfo(t, "master_link_status", "up")
	if primary.info(t, "sync_full") != "1" || r.info(t, "replica_diverged") != "1" {
		t.Fatal(primary.do(t, "INFO", "stats"), r.do(t, "INFO", "replication"))
	}

	// Whoever copies the replica lacks the same writes.
	chained := startWatchedReplica(t, r.node)
	chained.awaitInfo(t, "replica_diverged_cause", "WRONGTYPE")
	if said, _ := systemtest.Run(t, "import", "--from", r.Addr, "--to", startNode(t, "hyperkv").Addr); !strings.Contains(said, "a diverged replica") {
		t.Error(said)
	}

	// After a crash the primary may be out of reach.
	r.restart(t, syscall.SIGKILL, "--masterauth", "wrong")
	awaitAdminPage(t, r.admin, "/readyz", "503 diverged")
	systemtest.DoLines(t, r.c, "CONFIG SET masteruser default") // which takes any password
	r.awaitInfo(t, "master_link_status", "up")
	awaitAdminPage(t, r.admin, "/readyz", "200")
	r.replies(t, "a", "LINDEX list 0")
	if _, err := os.Stat(filepath.Join(r.flags[3], "diverged.json")); !os.IsNotExist(err) {
		t.Errorf("diverged.json is still there: %v", err)
	}
}

func TestFailoverAvoidsDivergedReplica(t *testing.T) {
	t.Parallel()
	primary := startNode(t, "hyperkv")
	r := startWatchedReplica(t, primary)
	r.diverge(t, primary)
	primary.awaitInfo(t, "slave0", "diverged=1")
	to := "FAILOVER TO " + strings.Replace(r.Addr, ":", " ", 1)
	for _, command := range []string{"FAILOVER", to, to + " FORCE TIMEOUT 1"} {
		primary.replies(t, "ERR FAILOVER target replica has diverged", command)
	}
	if said := primary.doctor(t); !strings.Contains(said, "The replica "+r.Addr+" has diverged") {
		t.Error(said)
	}
	sound := startWatchedReplica(t, primary)
	primary.replies(t, "OK", "FAILOVER")
	sound.awaitInfo(t, "role", "master")
	primary.awaitInfo(t, "master_failover_state", "no-failover")

	// The offsets of a diverged replica are the same as those of others, but not its data: none of them may go on from there.
	r.replies(t, "OK", "REPLICAOF NO ONE")
	if old := r.info(t, "master_replid2"); strings.Trim(old, "0") != "" {
		t.Errorf("the diverged replica continues the history %s", old)
	}
}

func TestPropagationErrorBehavior(t *testing.T) {
	for _, behavior := range []string{"panic", "panic-on-replicas"} {
		t.Run(behavior, func(t *testing.T) {
			t.Parallel()
			primary := startNode(t, "hyperkv")
			r := startWatchedReplica(t, primary)
			systemtest.DoLines(t, r.c, "CONFIG SET propagation-error-behavior "+behavior+" replica-read-only no", "SET set text")
			systemtest.DoLines(t, primary.c, "SADD set a")
			r.awaitInfo(t, "replica_diverged", "1") // a writable replica goes on
			r.diverge(t, primary)
			if state, err := r.Wait(testkit.Patience); err != nil || state.ExitCode() != 1 {
				t.Fatal(state, err)
			}
			r.awaitLog(t, "propagation_error_behavior is "+behavior)
			r.restart(t, syscall.SIGKILL)
			r.awaitInfo(t, "master_link_status", "up")
			awaitAdminPage(t, r.admin, "/readyz", "200")
			r.replies(t, "a", "LINDEX list 0")
		})
	}
}

// Redis before 5.0 sends scripts instead of their effects, as DEBUG REPLICATE does here.
func TestScriptOfPrimaryIsNotDroppedSilently(t *testing.T) {
	t.Parallel()
	primary := startNode(t, "redis")
	r := startWatchedReplica(t, primary)
	systemtest.DoLines(t, primary.c, "DEBUG REPLICATE SCRIPT LOAD return", "DEBUG REPLICATE CLUSTER SETSLOT 1 STABLE", "SET k v", "WAIT 1 0")
	if r.info(t, "replica_diverged") != "" {
		t.Fatal(r.info(t, "replica_diverged_cause"))
	}
	systemtest.DoLines(t, primary.c, "DEBUG REPLICATE EVAL redis.call('incr','n') 0")
	r.awaitInfo(t, "replica_diverged_cause", "EVAL")
}
