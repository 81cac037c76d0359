package cluster

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// consoleLogin tries to log in to the console of a node as the default user.
func (s story) consoleLogin(node int, password string) (status int, text string) {
	s.Helper()
	s.page(node, "/livez")
	origin := fmt.Sprintf("http://%s:%d", s.Host(node), testkit.NodePort+1)
	request, _ := http.NewRequest(http.MethodPost, origin+"/console/login", strings.NewReader(`{"password":"`+password+`"}`))
	request.Header, request.Close = http.Header{"Origin": {origin}, "Content-Type": {"application/json"}}, true
	r, err := new(http.Transport).RoundTrip(request)
	if err != nil {
		s.Fatal(err)
	}
	defer r.Body.Close()
	body, _ := io.ReadAll(r.Body)
	return r.StatusCode, string(body)
}

// The cluster has no cluster_password. Its members stay together, also through a restart.
func TestLockedClusterAdmitsOnlyNodesWithASecret(t *testing.T) {
	for name, lock := range map[string]string{"password": "CONFIG SET requirepass new", "user": "ACL SETUSER default resetpass >new"} {
		t.Run(name, func(t *testing.T) {
			tell(t, 2, "--replication-factor 2 --cluster-shards 1", func(s story) {
				admin := s.client(a)
				admin.expect("SET k private;"+lock, "OK; OK")
				s.logs(a, "cluster_port has no password, although clients need one")
				s.Kill(t, b)
				s.Start(t, b)
				s.client(b).awaits("AUTH new;GET k", "OK; private")

				for _, flags := range []string{"", "--requirepass wrong", "--cluster-password wrong --cluster-securing password"} {
					s.Start(t, c, strings.Fields(flags)...)
					s.logs(c, "so a new node needs one too")
					s.Kill(t, c)
				}
				if nodes := admin.ask("CLUSTER INFO"); !strings.Contains(nodes, "cluster_known_nodes:2") {
					t.Fatal(nodes)
				}
				admin.expect("CONFIG SET requirepass newer", "OK")
				s.Start(t, c, "--requirepass", "newer")
				s.client(c).awaits("AUTH newer;GET k", "OK; private")
			})
		})
	}
}

// The operator sets a password, changes it, and each time restarts a node with it.
func TestNodesStayTogetherWhateverTheClientsPassword(t *testing.T) {
	tell(t, 2, "--replication-factor 2 --cluster-shards 1", func(s story) {
		s.client(a).expect("SET k private", "OK")
		s.awaitKeys(a, b)
		s.client(a).expect("CONFIG SET requirepass first", "OK")
		s.Kill(t, b)
		s.Start(t, b, "--requirepass", "first")
		s.client(b).awaits("AUTH first;CONFIG SET requirepass second", "OK; OK")
		s.Kill(t, a)
		s.Start(t, a, "--requirepass", "second")
		s.client(a).awaits("AUTH second;SET k later", "OK; OK")
	})
}

// The password between the nodes is the auth_password of their start.
func TestRevokedPasswordAdmitsNoNode(t *testing.T) {
	for name, revoke := range map[string]string{"password": "CONFIG SET requirepass new", "user": "ACL SETUSER default resetpass >new"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := story{t, testkit.NewCluster(t, 2, strings.Fields("--cluster-election-timeout 1500 --replication-factor 2 --cluster-shards 1 --requirepass old")...)}
			s.Start(t, a)
			s.Start(t, b)
			s.awaitKeys(a, b)
			s.client(a).awaits("AUTH old;SET k private", "OK; OK")
			s.client(a).expect("AUTH old;"+revoke, "OK; OK")
			s.client(b).awaits("AUTH new;PING", "OK; PONG")
			s.Start(t, c)
			s.logs(c, "so a new node needs one too")
			s.Kill(t, c)

			s.Kill(t, b) // a member may still show the old password, as on the way to a cluster_password
			s.Start(t, b, "--cluster-password", "nodes", "--cluster-password-previous", "old")
			s.client(b).awaits("AUTH new;SET k later", "OK; OK")
			s.Kill(t, b)
			s.Start(t, b)

			s.client(a).awaits("AUTH new;CONFIG SET requirepass newer", "OK; OK")
			s.Start(t, c, "--requirepass", "newer")
			s.client(c).awaits("AUTH newer;GET k", "OK; later")
		})
	}
}

