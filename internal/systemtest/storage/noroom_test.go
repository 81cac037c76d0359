package storage

import (
	"errors"
	"fmt"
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

// These tests have the whole data directory on a small disk.

const noSpace = "no space left on device"

// takeAllRoom makes a file on a disk longer until not a byte is free.
func takeAllRoom(t testing.TB, disk string) (free func()) {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(disk, "ballast"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must(t, err)
	defer f.Close()
	for piece := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(piece)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	return func() { must(t, os.Remove(f.Name())) }
}

// overwriteUntilRefused sets one key again and again, until that is refused for lack of room.
func (p process) overwriteUntilRefused(value string) {
	p.t.Helper()
	p.repeatUntilRefused("SET", value)
}

func (p process) repeatUntilRefused(command, value string) {
	p.t.Helper()
	c := testkit.Connect(p.t, p.Server)
	for range 20_000 {
		if reply, err := c.Do(command, "filler", value); err != nil {
			c = testkit.Connect(p.t, p.Server)
		} else if reply.Err() != nil {
			systemtest.Contains(p.t, reply.Text(), "MISCONF", noSpace)
			return
		}
	}
	p.t.Fatal("no write is refused")
}

// awaitWrite repeats a command until it is acknowledged.
func (p process) awaitWrite(command string) {
	p.t.Helper()
	testkit.Eventually(p.t, testkit.Last(p.Log), func() bool {
		c := testkit.Connect(p.t, p.Server)
		defer c.Close()
		reply, err := c.Do(words(command)...)
		return err == nil && reply.Err() == nil
	})
}

func TestAServerStartsOnAFullDisk(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	eachBackend(t, func(t *testing.T, name string) {
		t.Parallel()
		for _, c := range []struct {
			end, shards, flags, then string
		}{
			{"kill", "2", "", ""}, {"kill", "64", "", ""}, {"stop", "2", "", ""}, {"stop", "64", "", ""},
			{"kill", "2", "--aof-staging no", ""}, {"kill", "2", "--aof-fsync-policy always", ""},
			{"stop", "2", "", "--worker-threads 64"}, {"stop", "2", "--site-id 1", "--worker-threads 3"},
		} {
			t.Run(fmt.Sprint(c), func(t *testing.T) {
				t.Parallel()
				disk, health := systemtest.SmallDisk(t, "48m"), newReadiness(t)
				dir := filepath.Join(disk, "data")
				flags := append(health.flags(), strings.Fields("--storage-checkpoint-interval 3600 --worker-threads "+c.shards+" "+c.flags)...)
				if strings.Contains(c.flags, "site") {
					flags = append(flags, "--site-port", strconv.Itoa(testkit.FreePort(t)))
				}
				p := launch(t, name, dir, flags...)
				p.fill("a", 300)
				p.do("BGREWRITEAOF")
				p.await("INFO persistence", "aof_rewrites:1")
				p.fill("b", 300)
				p.do("INCR counter", "MSET x 1 y 2 z 3", "SET brief v PX 1")
				flags = append(flags, strings.Fields(c.then)...)
				var free func()
				for range 2 { // the second start follows one on the full disk
					if c.end == "stop" {
						p.Stop()
					}
					p.Kill()
					free = takeAllRoom(t, disk)
					p = launch(t, name, dir, flags...)
					p.read("a", 0, 300)
					p.read("b", 0, 300)
				}
				takeAllRoom(t, disk)
				p.overwriteUntilRefused(noise(0))
				if !strings.Contains(p.ask("INFO persistence"), "disk_full:1") {
					health.await(t, http.StatusServiceUnavailable, noSpace)
					p.expect("INFO persistence", "aof_last_write_status:err")
				}

				free()
				p.awaitWrite("SET after room")
				health.await(t, http.StatusOK, "ok")
				p.Kill()
				p = launch(t, name, dir, flags...)
				p.expect("MGET counter after z", "1) \"1\"\n2) \"room\"\n3) \"3\"")
				p.read("a", 0, 300)
				p.read("b", 0, 300)
			})
		}
	})
}

// The AOF has more changes than writers may be ahead of the backend, which can take none of them.
func TestALongReplayEndsOnAFullDisk(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	eachReal(t, func(t *testing.T, name string) {
		const keys = 8000
		disk, value := systemtest.SmallDisk(t, "64m"), strings.Repeat("v", 1000)
		p := launch(t, name, disk+"/data", "--storage-checkpoint-interval", "3600")
		testkit.Load(t, p.Conn, keys, func(i int) []string { return []string{"SET", strconv.Itoa(i), value} })
		p.Kill()
		free := takeAllRoom(t, disk)
		p = launch(t, name, disk+"/data", "--max-memory", "16mb")
		p.expect("DBSIZE", strconv.Itoa(keys))
		p.expect("GET 7999", value)
		free()
		p.awaitWrite("SET after room")
		p.Kill()
		launch(t, name, disk+"/data").expect("DBSIZE", strconv.Itoa(keys+1))
	})
}

func TestAReplicaOnAFullDiskSynchronizesOnce(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	disk := systemtest.SmallDisk(t, "16m")
	primary, replica := launch(t, "memory", quickDir(t), "--repl-diskless-sync-delay", "0"), launch(t, "memory", disk+"/data")
	testkit.Load(t, primary.Conn, 2000, func(i int) []string { return []string{"SET", strconv.Itoa(i), noise(i)[:1000]} })
	free := takeAllRoom(t, disk)
	systemtest.Follow(t, replica.Conn, primary.Addr)
	replica.await("INFO replication", "master_link_status:up")
	primary.do("SET later write")
	replica.await("GET later", "write")
	free()
	primary.expect("WAITAOF 0 1 0", "2) (integer) 1")
	if syncs := primary.fact("sync_full"); syncs != 1 {
		t.Errorf("%d full synchronizations", syncs)
	}
	replica.Kill()
	launch(t, "memory", disk+"/data").expect("DBSIZE", "2001")
}

// One key never has enough changes for a checkpoint.
func TestALongAOFBringsACheckpoint(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	eachReal(t, func(t *testing.T, name string) {
		dir := quickDir(t)
		p := launch(t, name, dir, "--storage-checkpoint-interval", "3600", "--worker-threads", "1", "--auto-aof-rewrite-min-size", "2mb")
		const segments = "journal/*/wal-0000-*.log"
		first := systemtest.Files(t, dir, segments)[0]
		testkit.Load(t, p.Conn, 4000, func(int) []string { return []string{"SET", "key", valueOf("key")} })
		testkit.Eventually(t, "the first segment goes", func() bool { return systemtest.Files(t, dir, segments)[0] != first })
	})
}

func TestDataLeavesAFullDisk(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	eachBackend(t, func(t *testing.T, name string) {
		t.Parallel()
		disk := systemtest.SmallDisk(t, "32m")
		p := launch(t, name, disk+"/data", "--repl-diskless-sync", "no", "--repl-diskless-sync-delay", "0", "--storage-checkpoint-interval", "3600")
		old, fresh := launch(t, "memory", quickDir(t)), launch(t, "memory", quickDir(t))
		p.fill("a", 300)
		systemtest.Follow(t, old.Conn, p.Addr)
		old.await("INFO replication", "master_link_status:up")
		if name != "memory" {
			p.do("DEBUG DEMOTE")
		}
		takeAllRoom(t, disk)
		p.repeatUntilRefused("APPEND", noise(0))

		exported := filepath.Join(t.TempDir(), "dump.rdb")
		systemtest.Succeeds(t, "export", "--from", p.Addr, "-o", exported)
		mustSay(t, fmt.Sprint(p.keys(), " keys"), "check", exported)
		systemtest.Follow(t, fresh.Conn, p.Addr)
		fresh.await("INFO replication", "master_link_status:up")
		fresh.read("a", 0, 300)
		if n := p.fact("sync_partial_ok"); n > 0 {
			t.Errorf("the link of the replica has broken %d times", n)
		}
		p.do("FAILOVER TO " + strings.Replace(old.Addr, ":", " ", 1))
		old.await("SET key value", "OK")
		old.read("a", 0, 300)
		testkit.Eventually(t, testkit.Last(func() string { return p.Log() + old.Log() }), func() bool { return p.ask("GET key") == `"value"` })
	})
}

// The AOF has filled its disk with the history of a small dataset.
func TestASnapshotReplacesAFailedAOF(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	eachBackend(t, func(t *testing.T, name string) {
		t.Parallel()
		for _, command := range []string{"PING", "BGREWRITEAOF", "SAVE"} {
			if command == "SAVE" && name != "memory" {
				continue
			}
			t.Run(command, func(t *testing.T) {
				t.Parallel()
				dir := quickDir(t)
				must(t, os.Mkdir(dir+"/journal", 0o700))
				systemtest.MountSmallDisk(t, dir+"/journal", "8m")
				flags := []string{"--worker-threads", "2", "--storage-checkpoint-interval", "3600", "--snapshot-enabled", strconv.FormatBool(command == "PING"),
					"--auto-aof-rewrite-percentage", "0"} // or the AOF would not fill the disk
				p := launch(t, name, dir, flags...)
				p.do("INCR counter", "SAVE", "INCR counter")
				p.overwriteUntilRefused(noise(0))
				takeAllRoom(t, dir+"/journal")
				p.do(command)
				p.awaitWrite("SET after room")
				p.fill("a", 2000)
				p.Kill()
				checkSays(t, dir, false, true)
				p = launch(t, name, dir, flags...)
				p.expect("MGET counter after", "1) \"2\"\n2) \"room\"")
				p.read("a", 0, 2000)
			})
		}
	})
}

// Older snapshots make room for BGREWRITEAOF, but only if the newest can be read.
func TestARewriteMakesRoom(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, damaged := range []bool{false, true} {
		disk := systemtest.SmallDisk(t, "16m")
		dir := disk + "/data"
		p := launch(t, "memory", dir, "--worker-threads", "1", "--auto-aof-rewrite-percentage", "0")
		testkit.Load(t, p.Conn, 100, func(i int) []string { return []string{"SET", strconv.Itoa(i), noise(i)} })
		p.do("SAVE", "FLUSHALL", "SET key kept", "SAVE")
		if p.Stop(); damaged {
			systemtest.FlipBit(t, dir+"/snapshots/snapshot-000002-0000.hks", 70)
		}
		p = launch(t, "memory", dir, "--worker-threads", "1", "--snapshot-enabled", "false") // or the server would not wait for the command
		takeAllRoom(t, disk)
		p.overwriteUntilRefused(noise(0))
		takeAllRoom(t, disk)
		if p.do("BGREWRITEAOF"); damaged {
			p.awaitLog("older snapshots cannot make room")
		} else {
			p.awaitWrite("SET after room")
		}
		p.Kill()
		launch(t, "memory", dir, "--worker-threads", "1").expect("GET key", "kept")
	}
}

// Nobody is there to send BGREWRITEAOF. A running server gives up the older snapshot for its clients' writes. One that has started
// without room for its AOF does so only if the AOF is too long, and not for another program's files.
func TestAnOverdueRewriteMakesRoom(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("restart=", restart), func(t *testing.T) {
			t.Parallel()
			disk := systemtest.SmallDisk(t, "32m")
			dir := disk + "/data"
			// On so small a disk, the load could begin an early rewrite.
			p := launch(t, "memory", dir, "--worker-threads", "1", "--auto-aof-rewrite-percentage", "0")
			testkit.Load(t, p.Conn, 6<<20/noiseBytes, func(i int) []string { return []string{"SET", strconv.Itoa(i), noise(i)} })
			p.do("SAVE", "FLUSHALL", "SET key kept", "SAVE")
			if restart {
				p.Kill()
				takeAllRoom(t, disk)
				p = launch(t, "memory", dir, "--worker-threads", "16") // which need new logs
				p.awaitLog("there is no room to open the AOF")
				takeAllRoom(t, disk)
				p.awaitLog("no snapshot or checkpoint could replace the AOF")
				if _, err := os.Stat(dir + "/snapshots/snapshot-000001.json"); err != nil {
					t.Fatal(err)
				}
				testkit.Must(t, testkit.Connect(t, p.Server), "CONFIG", "SET", "auto-aof-rewrite-min-size", "1")
			} else {
				p.do("CONFIG SET auto-aof-rewrite-percentage 100")
				takeAllRoom(t, disk)
				for range 1000 { // more than the disk has
					p.expect("SET filler "+strings.Repeat("v", noiseBytes), "OK")
				}
			}
			p.awaitWrite("SET after room")
			p.Kill()
			launch(t, "memory", dir, "--worker-threads", "1").expect("GET key", "kept")
		})
	}
}

