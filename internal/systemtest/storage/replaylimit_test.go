package storage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/durable"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/server"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
)

// These tests have so many large values, which together are three times smallLimit.
const largeValues, largeBytes = 64, 384 << 10

// watchData follows the memory of a server's data until peak is called. It may miss a peak, but never reports too much.
func watchData(s *server.Server) (peak func() int64) { return watchEngine(s.Engine()) }

func watchEngine(e *engine.Engine) (peak func() int64) {
	var most int64
	var stopped atomic.Bool
	var watching sync.WaitGroup
	watching.Go(func() {
		for ; !stopped.Load(); time.Sleep(100 * time.Microsecond) {
			most = max(most, e.Shards.Bytes())
		}
	})
	return func() int64 {
		stopped.Store(true)
		watching.Wait()
		return most
	}
}

func wantPeakWithinLimit(t *testing.T, peak int64) {
	t.Helper()
	if peak > smallLimit*11/10 {
		t.Errorf("the data has taken %d bytes of %d", peak, smallLimit)
	}
}

// startWithinLimit is start for a server whose data must stay within smallLimit while it is loaded.
func startWithinLimit(t *testing.T, name string, settings ...string) inside {
	t.Helper()
	var peak func() int64
	s, err := tryStartWatched(t, name, func(s *server.Server) { peak = watchData(s) }, append(settings, withinSmallLimit)...)
	if peak != nil {
		wantPeakWithinLimit(t, peak())
	}
	must(t, err)
	return s
}

// readWithinLimit recovers a directory as the tools do, within smallLimit, and returns the digest of its data.
func readWithinLimit(t *testing.T, dir string, shards int, site bool) string {
	t.Helper()
	settings := map[string]string{"data_dir": dir, "max_memory": strconv.Itoa(smallLimit), "worker_threads": strconv.Itoa(shards), "enable_debug_command": "yes"}
	if site {
		settings["site_id"] = "1"
	}
	cfg, err := config.FromMap(settings)
	must(t, err)
	e, err := engine.New(engine.Options{Config: cfg, Families: embedded.Families()})
	must(t, err)
	d := durable.New(e, durable.Options{Config: cfg})
	defer d.Close()
	defer e.Close()
	peak := watchEngine(e)
	_, err = d.Play(t.Context())
	wantPeakWithinLimit(t, peak())
	must(t, err)
	c, err := e.NewClient()
	must(t, err)
	defer c.Close()
	digest, err := c.Do("DEBUG", "DIGEST")
	must(t, err)
	return digest.Text()
}

// eachLarge runs commands, which semicolons divide, for each large value. $ is its key, and # its number.
func (c client) eachLarge(commands string) {
	c.t.Helper()
	for i := range largeValues {
		c.do(strings.Split(strings.NewReplacer("$", fmt.Sprint("large", i), "#", strconv.Itoa(i)).Replace(commands), ";")...)
	}
}

// fillLarge makes the large values by a command that adds the text @ to the key $. # counts the commands.
func (c client) fillLarge(add string) {
	const pieceBytes = 4 << 10
	piece := strings.Repeat("v", pieceBytes)
	testkit.Load(c.t, c.Conn, largeValues*largeBytes/pieceBytes, func(i int) []string {
		return strings.Fields(strings.NewReplacer("$", fmt.Sprint("large", i%largeValues), "#", strconv.Itoa(i+1), "@", piece).Replace(add))
	})
}

// flushCheckpoint returns when a checkpoint has everything, and is flushed.
func (c client) flushCheckpoint() {
	c.do("BGREWRITEAOF")
	c.await("INFO persistence", "aof_rewrites:1")
}

