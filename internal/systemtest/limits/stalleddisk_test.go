//go:build linux

package limits

import (
	"net"
	"testing"

	"hyperkv/internal/testkit"
)

const diskStalled = "the disk is stalled"

// No fsync returns until the test lets it, so a read that is answered has waited for none. All clients share one event loop.
func TestStalledDisk(t *testing.T) {
	forEachCell(t, func(t *testing.T, c *cell) {
		c.start(append(smallCache, "--event-loops", "1")...)
		datasetBytes := mib
		if c.hasBackend() { // so that reads come from the disk
			datasetBytes = 2 * maxMemory
		}
		before := c.startLoad("before", datasetBytes, datasetBytes)
		before.succeeds(t)
		c.recovers()
		checkMemory := c.boundMemory(c.usualGrowthMax())
		release := testkit.StallSyncs(t, c.server.PID)
		early := c.startLoad("early", 4*maxMemory, mib)
		c.healthNames(diskStalled)
		late := c.startLoad("late", 4*maxMemory, mib)
		c.resetWriter()
		testkit.Ask(t, c.conn, "BGSAVE") // which is refused if a snapshot is running already
		if c.column == asNode {
			c.readsGoOnWithFailover()
		} else {
			before.verify(t, c.conn)
			c.readsGoOn()
		}
		// A primary does not wait for its replica, and a node's writes are safe on the other nodes.
		if n := late.answered.Load(); n > 0 && c.column != asReplica && c.column != asNode {
			t.Errorf("%d writes were answered during the stall", n)
		}
		c.heldLittleInput()

		release()
		if <-early.done; c.column != asNode {
			early.succeeds(t)
			late.succeeds(t)
		}
		<-late.done
		checkMemory()
		c.losesNothing(before, early, late)
	})
}

// readsGoOnWithFailover is readsGoOn for a node that may be losing its shards to other leaders. A deposed leader closes the
// connections whose replies are undecided.
func (c *cell) readsGoOnWithFailover() {
	c.t.Helper()
	testkit.Must(c.t, c.conn, "PING")
	testkit.Eventually(c.t, "a leader for the key", func() bool {
		reader := testkit.Connect(c.t, c.server)
		defer reader.Close()
		reply, err := reader.Do("GET", probeKey)
		return err == nil && reply.Err() == nil && !reply.Null
	})
}

// resetWriter is a client that sends a write, and gives up.
func (c *cell) resetWriter() {
	c.t.Helper()
	conn := dial(c.t, "tcp", c.writable.Addr)
	if err := testkit.NewConn(conn).Send("SET", "given up", "1"); err != nil {
		c.t.Fatal(err)
	}
	testkit.Must(c.t, c.conn, "PING")
	_ = conn.(*net.TCPConn).SetLinger(0)
	conn.Close()
}

// A single server's other ways to wait for its disk.
func TestStalledDiskUnderEachSetting(t *testing.T) {
	f := func(name string, column column, readsWait bool, cause string, flags ...string) {
		t.Run(name, func(t *testing.T) {
			c := newCell(t, column, 2)
			c.start(append(append(smallCache, "--event-loops", "1", "--netio-engine", "epoll"), flags...)...)
			checkMemory := c.boundMemory(c.usualGrowthMax())
			release := testkit.StallSyncs(t, c.server.PID)
			l := c.startLoad("key", 10*maxMemory, maxMemory/8)
			c.healthNames(cause)
			c.resetWriter()
			testkit.Must(t, c.conn, "PING")
			if c.heldLittleInput(); !readsWait {
				c.readsGoOn()
			}
			release()
			l.succeeds(t)
			checkMemory()
			c.losesNothing(l)
		})
	}
	f("always", inMemory, true, "for the AOF", "--aof-fsync-policy", "always")
	f("no staging", inMemory, false, "for the AOF", "--aof-staging", "no")
	f("checkpoints", onLMDB, false, "for the storage backend", "--aof-fsync-policy", "no")
}
