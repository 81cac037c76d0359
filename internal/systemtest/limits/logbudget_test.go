//go:build linux

package limits

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
)

const (
	// A crampedDisk has less room than two snapshots' AOFs take with the default settings.
	crampedDisk = "128m"
	// churnBytes is written, as fast as the server takes it, to keys that hold churnedBytes.
	churnBytes, churnedBytes = 400 * mib, 4 * mib
	writesWait               = "writes wait for its rewrite"
)

func (c *cell) startOnCrampedDisk(flags ...string) {
	c.t.Helper()
	c.dir = filepath.Join(systemtest.SmallDisk(c.t, crampedDisk), "data")
	if c.column == onRocksDB { // whose files hold overwritten values until a compaction, and can take such a disk themselves
		folder := filepath.Join(c.dir, "backend")
		if err := os.MkdirAll(folder, 0o700); err != nil {
			c.t.Fatal(err)
		}
		systemtest.MountSmallDisk(c.t, folder, "1g")
	}
	c.start(flags...)
}

func TestAOFLeavesRoomForItsRewrite(t *testing.T) {
	for _, policy := range []string{"everysec", "always"} {
		t.Run(policy, func(t *testing.T) {
			forEachCell(t, func(t *testing.T, c *cell) {
				if c.column == asNode {
					t.Skip("writers wait only for the snapshots of a leader: see TestWritersWaitForRaftSnapshots")
				}
				c.startOnCrampedDisk("--aof-fsync-policy", policy, "--snapshot-keep", "5")
				l := c.startLoad("key", churnBytes, churnedBytes)
				l.succeeds(t)
				c.recovers()
				if strings.Contains(c.server.Log(), "no space left") {
					t.Error("the disk has filled")
				}
				c.losesNothing(l)
			})
		})
	}
}

func TestWritersWaitForRaftSnapshots(t *testing.T) {
	cluster := testkit.NewCluster(t, 3, "--cluster-election-timeout", "2000")
	for i := range 3 {
		cluster.Start(t, i, "--data-dir", systemtest.SmallDisk(t, crampedDisk))
	}
	cluster.Settle(t)
	l := startLoadOn(dial(t, "tcp", cluster.Nodes[0].Addr), "key", churnBytes, churnedBytes)
	l.succeeds(t)
	l.verify(t, cluster.Dial(t, 1))
}

func TestWritersWaitForASlowRewrite(t *testing.T) {
	for _, column := range []column{inMemory, asReplica, asSite} {
		t.Run(string(column), func(t *testing.T) {
			c := newCell(t, column, 2)
			c.startOnCrampedDisk()
			next := "snapshot-000001-0000.hks"
			if column == asReplica { // whose first snapshot holds the full synchronization
				next = "snapshot-000002-0000.hks"
			}
			_, release := testkit.Hold(t, c.server.PID, "fsync,fdatasync", filepath.Join(c.dir, "snapshots", next))
			l := c.startLoad("key", 160*mib, churnedBytes)
			c.logNames(writesWait)
			c.healthNames(diskStalled)
			c.readsGoOn()
			release()
			l.succeeds(t)
			if c.recovers(); strings.Contains(c.server.Log(), "no space left") {
				t.Error("the disk has filled")
			}
			c.losesNothing(l)
		})
	}
}

// randomLoad writes so many bytes that do not compress, into keys that hold datasetBytes together. It wants OK for each write.
func (c *cell) randomLoad(bytes, datasetBytes int) {
	c.t.Helper()
	const size = 64 << 10
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, size)
	for i := range bytes / size {
		_, _ = random.Read(value)
		testkit.Must(c.t, c.conn, "SET", strconv.Itoa(i%(datasetBytes/size)), string(value))
	}
}

// The disk has room for two snapshots and a short AOF, but not for three snapshots.
func TestRewriteLeavesRoomForTheNext(t *testing.T) {
	c := newCell(t, inMemory, 2)
	c.startOnCrampedDisk()
	c.randomLoad(200*mib, 56*mib)
}