// Clients can read a node's ID. Here a node has a member's ID and address, but not its key.
func TestLockedClusterTakesNoIDForAProof(t *testing.T) {
	tell(t, 2, "--replication-factor 2 --cluster-shards 1", func(s story) {
		s.awaitKeys(a, b)
		s.client(a).awaits("ACL SETUSER default resetpass >new", "OK")
		s.client(b).awaits("AUTH new;PING", "OK; PONG")
		s.Kill(t, b)
		if err := os.Remove(s.keysFile(b)); err != nil {
			t.Fatal(err)
		}
		s.Start(t, b)
		s.logs(a, "so a new node needs one too")
		s.client(a).awaits("AUTH new;CLUSTER STATUS", "OK; …needs one too…mismatched…")
	})
}

func (s story) keysFile(node int) string {
	return filepath.Join(s.Dir(node), "cluster", "node-keys.json")
}

func (s story) awaitKeys(nodes ...int) {
	for _, node := range nodes {
		testkit.Eventually(s, "the other node's key on disk", func() bool {
			text, _ := os.ReadFile(s.keysFile(node))
			return strings.Contains(string(text), "others")
		})
	}
}

// The first node is stopped while the second one starts, so that the second cannot know the cluster's password.
func TestJoiningNodeLetsNobodyIn(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.StartCluster(t, 1, "--replication-factor", "1", "--cluster-shards", "1", "--cluster-password", "nodes")}
	s.client(a).expect("CONFIG SET requirepass new;SET k private", "OK; OK")
	s.signal(syscall.SIGSTOP, a)
	s.Start(t, b)
	early, loggedIn := s.client(b), s.client(b)
	for _, command := range []string{"GET k", "CONFIG GET *", "ACL LIST", "MONITOR", "SUBSCRIBE news", "REPLICAOF NO ONE", "CLIENT PAUSE 9999", "SHUTDOWN"} {
		early.expect(command, "CLUSTERDOWN this node belongs to no cluster yet…")
	}
	early.expect("PING;CLUSTER INFO", "PONG; cluster_state:fail…")
	loggedIn.expect("AUTH default anything", "OK")
	if status, text := s.consoleLogin(b, ""); status != http.StatusServiceUnavailable || !strings.Contains(text, "no cluster yet") {
		t.Errorf("the console: %d %s", status, text)
	}

	s.signal(syscall.SIGCONT, a)
	testkit.Eventually(t, "the password to be asked for", func() bool {
		reply := early.ask("GET k")
		if !matches(reply, "CLUSTERDOWN…") && !matches(reply, "NOAUTH…") {
			t.Fatal(reply)
		}
		return matches(reply, "NOAUTH…")
	})
	loggedIn.hears("(closed)")
	early.awaits("AUTH new;GET k", "OK; private")
}

func TestReturningNodeLetsNobodyStayIn(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.StartCluster(t, 3, "--cluster-shards", "1", "--cluster-election-timeout", "1000")}
	s.client(a).expect("ACL SETUSER ann on >same ~* &* +@all;ACL SETUSER bob on >old ~* &* +@all;SET k private", "OK; OK; OK")
	s.Settle(t)
	change := func(command string) {
		testkit.Eventually(t, command, func() bool { return s.client(a).ask("AUTH ann same;"+command) == "OK; OK" })
	}

	// With the others in reach, the first command already meets the new users.
	s.Kill(t, c)
	s.Await(t, "leaders", func(st *topology.Status) bool { return st.Serves() })
	change("ACL SETUSER bob resetpass >second")
	s.Start(t, c)
	s.client(c).expect("AUTH bob old;AUTH bob second", "WRONGPASS…; OK")

	// Without them the node goes by the users that it has stored, until it learns better.
	s.Kill(t, c)
	change("CONFIG SET requirepass new")
	s.Kill(t, a)
	s.Kill(t, b)
	s.Start(t, c)
	subscriber, monitor, idle, ann := s.client(c), s.client(c), s.client(c), s.client(c)
	subscriber.expect("SUBSCRIBE news", "[subscribe news 1]")
	ann.expect("AUTH ann same;ACL WHOAMI", "OK; ann")
	idle.expect("PING", "PONG")
	monitor.expect("MONITOR", "OK")
	s.Start(t, a)
	s.Start(t, b)
	subscriber.hears("(closed)")
	monitor.hears("(closed)")
	idle.expect("GET k", "NOAUTH…")
	ann.awaits("GET k", "private")
}

// The kernel takes the connection while the node stands still, after the cluster has got its password.
func TestPausedNodeLetsNobodyIn(t *testing.T) {
	tell(t, 3, "--cluster-shards 1", func(s story) {
		s.lead(a, "")
		x := s.client(a)
		x.expect("SET k private", "OK")
		s.signal(syscall.SIGSTOP, c)
		x.expect("CONFIG SET requirepass new", "OK")
		early := s.client(c)
		early.send("CONFIG GET port;GET k")
		s.signal(syscall.SIGCONT, c)
		early.hears("NOAUTH…")
		early.hears("NOAUTH…")
	})
}