// A server without a limit changes a few bytes of each stored value, and is killed. It starts again under a limit.
func TestReplayStaysWithinLimit(t *testing.T) {
	testkit.Slow(t)
	const text = "APPEND $ @"
	for _, c := range []struct {
		name, backend, fill, change string
		shards, shardsThen          int
		site                        bool
	}{
		{"strings", "rocksdb", text, "APPEND $ !", 3, 3, false},
		{"lists", "rocksdb", "RPUSH $ @", "RPUSH $ last", 3, 3, false},
		{"sets", "lmdb", "SADD $ #@", "SADD $ last", 3, 3, false},
		{"sorted sets", "lmdb", "ZADD $ # #@", "ZINCRBY $ 1 last", 3, 3, false},
		{"hashes", "rocksdb", "HSET $ # @", "HINCRBY $ last 1", 3, 3, false},
		{"streams", "lmdb", "XADD $ #-1 f @", "XADD $ 99999-1 f last", 3, 3, false},
		{"one shard", "lmdb", text, "APPEND $ !", 1, 1, false},
		{"64 shards", "rocksdb", text, "APPEND $ !", 64, 64, false},
		{"more shards", "lmdb", text, "APPEND $ !", 1, 64, false},
		{"fewer shards", "lmdb", text, "APPEND $ !", 64, 2, false},
		{"values that are made", "lmdb", text, "SETRANGE new# 300000 end;COPY $ copy#", 1, 1, false},
		{"split units", "lmdb", text, "MULTI;APPEND $ !;MSET a# 1 b# 2 c# 3;INCR count;EXEC", 3, 3, false},
		{"joint units", "rocksdb", text, "MULTI;APPEND $ !;RENAME $ renamed#;INCR count;EXEC", 3, 5, false},
		{"SWAPDB", "lmdb", text, "APPEND $ !;SWAPDB 0 1;INCR count;SWAPDB 1 0", 3, 3, false},
		{"FLUSHDB", "lmdb", text, "APPEND $ !;SELECT 1;FLUSHDB;MSET a# 1 b# 2 c# 3;SELECT 0", 3, 2, false},
		{"FLUSHALL", "rocksdb", text, "APPEND $ !", 3, 3, false},
		{"a site", "lmdb", "RPUSH $ @", "RPUSH $ last;INCR count", 3, 3, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			testkit.Rotate(t)
			settings := map[string]string{"data_dir": quickDir(t), "storage_checkpoint_interval": "3600", "worker_threads": strconv.Itoa(c.shards)}
			if c.backend == "rocksdb" {
				needRocksDB(t)
			} else {
				needLMDB(t)
			}
			if c.site {
				settings["site_id"], settings["site_port"] = "1", strconv.Itoa(testkit.FreePort(t))
			}
			var flags, again []string
			for name, value := range settings {
				flags, again = append(flags, "--"+strings.ReplaceAll(name, "_", "-"), value), append(again, name+"="+value)
			}
			p := launch(t, c.backend, settings["data_dir"], flags...)
			if c.site {
				p.await("CRDT.DIGEST", "integer")
			}
			p.fillLarge(c.fill)
			p.flushCheckpoint()
			if p.eachLarge(c.change); c.name == "FLUSHALL" {
				p.do("FLUSHALL")
				p.eachLarge("SETRANGE $ 300000 end")
			}
			digest := p.ask("DEBUG DIGEST")
			p.Kill()

			if got := readWithinLimit(t, settings["data_dir"], c.shardsThen, c.site); got != digest {
				t.Errorf("a tool reads the digest %s, want %s", got, digest)
			}
			s := startWithinLimit(t, c.backend, append(again, fmt.Sprint("worker_threads=", c.shardsThen))...)
			s.expect("DEBUG DIGEST", digest)
			s.do("SET small v")
			must(t, s.stop())
			checkSays(t, settings["data_dir"], false, true)
		})
	}
}

// The test's process has no external backend, so INFO tells of the memory.
func TestReplayIntoAnExternalBackendStaysWithinLimit(t *testing.T) {
	store, dir := startStore(t), quickDir(t)
	p := store.launch(dir)
	p.fillLarge("APPEND $ @")
	p.flushCheckpoint()
	p.eachLarge("APPEND $ !")
	digest := p.ask("DEBUG DIGEST")
	p.Kill()

	flags := store.flags("--storage-backend", "external", "--data-dir", dir, "--enable-debug-command", "yes", "--max-memory", strconv.Itoa(smallLimit))
	c, peak := client{testkit.Connect(t, testkit.StartBinary(t, flags...)), t}, int64(0)
	testkit.Eventually(t, "the end of the replay", func() bool {
		info := testkit.Must(t, c, "INFO", "everything").Text()
		peak = max(peak, factIn(t, info, "used_memory_dataset"))
		return factIn(t, info, "loading") == 0
	})
	wantPeakWithinLimit(t, peak)
	c.expect("DEBUG DIGEST", digest)
}