// The rewrite is held at its first write, and meanwhile another program takes the space that the rewrite needs.
func TestEarlyRewriteYieldsToAnotherProgram(t *testing.T) {
	c := newCell(t, inMemory, 2)
	c.startOnCrampedDisk("--auto-aof-rewrite-percentage", "0")
	c.randomLoad(32*mib, 32*mib)
	testkit.Must(t, c.conn, "SAVE")
	c.randomLoad(12*mib, 32*mib)
	held, release := testkit.Hold(t, c.server.PID, "pwrite64", filepath.Join(c.dir, "snapshots", "snapshot-000002-0001.hks"))
	takeSpace := func(name string) {
		if err := os.WriteFile(filepath.Join(filepath.Dir(c.dir), name), make([]byte, 32*mib), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	takeSpace("first")
	testkit.Must(t, c.conn, "CONFIG", "SET", "auto-aof-rewrite-percentage", "100")
	testkit.Eventually(t, "the rewrite", held)
	takeSpace("second")
	c.healthNames(diskStalled)
	release()
	c.logNames("snapshot cancelled")
	testkit.AwaitReply(t, c.conn, noSpace, "SET", "refused", "1") // no snapshot would fit
	if err := os.Remove(filepath.Join(filepath.Dir(c.dir), "second")); err != nil {
		t.Fatal(err)
	}
	if c.recovers(); strings.Contains(c.server.Log(), "no space left") {
		t.Error("the disk has filled")
	}
}

// Each snapshot fits, although it leaves less room than an automatic rewrite would.
func TestSnapshotKeepHoldsForAClientsSnapshot(t *testing.T) {
	c := newCell(t, inMemory, 2)
	c.dir = filepath.Join(systemtest.SmallDisk(t, "28m"), "data")
	c.start("--snapshot-keep", "5")
	c.randomLoad(4*mib, 4*mib)
	for range 3 {
		testkit.Must(t, c.conn, "SAVE")
	}
	testkit.Must(t, c.conn, "BGREWRITEAOF")
	testkit.Eventually(t, "the rewrite", func() bool { return c.info("aof_rewrites") == 1 && c.info("aof_rewrite_in_progress") == 0 })
	if kept, _ := filepath.Glob(filepath.Join(c.dir, "snapshots", "snapshot-*-0000.hks")); len(kept) != 4 {
		t.Errorf("these of four snapshots are kept: %v", kept)
	}
}

// savedOnce starts a server without automatic rewrites, and has it save a snapshot of 44 MiB.
func savedOnce(t *testing.T, diskSize string) *cell {
	t.Helper()
	c := newCell(t, inMemory, 2)
	c.dir = filepath.Join(systemtest.SmallDisk(t, diskSize), "data")
	c.start("--auto-aof-rewrite-percentage", "0")
	c.randomLoad(44*mib, 44*mib)
	testkit.Must(t, c.conn, "SAVE")
	return c
}

// The second snapshot is held when it is complete, and looks for older ones. Only their space lets a third fit.
func TestSnapshotThatLeavesNoSpareSpaceRefusesNoWrite(t *testing.T) {
	c := savedOnce(t, crampedDisk)
	testkit.Must(t, c.conn, "CONFIG", "SET", "auto-aof-rewrite-percentage", "100")
	folder := filepath.Join(c.dir, "snapshots")
	held, release := testkit.Hold(t, c.server.PID, "openat", filepath.Join(folder, "snapshot-000001.json"))
	testkit.Must(t, c.conn, "BGSAVE")
	testkit.Eventually(t, "the look at the older snapshot", held)
	if _, err := os.Stat(filepath.Join(folder, "snapshot-000002.json")); err != nil {
		t.Fatal("the snapshot is held before it is complete: ", err)
	}
	for range 50 { // which spans several reviews of the disk
		testkit.Must(t, c.conn, "SET", "key", "value")
		time.Sleep(10 * time.Millisecond)
	}
	release()
	c.randomLoad(8*mib, 44*mib)
}

// No rewrite would take the space of the older snapshot, so the newer one does.
func TestSnapshotWithoutRewritesLeavesRoomForTheNext(t *testing.T) {
	c := savedOnce(t, crampedDisk)
	for range 2 {
		testkit.Must(t, c.conn, "SAVE")
		if kept, _ := filepath.Glob(filepath.Join(c.dir, "snapshots", "snapshot-*.json")); len(kept) != 1 {
			t.Fatalf("these snapshots are kept: %v", kept)
		}
	}
	c.recovers()
}

// Two snapshots and another program leave less space than a third needs. That a client's third fails does not stop the rewrite.
func TestEarlyRewriteTakesTheSpaceOfOlderSnapshots(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprint("restarts=", restarts), func(t *testing.T) {
			c := savedOnce(t, "176m")
			testkit.Must(t, c.conn, "SAVE")
			if err := os.WriteFile(filepath.Join(filepath.Dir(c.dir), "other"), make([]byte, 48*mib), 0o600); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				testkit.Expect(t, c.conn, "(error) ERR", "SAVE")
			}
			if restarts {
				c.server.Kill()
				c.start()
			}
			testkit.Must(t, c.conn, "CONFIG", "SET", "auto-aof-rewrite-percentage", "100")
			c.recovers() // without rewrites, growth was refused
			c.randomLoad(100*mib, 44*mib)
		})
	}
}

