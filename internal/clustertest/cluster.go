package clustertest

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/server"
	"hyperkv/internal/topology"
)

// Each node listens on clientPort and clusterPort, and its relays on the ports relayOffset above.
const clientPort, clusterPort, relayOffset = 7431, 7432, 10

// A Cluster is nodes that are numbered from 0, and named a, b, c and so on. They end with the test, whose goroutine owns it.
type Cluster struct {
	t           testing.TB
	subnet, dir string
	settings    map[string]string
	ownSettings [nodesMax]map[string]string
	network     network
	logs        [nodesMax]logBuffer
	stops       []func() // by node; nil while it is down
}

// Start starts so many nodes with two shards, and waits until they have settled. The settings may be nil.
func Start(t testing.TB, nodes int, settings map[string]string) *Cluster {
	t.Helper()
	c := New(t, nodes, settings)
	for node := range nodes {
		c.Restart(node)
	}
	c.Settle()
	return c
}

// New makes a cluster whose nodes are all down, for a test that prepares them first.
func New(t testing.TB, nodes int, settings map[string]string) *Cluster {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has a loopback address for each node")
	}
	c := &Cluster{t: t, subnet: fmt.Sprintf("127.%d.%d.", 1+rand.N(250), rand.N(250)), dir: t.TempDir(), stops: make([]func(), nodes)}
	var seeds []string
	for node := range nodes {
		seeds = append(seeds, c.address(node, clusterPort+relayOffset))
	}
	c.settings = map[string]string{
		"enable_clustering": "yes", "cluster_join": strings.Join(seeds, " "), "cluster_shards": "2", "event_loops": "2",
		"port": strconv.Itoa(clientPort), "cluster_announce_port": strconv.Itoa(clientPort + relayOffset),
		"cluster_port": strconv.Itoa(clusterPort), "cluster_announce_bus_port": strconv.Itoa(clusterPort + relayOffset),
		"cluster_announce_client_port": strconv.Itoa(clientPort), "metrics_port": "0", "enable_debug_command": "yes",
		"cluster_election_timeout": "1500", // longer than the stalls of a busy machine
		"processor_governor":       "no",   // GOMAXPROCS is the whole process's
	}
	maps.Copy(c.settings, settings)
	t.Cleanup(func() {
		c.Heal()
		var stopping sync.WaitGroup
		for node := range nodes {
			stopping.Go(func() { c.Stop(node) })
		}
		stopping.Wait()
		for node := 0; node < nodes && t.Failed(); node++ {
			t.Logf("node %s:\n%s", testkit.NodeName(node), &c.logs[node])
		}
	})
	return c
}

func (c *Cluster) host(node int) string { return c.subnet + strconv.Itoa(node+1) }

func (c *Cluster) address(node, port int) string { return c.host(node) + ":" + strconv.Itoa(port) }

// Address is where clients reach a node. No cut applies to them. Safe for concurrent use.
func (c *Cluster) Address(node int) string { return c.address(node, clientPort) }

// Dir is a path that is removed after the nodes have stopped. With a node's name, it is the node's data directory.
func (c *Cluster) Dir(name string) string { return filepath.Join(c.dir, name) }

// Dial connects to a node until the test ends.
func (c *Cluster) Dial(node int) *testkit.Conn {
	c.t.Helper()
	return testkit.ConnectTo(c.t, "tcp", c.Address(node))
}

// Configure gives a node settings beside those of Start, from its next start on, in the place of those of an earlier call.
func (c *Cluster) Configure(node int, settings map[string]string) { c.ownSettings[node] = settings }

