//go:build linux

package limits

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	_ "hyperkv/persist/backend/lmdb"
	_ "hyperkv/persist/backend/rocksdb"
)

// A column is a way to run a server.
type column string

const (
	inMemory  column = "memory"
	onRocksDB column = "rocksdb"
	onLMDB    column = "lmdb"
	asReplica column = "replica"
	asNode    column = "node"
	asSite    column = "site"
)

// A cell is the server under test, with the peers that its column needs. Only the server under test runs out of anything.
type cell struct {
	t      *testing.T
	column column
	shards int
	// dir is the server's data directory, and under its testkit.ProcessSpec.Under. A row may change both before start.
	dir   string
	under []string

	server *testkit.Server
	// conn is a connection to the server for the test's goroutine.
	conn *testkit.Conn
	// writable takes the writes that are meant for the server: a replica's primary, or else the server itself.
	writable *testkit.Server
	// peer is the primary, another node or the other site, and nil in the other columns.
	peer      *testkit.Server
	cluster   *testkit.Cluster
	adminAddr string
}

// forEachCell runs a row. The row calls start.
func forEachCell(t *testing.T, row func(*testing.T, *cell)) {
	for _, column := range []column{inMemory, onRocksDB, onLMDB, asReplica, asNode, asSite} {
		for _, shards := range []int{2, 64} {
			t.Run(fmt.Sprint(column, "/", shards), func(t *testing.T) {
				testkit.Rotate(t)
				row(t, newCell(t, column, shards))
			})
		}
	}
}

func newCell(t *testing.T, column column, shards int) *cell {
	t.Helper()
	testkit.Binary(t) // ports are chosen only after the build
	c := &cell{t: t, column: column, shards: shards, dir: filepath.Join(t.TempDir(), "data")}
	if c.hasBackend() {
		needBackend(t, string(column))
	}
	return c
}

func needBackend(t *testing.T, name string) {
	t.Helper()
	if _, err := backend.Find(name); name != "memory" && err != nil {
		testkit.Lacking(t, err)
	}
}

func (c *cell) hasBackend() bool { return c.column == onRocksDB || c.column == onLMDB }

// start starts the server with the row's flags, and its peers, and stores the key that readsGoOn reads. The nodes of a
// cluster share their settings, so all of them get the flags.
func (c *cell) start(flags ...string) {
	t := c.t
	t.Helper()
	adminPort := c.freePort()
	c.adminAddr = net.JoinHostPort("127.0.0.1", adminPort)
	own := []string{"--data-dir", c.dir, "--metrics-host", "127.0.0.1", "--metrics-port", adminPort}
	flags = append([]string{"--event-loops", "2"}, flags...)
	switch c.column {
	case inMemory:
		c.startSingle(own, flags)
	case onRocksDB, onLMDB:
		c.startSingle(own, flags, "--storage-backend", string(c.column))
	case asReplica:
		c.peer = testkit.StartBinary(t, "--aof-enabled=false", "--snapshot-enabled=false", "--repl-diskless-sync-delay", "0")
		host, port, _ := net.SplitHostPort(c.peer.Addr)
		c.startSingle(own, flags, "--replicaof", host+" "+port)
	case asSite:
		ours, theirs := c.freePort(), c.freePort()
		c.peer = testkit.StartBinary(t, "--site-id", "2", "--site-port", theirs, "--site-peers", "1=127.0.0.1:"+ours)
		c.startSingle(own, flags, "--site-id", "1", "--site-port", ours, "--site-peers", "2=127.0.0.1:"+theirs)
	case asNode:
		c.startNodes(own, flags)
	}
	t.Cleanup(func() {
		if c.server.Kill(); t.Failed() && c.cluster == nil {
			t.Logf("the server log:\n%s", c.server.Log())
		}
	})
	c.connect()
	c.recovers()
}

func (c *cell) freePort() string { return strconv.Itoa(testkit.FreePort(c.t)) }

func (c *cell) startSingle(own, flags []string, more ...string) {
	c.t.Helper()
	var err error
	c.server, err = testkit.LaunchBinary(c.t, c.under, slices.Concat(own, more, []string{"--worker-threads", strconv.Itoa(c.shards)}, flags)...)
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cell) startNodes(own, flags []string) {
	t := c.t
	t.Helper()
	// An election ends the connections whose writes are undecided, so a busy machine must not cause one.
	c.cluster = testkit.NewCluster(t, 3, append([]string{"--cluster-shards", strconv.Itoa(c.shards), "--cluster-election-timeout", "2000"}, flags...)...)
	c.cluster.Under = c.under
	c.cluster.Start(t, 0, own...)
	c.cluster.Under = nil
	c.cluster.Start(t, 1)
	c.cluster.Start(t, 2)
	c.cluster.Settle(t)
	c.server, c.peer = c.cluster.Nodes[0], c.cluster.Nodes[1]
}

// connect is called when the server has been started.
func (c *cell) connect() {
	c.t.Helper()
	if c.conn, c.writable = testkit.Connect(c.t, c.server), c.server; c.column == asReplica {
		c.writable = c.peer
	}
}

// killAndRestart ends the server with SIGKILL, starts it again, and waits until it takes writes.
func (c *cell) killAndRestart() {
	c.t.Helper()
	if c.server.Kill(); c.cluster != nil {
		c.cluster.Kill(c.t, 0) // which reads the server log
	}
	if c.server = c.server.Restart(c.t); c.cluster != nil {
		c.cluster.Nodes[0] = c.server
	}
	c.connect()
	c.recovers()
}

// info returns a number from the server's INFO.
func (c *cell) info(field string) int64 {
	c.t.Helper()
	n, err := strconv.ParseInt(systemtest.Info(c.t, c.conn, field), 10, 64)
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}