// Five snapshots do not fit. Three would, but would leave the AOF so little room that writers waited for each rewrite.
func TestEarlyRewriteLeavesTheMargins(t *testing.T) {
	c := newCell(t, inMemory, 2)
	c.dir = filepath.Join(systemtest.SmallDisk(t, "190m"), "data")
	c.start("--snapshot-keep", "5")
	c.randomLoad(40*mib, 40*mib)
	for range 3 {
		testkit.Must(t, c.conn, "SAVE")
	}
	c.randomLoad(160*mib, 40*mib)
	if rewrites := c.info("aof_rewrites"); rewrites > 5 {
		t.Errorf("%d rewrites for 160 MiB", rewrites)
	}
}

func TestBudgetHoldsFromTheStart(t *testing.T) {
	c := newCell(t, inMemory, 2)
	c.startOnCrampedDisk()
	testkit.Must(t, c.conn, "CONFIG", "SET", "auto-aof-rewrite-percentage", "0")
	c.randomLoad(112*mib, churnedBytes)
	c.server.Kill()
	c.server = c.server.Restart(t)
	c.writable = c.server
	c.startLoad("key", 64*mib, churnedBytes).succeeds(t)
}

// The rewrite cannot begin while a replica reads its snapshot, and this replica reads nothing.
func TestWritersDoNotWaitForASlowReplica(t *testing.T) {
	c := newCell(t, inMemory, 2)
	c.dir = filepath.Join(systemtest.SmallDisk(t, "224m"), "data")
	c.start("--repl-diskless-sync-delay", "0", "--repl-timeout", "3600")
	c.randomLoad(32*mib, 32*mib)
	replica := testkit.NewConn(dial(t, "tcp", c.server.Addr))
	testkit.Must(t, replica, "REPLCONF", "capa", "eof")
	testkit.Must(t, replica, "REPLCONF", "rdb-only", "1")
	if err := replica.Write([]byte("SYNC\r\n")); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the synchronization", func() bool { return c.info("total_net_repl_output_bytes") > 0 })
	c.startLoad("key", 136*mib, churnedBytes).succeeds(t)
	if c.info("aof_rewrites") > 0 {
		t.Error("the replica has not kept the rewrite waiting")
	}
}

// Where no rewrite can shorten the AOF, writers do not wait for one: growth is refused, and deletions go on.
func TestWritersDoNotWaitForAVainRewrite(t *testing.T) {
	fills := func(t *testing.T, c *cell, rewritesMax int64) {
		t.Helper()
		l := c.startLoad("key", 136*mib, churnedBytes)
		if <-l.done; l.refusals == 0 || l.broken != nil {
			t.Fatalf("%d of %d writes were answered (%v), and none refused", l.answered.Load(), l.writes, l.broken)
		}
		if rewrites := c.info("aof_rewrites"); rewrites > rewritesMax {
			t.Errorf("%d rewrites have made no room", rewrites)
		}
		testkit.Expect(t, c.conn, "(integer) 1", "DEL", l.key(0))
	}
	t.Run("rewrites are off", func(t *testing.T) {
		c := newCell(t, inMemory, 2)
		c.startOnCrampedDisk("--auto-aof-rewrite-percentage", "0")
		fills(t, c, 0)
	})
	t.Run("snapshots fail", func(t *testing.T) {
		c := newCell(t, inMemory, 2)
		c.dir = filepath.Join(systemtest.SmallDisk(t, crampedDisk), "data")
		if err := os.MkdirAll(filepath.Join(c.dir, "snapshots"), 0o700); err != nil {
			t.Fatal(err)
		}
		systemtest.MountSmallDisk(t, filepath.Join(c.dir, "snapshots"), "64k")
		c.start("--snapshot-compression=false")
		fills(t, c, 0)
	})
	for _, column := range []column{inMemory, onLMDB} {
		t.Run("a backup holds the AOF/"+string(column), func(t *testing.T) {
			c := newCell(t, column, 2)
			c.startOnCrampedDisk()
			folder := filepath.Join(c.dir, "journal")
			after, err := journal.After(disk.Reading{}, folder)
			if err == nil {
				hold := journal.Hold{From: journal.Position{Identity: after.Identity}, BytesMax: math.MaxInt64, UntilMillis: math.MaxInt64}
				err = hold.Write(disk.OS{}, folder, "backup")
			}
			if err != nil {
				t.Fatal(err)
			}
			fills(t, c, 8)
		})
	}
}
