package testkit

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/topology"
)

const (
	// NodePort is the port for clients of every node. Each has a loopback address of its own, so that nobody takes
	// its ports while it is down.
	NodePort = 7411
)

// A Cluster is nodes of HyperKV that a test has started, named a, b, c and so on. They end with the test, whose
// goroutine owns it.
type Cluster struct {
	Nodes []*Server
	// Under is ProcessSpec.Under for the nodes that are started from now on.
	Under []string

	network, dir string
	flags        []string
}

// NewCluster makes one without nodes, of which the first so many are to be the seeds.
func NewCluster(t testing.TB, seeds int, flags ...string) *Cluster {
	c := &Cluster{network: fmt.Sprintf("127.%d.%d.", 1+rand.N(250), rand.N(250)), dir: t.TempDir()}
	var hosts []string
	for i := range seeds {
		hosts = append(hosts, c.Host(i))
	}
	c.flags = append([]string{"--enable-clustering", "--join", strings.Join(hosts, ","), "--cluster-shards", "4", "--enable-debug-command", "yes"}, flags...)
	t.Cleanup(func() {
		for i := range c.Nodes {
			c.Kill(t, i)
			if t.Failed() {
				t.Logf("node %s:\n%s", NodeName(i), c.Nodes[i].Log())
			}
		}
	})
	return c
}

// StartCluster starts so many nodes with 4 shards, and waits until they have settled. Later flags win.
func StartCluster(t testing.TB, nodes int, flags ...string) *Cluster {
	t.Helper()
	c := NewCluster(t, nodes, flags...)
	for i := range nodes {
		c.Start(t, i)
	}
	c.Settle(t)
	return c
}

// NodeName is the node_id of a node.
func NodeName(i int) string { return string(rune('a' + i)) }

// Host is the address of a node, also of one that is yet to be started.
func (c *Cluster) Host(i int) string { return c.network + strconv.Itoa(i+1) }

// Dir is its data directory.
func (c *Cluster) Dir(i int) string { return filepath.Join(c.dir, NodeName(i)) }

// Start starts a node again, or the next one, and waits until it answers PING.
func (c *Cluster) Start(t testing.TB, i int, flags ...string) {
	t.Helper()
	if err := c.Launch(t, i, flags...); err != nil {
		t.Fatal(err)
	}
}

// Launch is Start for a node that may end before it answers.
func (c *Cluster) Launch(t testing.TB, i int, flags ...string) error {
	t.Helper()
	own := []string{"serve", "--node-id", NodeName(i), "--host", c.Host(i), "--port", strconv.Itoa(NodePort), "--metrics-host", c.Host(i),
		"--metrics-port", strconv.Itoa(NodePort + 1), "--data-dir", c.Dir(i)}
	s, err := launchAt(t, c.Host(i)+":"+strconv.Itoa(NodePort), ProcessSpec{Under: c.Under, Args: slices.Concat(own, c.flags, flags), CallerStops: true})
	c.Nodes = slices.Replace(c.Nodes, i, min(i+1, len(c.Nodes)), s)
	return err
}

// Kill ends a node with SIGKILL. The test fails if it has panicked, seen a race, or not followed a leader.
func (c *Cluster) Kill(t testing.TB, i int) {
	t.Helper()
	s := c.Nodes[i]
	s.Kill()
	for _, alarm := range []string{"panic: ", "DATA RACE", "replica differs", "a replica has stopped", `reason="entry `} {
		if _, after, found := strings.Cut(s.Log(), alarm); found {
			t.Errorf("node %s: %s%.6000s", NodeName(i), alarm, after)
		}
	}
}

// Dial connects to a node until the test ends, and logs in if the nodes were started with a password.
func (c *Cluster) Dial(t testing.TB, i int) *Conn {
	t.Helper()
	conn, err := Dial("tcp", c.Nodes[i].Addr)
	if at := slices.Index(c.flags, "--auth-password"); err == nil && at >= 0 {
		_, err = conn.Do("AUTH", c.flags[at+1])
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// Await returns the status of the last node that runs, once each of them sees something.
func (c *Cluster) Await(t testing.TB, what string, reached func(*topology.Status) bool) (s *topology.Status) {
	t.Helper()
	var seen string
	Eventually(t, Last(func() string { return what + ": " + seen }), func() bool {
		for i, node := range c.Nodes {
			if !node.Running() {
				continue
			}
			conn := c.Dial(t, i)
			v, _ := conn.Do("CLUSTER", "STATUS")
			_ = conn.Close()
			if s, _ = topology.DecodeStatus([]byte(v.Text())); s == nil || !reached(s) {
				seen = "node " + NodeName(i) + " sees " + v.Text()
				return false
			}
		}
		return true
	})
	return s
}

// Settle waits until all replicas are ready, and they and the leads are where they belong.
func (c *Cluster) Settle(t testing.TB) *topology.Status {
	t.Helper()
	return c.Await(t, "the cluster to settle", (*topology.Status).Settled)
}
