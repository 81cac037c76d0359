package storage

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
	"hyperkv/persist/datadir"
)

func TestANodeStartsFromItsCheckpoint(t *testing.T) {
	const keys, last = 6000, 2
	t.Parallel()
	eachReal(t, func(t *testing.T, name string) {
		t.Parallel()
		c := testkit.StartCluster(t, 3, "--storage-backend", name, "--max-memory", "32mb", "--auto-aof-rewrite-min-size", "1mb",
			"--cluster-election-timeout", "1000", "--site-id", "1")
		first := client{c.Dial(t, 0), t}
		first.await("CRDT.DIGEST", "integer")
		first.fill("k", keys)
		first.do("RPUSH list a", "SET n 1")
		mustSay(t, "has the slots", "cluster", "move", "0-1023", "--to", "1", "--host", c.Host(0), "--port", strconv.Itoa(testkit.NodePort))

		// again starts the last node, and says whether it has written its values once more.
		again := func(flags ...string) (reloaded bool) {
			t.Helper()
			c.Kill(t, last)
			testkit.Eventually(t, "a write without the node", func() bool { return strings.Contains(first.ask("INCR n"), "integer") })
			c.Start(t, last, flags...)
			c.Settle(t)
			node := client{c.Dial(t, last), t}
			testkit.Eventually(t, "equal digests", func() bool { return node.ask("DEBUG DIGEST") == first.ask("DEBUG DIGEST") })
			if len(flags) > 0 {
				return true
			}
			node.do("DEBUG DEMOTE")
			return node.fact("storage_written_bytes_total") > keys*1000/10
		}

		client{c.Dial(t, last), t}.do("SAVE")
		first.do("RPUSH list b", "INCR n", "DEL k0")
		if again() {
			t.Error("after a kill it has loaded snapshots")
		}

		first.do("RPUSH list c")
		_ = c.Nodes[last].Signal(syscall.SIGTERM) // Wait tells
		if state, err := c.Nodes[last].Wait(patience); err != nil || !state.Success() {
			t.Fatal(state, err)
		}
		if again() {
			t.Error("after a stop it has loaded snapshots")
		}
		mustSay(t, "", "cluster", "transfer", "c", "--host", c.Host(0), "--port", strconv.Itoa(testkit.NodePort))
		node := client{c.Dial(t, last), t}
		node.read("k", 1, keys)
		node.expect("LLEN list", "3")

		// A backend that has lost its files is rebuilt by the first start.
		c.Kill(t, last)
		if err := os.RemoveAll(filepath.Join(c.Dir(last), datadir.Cluster, datadir.Backend)); err != nil {
			t.Fatal(err)
		}
		if !again() {
			t.Error("an empty backend was not filled")
		}
		again("--storage-backend", "memory")
	})
}

// startWithSmallBackendDisk starts three nodes, of which the last has a small disk for its backend, and leads some groups.
func startWithSmallBackendDisk(t *testing.T, name string) (c *testkit.Cluster, small smallDisk, leads func(*topology.Status) bool) {
	c = testkit.NewCluster(t, 3, "--storage-backend", name, "--storage-checkpoint-interval", "200ms", "--cluster-election-timeout", "1000")
	dir := filepath.Join(c.Dir(2), datadir.Cluster)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	small = mountSmallDisk(t, dir)
	for node := range 3 {
		c.Start(t, node)
	}
	t.Cleanup(func() { c.Kill(t, 2) }) // before its disk goes
	full, err := c.Settle(t).Topology.Find("c")
	if err != nil {
		t.Fatal(err)
	}
	leads = func(s *topology.Status) bool { return len(s.Led(full.ID)) > 0 }
	c.Await(t, "a leadership of the node", leads)
	return c, small, leads
}

func TestANodeWhoseBackendFailsGivesUpItsLeaderships(t *testing.T) {
	t.Parallel()
	eachReal(t, func(t *testing.T, name string) {
		c, small, leads := startWithSmallBackendDisk(t, name)
		first, free := client{c.Dial(t, 0), t}, small.fill()
		for i := range smallDiskBytes / 4 / noiseBytes { // twice the reserve
			testkit.Ask(t, first, "SET", strconv.Itoa(i), noise(i)) // some may be refused
		}
		c.Await(t, "the leaderships to move", func(s *topology.Status) bool { return !leads(s) })
		first.fill("k", 100)
		free()
		c.Await(t, "the leaderships to return", leads)
	})
}

func TestANodeWhoseBackendHasFilledItsDiskGivesUpItsLeaderships(t *testing.T) {
	t.Parallel()
	eachReal(t, func(t *testing.T, name string) {
		c, _, leads := startWithSmallBackendDisk(t, name)
		first, last := client{c.Dial(t, 0), t}, client{c.Dial(t, 2), t}
		for i := 0; !strings.Contains(last.ask("INFO storage"), "storage_failing:1"); i++ {
			if i > 2*smallDiskBytes/noiseBytes {
				t.Fatal("the disk does not fill")
			}
			if testkit.Ask(t, first, "SET", strconv.Itoa(i), noise(i)); i%100 == 0 {
				last.ask("DEBUG DEMOTE") // a checkpoint, so that the backend stops at its limit, with room to spare
			}
		}
		c.Await(t, "the leaderships to move", func(s *topology.Status) bool { return !leads(s) })
		first.fill("k", 100)
		first.expect("FLUSHALL", "OK")
		c.Await(t, "the leaderships to return", leads)
	})
}
