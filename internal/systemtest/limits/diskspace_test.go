//go:build linux

package limits

import (
	"errors"
	"fmt"
	"math/rand/v2"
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

// fill takes all room of a disk.
func fill(t *testing.T, disk string) (giveBack func()) {
	t.Helper()
	ballast, err := os.OpenFile(filepath.Join(disk, "ballast"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	for block := make([]byte, mib); err == nil; {
		_, err = ballast.Write(block)
	}
	if ballast.Close(); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	return func() {
		if err := os.Remove(ballast.Name()); err != nil {
			t.Fatal(err)
		}
	}
}

const (
	noSpace = "no space left on device"
	// pageBytes is the size of the values that fillWithPages writes.
	pageBytes = 100 << 10
)

func pageKey(number int) string { return "page:" + strconv.Itoa(number) }

// page does not compress.
func page(number int) string {
	value := make([]byte, pageBytes)
	_, _ = rand.NewChaCha8([32]byte{byte(number), byte(number >> 8)}).Read(value)
	return string(value)
}

// fillWithPages writes new keys until one is refused for lack of space, and returns how many it has written. Each write gets a reply, and
// the refused one has not run.
func fillWithPages(t *testing.T, conn *testkit.Conn, diskBytes int) (pages int) {
	t.Helper()
	for ; pages <= 2*diskBytes/pageBytes; pages++ {
		if reply := testkit.Ask(t, conn, "SET", pageKey(pages), page(pages)); reply != "OK" {
			systemtest.Contains(t, reply, "MISCONF", noSpace)
			testkit.Expect(t, conn, "(integer) 0", "EXISTS", pageKey(pages))
			return pages
		}
	}
	t.Fatal("no write is refused")
	return 0
}

func hasPages(t *testing.T, conn *testkit.Conn, from, to int) {
	t.Helper()
	for number := from; number < to; number++ {
		if testkit.Must(t, conn, "GET", pageKey(number)).Text() != page(number) {
			t.Fatalf("page %d of %d has not the value that was acknowledged", number, to)
		}
	}
}

func deletePages(t *testing.T, conn *testkit.Conn, from, to int) {
	t.Helper()
	for number := from; number < to; number++ {
		testkit.Expect(t, conn, "(integer) 1", "DEL", pageKey(number))
	}
}

// restart starts the server again that has ended, and waits until it serves reads.
func (c *cell) restart() {
	c.t.Helper()
	if c.cluster != nil {
		c.cluster.Kill(c.t, 0) // which reads the server log
	}
	if c.server = c.server.Restart(c.t); c.cluster != nil {
		c.cluster.Nodes[0] = c.server
	}
	c.connect()
	testkit.AwaitReply(c.t, c.conn, "(integer) 1", "EXISTS", probeKey)
}

func forEachPolicy(t *testing.T, columns []column, row func(t *testing.T, c *cell, flags ...string)) {
	for _, column := range columns {
		for i, policy := range []string{"everysec", "always", "no"} {
			t.Run(fmt.Sprint(column, "/", policy), func(t *testing.T) {
				testkit.Rotate(t)
				row(t, newCell(t, column, []int{64, 2, 4}[i]), "--aof-fsync-policy", policy)
			})
		}
	}
}

// Nothing else is on the disk, so only the deletion of keys can make room.
func TestDataFillsItsDisk(t *testing.T) {
	const diskBytes = 96 * mib
	forEachPolicy(t, []column{inMemory, onRocksDB, onLMDB, asSite}, func(t *testing.T, c *cell, flags ...string) {
		c.dir = filepath.Join(systemtest.SmallDisk(t, strconv.Itoa(diskBytes)), "data")
		c.start(flags...)
		pages := fillWithPages(t, c.conn, diskBytes)
		if t.Logf("%d MiB fit", pages*pageBytes/mib); pages*pageBytes < diskBytes/5 {
			t.Error("that is too little")
		}
		c.awaitHealth(http.StatusOK, "") // or no deletion would reach it
		deletePages(t, c.conn, 0, 1)
		c.server.Kill()
		c.restart()
		hasPages(t, c.conn, 1, pages)
		deletePages(t, c.conn, 1, pages*3/4)
		c.losesNothing()
		hasPages(t, c.conn, pages*3/4, pages)
		testkit.Expect(t, c.conn, "(integer) 0", "EXISTS", pageKey(0), pageKey(1))
	})
}

func TestAnotherProgramFillsTheDisk(t *testing.T) {
	const diskBytes, pages = 256 * mib, 200
	forEachPolicy(t, []column{inMemory, onRocksDB, onLMDB, asSite}, func(t *testing.T, c *cell, flags ...string) {
		disk := systemtest.SmallDisk(t, strconv.Itoa(diskBytes))
		c.dir = filepath.Join(disk, "data")
		c.start(flags...)
		for number := range pages {
			testkit.Must(t, c.conn, "SET", pageKey(number), page(number))
		}
		checkMemory := c.boundMemory(128 * mib)
		giveBack := fill(t, disk)
		during := c.startLoad("during", 64*mib, 64*mib)
		if <-during.done; during.broken != nil || during.refusals == 0 || !strings.Contains(during.firstRefusal.Error(), noSpace) {
			t.Fatalf("%d writes were answered (%v), and %d refused (%v)", during.answered.Load(), during.broken, during.refusals, during.firstRefusal)
		}
		deletePages(t, c.conn, 0, pages/2)
		hasPages(t, c.conn, pages/2, pages)
		checkMemory()

		c.server.Kill()
		fill(t, disk) // takes the reserve too
		c.restart()
		hasPages(t, c.conn, pages/2, pages)
		giveBack()
		c.losesNothing(during)
		testkit.Expect(t, c.conn, "(integer) 0", "EXISTS", pageKey(0), pageKey(pages/2-1))
	})
}

// The other program keeps its space. The reserve pays for the snapshot that frees the server's own.
func TestFlushMakesRoomBesideAnotherProgram(t *testing.T) {
	for name, flags := range map[string][]string{"AOF": nil, "snapshots": {"--aof-enabled=false"}} {
		t.Run(name, func(t *testing.T) {
			c, disk := newCell(t, inMemory, 2), systemtest.SmallDisk(t, "128m")
			c.dir = filepath.Join(disk, "data")
			c.start(append(flags, "--snapshot-keep", "1")...)
			c.randomLoad(32*mib, 32*mib)
			testkit.Must(t, c.conn, "SAVE")
			fill(t, disk)
			testkit.Expect(t, c.conn, "(error) ERR", "SAVE")
			testkit.AwaitReply(t, c.conn, noSpace, "SET", "refused", "1")
			testkit.AwaitReply(t, c.conn, "disk_full:1", "INFO", "persistence")
			testkit.Expect(t, c.conn, "(integer) 1", "DEL", "0")
			testkit.Must(t, c.conn, "FLUSHALL")
			c.recovers()
			c.randomLoad(4*mib, 4*mib)
		})
	}
}

// A server that starts on a full volume has less than the part of the reserve which a rewrite leaves to the AOF.
func TestDeletionsMakeRoomWithoutAReserve(t *testing.T) {
	const pages, freeBytes = 200, 300 << 10
	c, disk := newCell(t, inMemory, 8), systemtest.SmallDisk(t, "128m")
	c.dir = filepath.Join(disk, "data")
	c.start()
	for number := range pages {
		testkit.Must(t, c.conn, "SET", pageKey(number), page(number))
	}
	c.killAndRestart() // a start frees spare segments, and the next one finds none
	c.server.Kill()
	spared := filepath.Join(disk, "spared")
	if err := os.WriteFile(spared, make([]byte, freeBytes), 0o600); err != nil {
		t.Fatal(err)
	}
	fill(t, disk)
	if err := os.Remove(spared); err != nil {
		t.Fatal(err)
	}
	c.restart()
	testkit.AwaitReply(t, c.conn, noSpace, "SET", "refused", "1")
	deletePages(t, c.conn, 1, pages)
	testkit.AwaitReply(t, c.conn, "OK", "SET", pageKey(1), page(1))
	systemtest.Contains(t, c.server.Log(), "a snapshot has replaced the AOF")
	c.killAndRestart()
	hasPages(t, c.conn, 0, 2)
	testkit.Expect(t, c.conn, "(integer) 0", "EXISTS", pageKey(2))
}

// A replica and a node refuse nothing, because the writes are decided elsewhere. They fall behind on disk, and catch up.
func TestACopyOutlivesItsFullDisk(t *testing.T) {
	const pages = 400
	forEachPolicy(t, []column{asReplica, asNode}, func(t *testing.T, c *cell, flags ...string) {
		disk := systemtest.SmallDisk(t, "192m")
		c.dir = filepath.Join(disk, "data")
		c.start(flags...)
		before := c.startLoad("before", mib, mib)
		before.succeeds(t)
		c.recovers()
		checkMemory := c.boundMemory(160 * mib)
		giveBack := fill(t, disk)
		if c.column == asNode {
			c.leadsNothing()
		}
		writer := testkit.Connect(t, c.writable)
		testkit.AwaitReply(t, writer, "OK", "SET", "forwarded", "1")
		for number := range pages {
			if reply := testkit.Ask(t, writer, "SET", pageKey(number), page(number)); reply != "OK" {
				t.Fatalf("page %d: %s", number, reply)
			}
		}
		c.healthNames(noSpace)
		before.verify(t, c.conn)
		checkMemory()

		c.server.Kill()
		fill(t, disk)
		c.restart()
		before.verify(t, c.conn)
		giveBack()
		c.losesNothing(before)
		hasPages(t, c.conn, 0, pages)
	})
}

// leadsNothing waits until the node under test has given up its leaderships for its full disk.
func (c *cell) leadsNothing() {
	c.t.Helper()
	c.logNames("the disk is ")
	conn := testkit.Connect(c.t, c.server) // which is redirected from now on
	testkit.Eventually(c.t, "the leaderships to move", func() bool {
		for line := range strings.Lines(testkit.Must(c.t, conn, "CLUSTER", "NODES").Text()) {
			if strings.Contains(line, "myself") {
				return strings.HasSuffix(strings.TrimSpace(line), "connected")
			}
		}
		return false
	})
}

// The volumes are equal, so all fill at once.
func TestDataFillsTheDisksOfACluster(t *testing.T) {
	const diskBytes = 96 * mib
	for _, flags := range [][]string{
		{"--aof-fsync-policy", "everysec"}, {"--aof-fsync-policy", "always"}, {"--storage-backend", "lmdb"}, {"--storage-backend", "rocksdb"},
	} {
		name := flags[1]
		t.Run(name, func(t *testing.T) {
			testkit.Rotate(t)
			if flags[0] == "--storage-backend" {
				needBackend(t, name)
			}
			cluster := testkit.NewCluster(t, 3, append(flags, "--cluster-election-timeout", "2000")...)
			for i := range 3 {
				cluster.Start(t, i, "--data-dir", systemtest.SmallDisk(t, strconv.Itoa(diskBytes)))
			}
			cluster.Settle(t)
			conn := cluster.Dial(t, 0)
			pages := fillWithPages(t, conn, diskBytes)
			if t.Logf("%d MiB fit", pages*pageBytes/mib); pages*pageBytes < diskBytes/8 {
				t.Error("that is too little")
			}
			hasPages(t, conn, 0, pages)
			for i, node := range cluster.Nodes {
				if !node.Running() {
					t.Fatalf("node %d has ended:\n%s", i, node.Log())
				}
				cluster.Kill(t, i)
				cluster.Nodes[i] = node.Restart(t)
			}
			cluster.Settle(t)
			conn = cluster.Dial(t, 1)
			hasPages(t, conn, 0, pages)
			deletePages(t, conn, 0, pages*3/4)
			for number := range 20 { // in every group
				testkit.AwaitReply(t, conn, "OK", "SET", pageKey(number), page(number))
			}
			hasPages(t, conn, pages*3/4, pages)
		})
	}
}

// No volume is short yet, but these writes would take what deletions need.
func TestLongWriteThatCannotFitIsRefused(t *testing.T) {
	c := newCell(t, inMemory, 2)
	c.dir = filepath.Join(systemtest.SmallDisk(t, "32m"), "data")
	c.start()
	long := strings.Repeat("x", 40*mib)
	systemtest.Contains(t, testkit.Ask(t, c.conn, "SET", "long", long), noSpace)
	testkit.Must(t, c.conn, "MULTI")
	for number := range 400 {
		testkit.Must(t, c.conn, "SET", pageKey(number), long[:pageBytes])
	}
	systemtest.Contains(t, testkit.Ask(t, c.conn, "EXEC"), noSpace)
	testkit.Expect(t, c.conn, "(integer) 1", "DBSIZE")
	testkit.Must(t, c.conn, "SET", "long", long[:4*mib])
}

// The reserve goes by the space that the server can get, and not by the size of the volume.
func TestLittleDataFitsOnANearlyFullVolume(t *testing.T) {
	for _, column := range []column{inMemory, onRocksDB, onLMDB, asNode} {
		t.Run(string(column), func(t *testing.T) {
			c, disk := newCell(t, column, 2), systemtest.SmallDisk(t, "320m")
			if err := os.WriteFile(filepath.Join(disk, "other"), make([]byte, 280*mib), 0o600); err != nil {
				t.Fatal(err)
			}
			c.dir = filepath.Join(disk, "data")
			c.start()
			l := c.startLoad("key", 8*mib, mib)
			l.succeeds(t)
			c.losesNothing(l)
		})
	}
}

// 8 MB of data are overwritten again and again on a disk of 256 MiB. The writer waits for each rewrite that is due, because
// the AOF also has to hold what is written meanwhile.
func TestAOFStaysSmall(t *testing.T) {
	for _, shards := range []int{2, 16, 64, 256} {
		t.Run(fmt.Sprint(shards), func(t *testing.T) {
			testkit.Rotate(t)
			c := newCell(t, inMemory, shards)
			c.dir = filepath.Join(systemtest.SmallDisk(t, "256m"), "data")
			c.start()
			for rewrite := range int64(5) {
				c.startLoad("key", 72*mib, 8_000_000).succeeds(t)
				testkit.Eventually(t, "the rewrite", func() bool { return c.info("aof_rewrites") > rewrite })
			}
			l := c.startLoad("key", 56*mib, 8_000_000)
			l.succeeds(t)
			c.losesNothing(l)
		})
	}
}
