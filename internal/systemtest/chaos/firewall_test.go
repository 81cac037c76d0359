//go:build linux

package chaos

import (
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// startQuiet starts three nodes without clients, of which the first leads all groups.
func startQuiet(t *testing.T, flags ...string) (c *cluster, leader, second, third *node) {
	needPartitions(t)
	t.Parallel()
	c = startCluster(t, setup{nodes: 3, replicas: 3, fsync: "everysec", smallDisks: true, flags: flags})
	c.leadAll(c.members[0])
	return c, c.members[0], c.members[1], c.members[2]
}

// awaitServedBy waits until some nodes take writes to all shards, which only they lead.
func (c *cluster) awaitServedBy(nodes ...*node) {
	c.t.Helper()
	elsewhere := func(id string) bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool { return n.name == topology.Name(id) })
	}
	c.await("the majority to lead and to take writes", func() bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool {
			s := n.status()
			return s == nil || slices.ContainsFunc(s.Leaders, elsewhere) || slices.ContainsFunc(tags[:], func(tag string) bool {
				_, err := n.ask("SET", tag, "1")
				return err != nil
			})
		})
	})
}

// awaitNamed waits until the status and the doctor of a node have a text.
func (c *cluster) awaitNamed(at *node, text string) {
	c.t.Helper()
	for _, tool := range [][]string{{"cluster", "status"}, {"doctor"}} {
		c.await(tool[0]+" to say "+text, func() bool {
			run := command(serverPath(c.t), append(tool, "--host", at.host, "--port", clientPort)...)
			run.Env = []string{}            // the test's variables would be settings
			said, _ := run.CombinedOutput() // both may fail
			return strings.Contains(strings.Join(strings.Fields(string(said)), " "), text)
		})
	}
}

func (n *node) isReady() bool {
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: awaitPatience}
	r, err := web.Get("http://" + n.host + ":8080/readyz")
	must(n.t, err)
	defer r.Body.Close()
	return r.StatusCode == http.StatusOK
}

func TestLeaderWhoseClusterPortIsClosed(t *testing.T) {
	c, a, b, third := startQuiet(t, "--metrics-host", "0.0.0.0", "--metrics-port", "8080")
	c.network.drop(nodeRequests, c.others(a), []*node{a})
	c.awaitServedBy(b, third)
	c.await("only the others to be ready", func() bool { return !a.isReady() && b.isReady() && third.isReady() })
	c.awaitNamed(b, "node b does not reach node a at "+a.host+":"+clusterPort+", its cluster_port")
	c.await("the node to learn of a new user, and to forward", func() bool {
		_, _ = b.ask("ACL", "SETUSER", "ann")
		users, _ := a.ask("ACL", "USERS")
		_, err := a.ask("SET", tags[0], "1")
		return strings.Contains(users, "ann") && err == nil
	})
	c.heal()
	c.settle()
}

func TestLeaderThatCannotCall(t *testing.T) {
	c, a, b, third := startQuiet(t)
	c.network.drop(nodeRequests, []*node{a}, c.others(a))
	c.awaitServedBy(b, third)
	c.awaitNamed(b, "node a does not reach node c at "+third.host+":"+clusterPort)
	c.heal()
	c.settle()
}

func TestTwoNodesThatMeetOnlyThroughTheThird(t *testing.T) {
	c, a, b, third := startQuiet(t)
	c.network.drop(allPackets, []*node{a}, []*node{b})
	c.awaitServedBy(third)
	for _, n := range c.members {
		c.await("a write at "+n.name, func() bool { _, err := n.ask("SET", tags[0], "1"); return err == nil })
	}
}

// The command is forwarded on a connection that was made before the port was closed.
func TestLeaderWhosePortForClientsIsClosed(t *testing.T) {
	c, a, b, third := startQuiet(t)
	conn := b.dial()
	testkit.Must(t, conn, "SET", "key", "1")
	c.network.drop(clientRequests, c.others(a), []*node{a})
	must(t, conn.Send("GET", "key"))
	if _, err := conn.Receive(awaitPatience); err != nil {
		t.Fatal(err)
	}
	c.awaitServedBy(b, third)
	c.awaitNamed(b, "node b does not reach node a at "+a.address()+", its client port")
	c.heal()
	c.await("the leaderships to return", func() bool { s := b.status(); return s != nil && topology.Name(s.Leaders[0]) == a.name })
}

// With all these ports closed no node is a better leader, so the client is sent to the leader.
func TestNodeThatCannotForwardRedirects(t *testing.T) {
	c, a, b, _ := startQuiet(t)
	c.network.drop(clientRequests, c.members, c.members)
	asker := client{address: b.address(), patience: awaitPatience}
	defer asker.hangUp()
	c.await("MOVED", func() bool {
		text := asker.send([]string{"SET", "key", "1"})[0].text
		return strings.HasPrefix(text, "MOVED ") && strings.HasSuffix(text, a.address())
	})
}

func TestNodeThatIsCutOffDropsTheCachesOfItsClients(t *testing.T) {
	c, a, b, _ := startQuiet(t)
	var conns []*testkit.Conn
	for _, setUp := range []struct {
		at       *node
		commands string
	}{{a, "CLIENT TRACKING ON;GET key"}, {b, "CLIENT TRACKING ON BCAST"}} {
		conn := setUp.at.dial()
		for command := range strings.SplitSeq("HELLO 3;"+setUp.commands, ";") {
			testkit.Must(t, conn, strings.Fields(command)...)
		}
		conns = append(conns, conn)
	}
	c.split(a)
	c.split(b)
	for _, conn := range conns {
		if v, err := conn.Receive(awaitPatience); err != nil || textOf(v) != "invalidate "+null {
			t.Errorf("%v, %v", v, err)
		}
	}
}

// Clients write and sync when the pause begins, and it lasts longer than a disk may take.
func TestLongPauseIsNoHungDisk(t *testing.T) {
	t.Parallel()
	r := startRun(t, setup{nodes: 3, replicas: 3, fsync: "always"}, testkit.Seed(t))
	for _, n := range r.members {
		n.server.signal(syscall.SIGSTOP)
	}
	time.Sleep(11 * time.Second)
	r.finish()
	for _, n := range r.members {
		if strings.Contains(n.log(), "has not ended in") {
			t.Errorf("node %v has taken the pause for a hung disk", n)
		}
	}
}