func TestAReplicaOnAFullDiskIsBounded(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	eachBackend(t, func(t *testing.T, name string) {
		t.Parallel()
		const writes = 3000 // 90 MB
		disk := systemtest.SmallDisk(t, "160m")
		primary := launch(t, "memory", quickDir(t), "--disable-aof", "--repl-diskless-sync-delay", "0")
		p := launch(t, name, disk+"/data", "--worker-threads", "2", "--storage-checkpoint-interval", "0.1")
		systemtest.Follow(t, p.Conn, primary.Addr)
		p.await("INFO replication", "master_link_status:up")
		free := takeAllRoom(t, disk)
		write := func(count int) {
			testkit.Load(t, primary.Conn, count, func(i int) []string { return []string{"SET", strconv.Itoa(i % 50), noise(i % 50)} })
		}
		write(50)
		fillers := 0
		for ; name != "memory" && !strings.Contains(p.Log(), "the storage backend cannot be written"); fillers++ { // which use up the reserve
			testkit.Must(t, primary.Conn, "SET", fmt.Sprint("filler", fillers), noise(fillers))
			testkit.Must(t, primary.Conn, "WAIT", "1", "100")
		}
		offset, logBytes := p.fact("slave_repl_offset"), p.fact("aof_current_size")
		write(writes)
		primary.do("SET last write")
		if name == "memory" {
			p.await("GET last", "write")
		} else {
			p.awaitLog("replication pauses")
		}
		primary.expect("WAITAOF 0 1 1200", "2) (integer) 0")
		if held := p.fact("aof_current_size") - logBytes; held > 20<<20 || name != "memory" && p.fact("slave_repl_offset")-offset > 20<<20 {
			t.Errorf("the replica holds %d bytes of AOF, at offset %d", held, p.fact("slave_repl_offset"))
		}
		p.expect("INFO persistence", "aof_last_write_status:err")

		free()
		testkit.Load(t, primary.Conn, fillers, func(i int) []string { return []string{"DEL", fmt.Sprint("filler", i)} })
		primary.do("DEL last")
		primary.await("WAITAOF 0 1 1000", "2) (integer) 1")
		p.Kill()
		launch(t, name, disk+"/data").hasNoise(50)
	})
}
