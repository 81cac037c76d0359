package sentinel

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// A scriptedCluster has the nodes a, b and c, as seen by a. The test says who leads. Safe for concurrent use.
type scriptedCluster struct {
	mu          sync.Mutex // guards all fields
	topology    *topology.Topology
	leader      string
	term        uint64
	down        bool
	unreachable string
	lookups     int // calls of Master
	// successorOfDead is who is elected as soon as a greeting has found a leader dead.
	successorOfDead map[string]string
}

func newScriptedCluster() *scriptedCluster {
	t := &topology.Topology{Epoch: 1, Rules: topology.Rules{ElectionMillis: 300}, Groups: make([]topology.Group, 2)}
	for i, id := range []string{"a/1", "b/1", "c/1"} {
		t.Nodes = append(t.Nodes, topology.Node{ID: id, Card: topology.Card{Host: "10.0.0." + number(i+1), Hostname: id[:1] + ".example", Port: 6379}})
		t.Groups[shardGroup].Replicas = append(t.Groups[shardGroup].Replicas, id)
	}
	return &scriptedCluster{topology: t, leader: "a/1", term: 5}
}

func (c *scriptedCluster) with(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *scriptedCluster) Status() *topology.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &topology.Status{Self: c.topology.Nodes[0], Topology: c.topology, Reports: map[string]topology.Report{}}
	for _, n := range c.topology.Nodes {
		s.Reports[n.ID] = topology.Report{
			Reachable: n.ID != c.unreachable, Replicas: []topology.Replica{{Term: c.term}}, ForClients: topology.ClientCard{SentinelPort: 26379},
		}
	}
	return s
}

func (c *scriptedCluster) Master() (*topology.Node, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lookups++
	return c.topology.Node(c.leader), c.down
}

func (c *scriptedCluster) Greet(id string) {
	c.with(func() { c.leader = cmp.Or(c.successorOfDead[id], c.leader) })
}

func (c *scriptedCluster) Change(_ context.Context, change func(*topology.Topology) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := c.topology.Next()
	err := change(next)
	if err == nil {
		c.topology = next
	}
	return err
}

// A port is a Server on a scriptedCluster, which ends with its test.
type port struct {
	*Server
	t       *testing.T
	cluster *scriptedCluster
	address string
}

func startPort(t *testing.T, changes ...func(*Options)) *port {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &port{t: t, cluster: newScriptedCluster(), address: listener.Addr().String()}
	o := Options{
		Cluster: p.cluster, NodeID: "a/1", MasterName: "mymaster", User: "default", RedisVersion: "8.0.0", Log: slog.New(slog.DiscardHandler),
		Hostnames: func() bool { return false }, Admit: func(int) bool { return true },
	}
	for _, change := range changes {
		change(&o)
	}
	p.Server = Serve(o, listener)
	t.Cleanup(p.Close)
	testkit.Eventually(t, "the first master", func() bool { return p.lastMaster() != nil })
	return p
}

// elect returns when the server has looked at the new leader, and has come back to look again.
func (p *port) elect(leader string, term uint64) {
	var before int
	p.cluster.with(func() { p.cluster.leader, p.cluster.term, before = leader, term, p.cluster.lookups })
	testkit.Eventually(p.t, "the server to notice", func() (noticed bool) {
		p.Changed()
		p.cluster.with(func() { noticed = p.cluster.lookups >= before+2 })
		return noticed
	})
}

type caller struct {
	*testkit.Conn
	t *testing.T
}

func dial(t *testing.T, address string) caller {
	conn, err := testkit.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return caller{conn, t}
}

func (c caller) send(line string) {
	c.t.Helper()
	if err := c.Write([]byte(line + "\r\n")); err != nil {
		c.t.Fatal(err)
	}
}

func flatten(v resp.Value) string {
	if len(v.Elems) == 0 {
		return strings.NewReplacer("(integer) ", "", "(error) ", "", `"`, "").Replace(v.String())
	}
	var all []string
	for _, e := range v.Elems {
		all = append(all, flatten(e))
	}
	return strings.Join(all, " ")
}

// hears fails unless the next reply contains want.
func (c caller) hears(want string) {
	c.t.Helper()
	got := "(closed)"
	if v, err := c.Receive(time.Minute); err == nil {
		got = flatten(v)
	} else if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
		got = "(silence)"
	}
	if !strings.Contains(got, want) {
		c.t.Fatalf("got %.300s, want %s", got, want)
	}
}

func (c caller) expect(line, want string) {
	c.t.Helper()
	c.send(line)
	c.hears(want)
}