// Restart stops a node if it runs, and starts it on its data directory.
func (c *Cluster) Restart(node int) {
	c.t.Helper()
	c.Stop(node)
	name, settings := testkit.NodeName(node), maps.Clone(c.settings)
	maps.Copy(settings, map[string]string{"node_id": name, "host": c.host(node), "bind_source_addr": c.host(node), "data_dir": c.Dir(name)})
	maps.Copy(settings, c.ownSettings[node])
	c.network.dead[node].Store(false)
	cfg, err := config.FromMap(settings)
	if err != nil {
		c.t.Fatal(err)
	}
	stopRelays := c.startRelays(node)
	s, err := server.Start(c.t.Context(), cfg, config.NewParams(cfg), slog.New(slog.NewTextHandler(&c.logs[node], nil)))
	if err != nil {
		stopRelays()
		c.t.Fatal(err)
	}
	c.stops[node] = func() {
		defer stopRelays()
		if c.network.dead[node].Load() {
			stopRelays()
		}
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			c.t.Errorf("stop node %s: %v", name, err)
		}
	}
	if err := <-s.Loaded(); err != nil {
		c.t.Fatal(err)
	}
}

func (c *Cluster) startRelays(node int) (stop func()) {
	c.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	stop = func() {
		cancel()
		running.Wait()
	}
	for _, port := range []int{clientPort, clusterPort} {
		listener, err := net.Listen("tcp", c.address(node, port+relayOffset))
		if err != nil {
			stop()
			c.t.Fatal(err)
		}
		running.Go(func() { c.network.relay(ctx, listener, node, c.address(node, port)) })
	}
	return stop
}

// Stop shuts a node down as SIGTERM does.
func (c *Cluster) Stop(node int) {
	if stop := c.stops[node]; stop != nil {
		c.stops[node] = nil
		stop()
	}
}

// Kill ends a node without a word to the others, which see what they see after kill -9. The node's files are closed in order.
func (c *Cluster) Kill(node int) {
	c.network.dead[node].Store(true)
	c.Stop(node)
}

// Cut stalls what one node sends to another, on old and new connections, until Heal.
func (c *Cluster) Cut(from, to int) { c.network.cut[from][to].Store(true) }

// Isolate cuts both directions between a node and each other one.
func (c *Cluster) Isolate(node int) {
	for other := range c.stops {
		if other != node {
			c.Cut(node, other)
			c.Cut(other, node)
		}
	}
}

// Heal ends all cuts.
func (c *Cluster) Heal() {
	for from := range c.stops {
		for to := range c.stops {
			c.network.cut[from][to].Store(false)
		}
	}
}

// Await waits until a node sees something.
func (c *Cluster) Await(node int, what string, reached func(*topology.Status) bool) {
	c.t.Helper()
	conn, seen := c.Dial(node), ""
	defer conn.Close()
	testkit.Eventually(c.t, testkit.Last(func() string { return what + "; node " + testkit.NodeName(node) + " sees " + seen }), func() bool {
		v, _ := conn.Do("CLUSTER", "STATUS")
		seen = v.Text()
		s, _ := topology.DecodeStatus([]byte(seen))
		return s != nil && reached(s)
	})
}

// Status is what a node sees.
func (c *Cluster) Status(node int) (status *topology.Status) {
	c.t.Helper()
	c.Await(node, "a status", func(s *topology.Status) bool { status = s; return true })
	return status
}

// ServerLog is what a node has logged, in all its runs.
func (c *Cluster) ServerLog(node int) string { return c.logs[node].String() }

// Settle waits until each node that runs sees all replicas ready, and them and the leaders where they belong.
func (c *Cluster) Settle() {
	c.t.Helper()
	for node, stop := range c.stops {
		if stop != nil {
			c.Await(node, "the cluster to settle", (*topology.Status).Settled)
		}
	}
}

// Lead makes a node the leader of all shard groups.
func (c *Cluster) Lead(node int) {
	c.t.Helper()
	testkit.AwaitReply(c.t, c.Dial(node), "OK", "CLUSTER", "TRANSFER", testkit.NodeName(node))
	c.Await(node, "its lead", func(s *topology.Status) bool { return s.Settled() && s.Leaders[0] == s.Self.ID })
	c.Settle()
}