// Each change is a batch of its own here. heavybatch_test.go has batches of many changes.
func TestRaftReplayStaysWithinLimit(t *testing.T) {
	cluster := testkit.StartCluster(t, 1, "--replication-factor", "1", "--storage-backend", anyReal(t), "--storage-checkpoint-interval", "3600")
	c := client{cluster.Dial(t, 0), t}
	c.fillLarge("APPEND $ @")
	c.do("SAVE")
	c.eachLarge("APPEND $ !")
	digest := c.ask("DEBUG DIGEST")
	cluster.Kill(t, 0)

	cluster.Start(t, 0, "--max-memory", strconv.Itoa(smallLimit))
	c, peak := client{cluster.Dial(t, 0), t}, int64(0)
	testkit.Eventually(t, "the end of the replay", func() bool {
		peak = max(peak, c.fact("used_memory_dataset"))
		return c.ask("DEBUG DIGEST") == digest
	})
	wantPeakWithinLimit(t, peak)
}

// crashBehindChanges fills a pretended backend, and returns what a loss of power leaves of the directory after some changes.
func crashBehindChanges(t *testing.T, name string, losePower func(), change func(client)) (dir, digest string) {
	dir = quickDir(t)
	s := start(t, name, "data_dir="+dir, "storage_checkpoint_interval=3600")
	s.fillLarge("APPEND $ @")
	s.flushCheckpoint()
	change(s.client)
	digest, dir = s.ask("DEBUG DIGEST"), copyOf(t, dir)
	losePower()
	_ = s.stop() // the backend is gone
	return dir, digest
}

// Each start ends after a few checkpoints, in the middle of some unit, and the next has the files of that instant. No start
// gets through the whole log, so each has to go on from where the one before has come.
func TestInterruptedReplayGoesOn(t *testing.T) {
	testkit.Slow(t)
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	disk, name := pretend()
	dir, digest := crashBehindChanges(t, name, disk.LosePower, func(c client) {
		for range 3 {
			c.eachLarge("MULTI;INCR count;APPEND $ !;MSET a# 1 b# 2 c# 3;INCR count#;EXEC;SWAPDB 0 1;APPEND t1 #;SWAPDB 0 1")
			c.do("SELECT 1", "FLUSHDB", "SELECT 0", "SWAPDB 0 2")
			c.writeOverShards(r)
			c.do("SWAPDB 0 2")
		}
	})
	for starts := 1; ; starts++ {
		left, checkpoints, losesPower := filepath.Join(quickDir(t), "left"), int64(3+r.IntN(4)), r.IntN(4) == 0
		var interrupted atomic.Bool
		s, err := tryStartWatched(t, name, func(s *server.Server) {
			disk.BeforeRead(func(backend.Table, backend.Key) {
				if _, loading := s.Engine().Loading(); !loading || checkpointsOf(s) < checkpoints || interrupted.Swap(true) {
					return
				}
				if disk.FailReads(errors.New("interrupted")); losesPower {
					disk.LosePower()
				}
				for os.CopyFS(left, os.DirFS(dir)) != nil { // a file may go meanwhile
					_ = os.RemoveAll(left)
				}
			})
		}, "data_dir="+dir, withinSmallLimit, fmt.Sprint("worker_threads=", 1+r.IntN(4)))
		if disk.BeforeRead(nil); !interrupted.Load() {
			must(t, err)
			if s.expect("DEBUG DIGEST", digest); starts < 3 {
				t.Errorf("the replay has taken only %d starts", starts)
			}
			return
		}
		if err == nil { // the failure has met no read of the replay
			_ = s.stop()
		}
		if disk.FailReads(nil); starts == 3*largeValues {
			t.Fatalf("the replay has not ended in %d starts", starts)
		}
		dir = left
	}
}

func checkpointsOf(s *server.Server) int64 {
	for _, fact := range s.Engine().Storage().Status().Facts {
		if fact.Name == "checkpoints_total" {
			return fact.Value
		}
	}
	return 0
}

// The start is refused in the middle of a transaction, after checkpoints have taken much of the replay.
func TestARefusedReplayLosesNothing(t *testing.T) {
	testkit.Slow(t)
	disk, name := pretend()
	dir, digest := crashBehindChanges(t, name, disk.LosePower, func(c client) {
		c.eachLarge("APPEND $ !")
		c.do("MULTI", "APPEND large0 once", "SELECT 5", "SET large0 elsewhere", "SELECT 0", "EXEC")
		c.eachLarge("APPEND $ ?")
	})
	if _, err := tryStart(t, name, "data_dir="+dir, withinSmallLimit, "databases=4"); err == nil || !strings.Contains(err.Error(), "in database 5") {
		t.Fatal(err)
	}
	startWithinLimit(t, name, "data_dir="+dir).expect("DEBUG DIGEST", digest)
}

// Only the backend's disk is full, so the AOF can be opened. The replay exceeds the limit rather than wait for ever.
func TestReplayEndsOnAFullBackend(t *testing.T) {
	testkit.Slow(t)
	disk, name := pretend()
	dir, digest := crashBehindChanges(t, name, disk.LosePower, func(c client) { c.eachLarge("APPEND $ !") })
	disk.FailApply(backend.ErrFull)
	s := start(t, name, "data_dir="+dir, withinSmallLimit)
	s.expect("DEBUG DIGEST", digest)
	disk.FailApply(nil)
	s.await("DEL none", "(integer) 0")
	dir = s.losePower(disk, dir)
	startWithinLimit(t, name, "data_dir="+dir).expect("DEBUG DIGEST", digest)
}

func TestRestoreAndFullSyncStayWithinLimit(t *testing.T) {
	testkit.Slow(t)
	dir, backup := quickDir(t), filepath.Join(quickDir(t), "backup")
	p := launch(t, "memory", dir, "--repl-diskless-sync-delay", "0")
	p.fillLarge("RPUSH $ @")
	p.do("SAVE")
	p.eachLarge("RPUSH $ last")
	digest := p.ask("DEBUG DIGEST")
	eachReal(t, func(t *testing.T, name string) {
		testkit.Rotate(t)
		replica := start(t, name, "data_dir="+quickDir(t), withinSmallLimit)
		peak := watchData(replica.server)
		replica.do("REPLICAOF " + strings.Replace(p.Addr, ":", " ", 1))
		replica.await("INFO replication", "master_link_status:up")
		wantPeakWithinLimit(t, peak())
		replica.expect("DEBUG DIGEST", digest)
	})
	p.Kill()
	backUp(t, dir, backup)
	eachReal(t, func(t *testing.T, name string) {
		testkit.Rotate(t)
		restored := quickDir(t)
		restoreSays(t, backup, restored, false, true, "")
		startWithinLimit(t, name, "data_dir="+restored).expect("DEBUG DIGEST", digest)
	})
}

// The buffers of a load grow faster than they are measured, so the data leaves half of the limit to them.
func TestLoadingLeavesRoomForBuffers(t *testing.T) {
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), withinSmallLimit)
	e := s.server.Engine()
	e.BeginLoading(0)
	defer e.EndLoading()
	if used := e.Shards.Used(); used < smallLimit/2 {
		t.Errorf("%d bytes of %d count as used", used, smallLimit)
	}
	s.do("CONFIG SET maxmemory 64mb") // of which half is less than RocksDB and the Go heap take
	if used := e.Shards.Used(); used < 48<<20 {
		t.Errorf("%d bytes of 64 MiB count as used", used)
	}
}

func TestReplayBehindAGapStaysWithinLimit(t *testing.T) {
	needLMDB(t)
	dir := quickDir(t)
	p := launch(t, "lmdb", dir, "--storage-checkpoint-interval", "3600")
	p.fillLarge("APPEND $ @")
	p.flushCheckpoint()
	p.eachLarge("APPEND $ !")
	digest := p.ask("DEBUG DIGEST")
	p.Kill()
	must(t, journal.MarkGap(journal.Options{Disk: disk.OS{}, Dir: filepath.Join(dir, datadir.Journal)}))
	startWithinLimit(t, "lmdb", "data_dir="+dir).expect("DEBUG DIGEST", digest)
}
