package storage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
)

var cacheFlags = []string{"--storage-when-full", "evict", "--eviction-policy", "allkeys-lru"}

func launchCache(t *testing.T, name, dir string, flags ...string) process {
	t.Helper()
	return launch(t, name, dir, append(cacheFlags[:len(cacheFlags):len(cacheFlags)], flags...)...)
}

// write sends a command so often. In its words $ stands for a number, and @ for bytes that cannot be compressed.
func (c client) write(command string, count, valueBytes int, number func(i int) int) {
	c.t.Helper()
	source, value := rand.NewChaCha8([32]byte{}), make([]byte, valueBytes)
	testkit.Load(c.t, c.Conn, count, func(i int) []string {
		args := strings.Fields(strings.ReplaceAll(command, "$", strconv.Itoa(number(i))))
		for at, arg := range args {
			if arg == "@" {
				_, _ = source.Read(value) // which does not fail
				args[at] = string(value)
			}
		}
		return args
	})
}

func ascending(i int) int { return i }

func (c client) keys() int {
	c.t.Helper()
	n, _ := strconv.Atoi(strings.TrimPrefix(c.ask("DBSIZE"), "(integer) "))
	return n
}

// existing counts the keys with a prefix and the numbers from one up to another.
func (c client) existing(prefix string, from, to int) int {
	c.t.Helper()
	command := "EXISTS"
	for i := from; i < to; i++ {
		command += " " + prefix + strconv.Itoa(i)
	}
	n, _ := strconv.Atoi(strings.TrimPrefix(c.ask(command), "(integer) "))
	return n
}

// peakOfFiles is the most that the files of a folder have taken while f ran. LMDB's file has a hole at its end during a commit.
func peakOfFiles(dir string, f func()) (peakBytes int64) {
	over, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			files, _ := os.ReadDir(dir)
			var bytes int64
			for _, file := range files {
				if info, err := file.Info(); err == nil { // or it has just been deleted
					bytes += min(info.Size(), 512*info.Sys().(*syscall.Stat_t).Blocks)
				}
			}
			peakBytes = max(peakBytes, bytes)
			select {
			case <-over:
				return
			case <-time.After(2 * time.Millisecond):
			}
		}
	}()
	defer func() { close(over); <-done }()
	f()
	return
}

func TestDiskCacheNeverRefuses(t *testing.T) {
	const limit = 32 << 20
	f := func(row, command string, valueBytes int, flags ...string) {
		t.Run(row, func(t *testing.T) {
			eachReal(t, func(t *testing.T, name string) {
				testkit.Rotate(t)
				dir := quickDir(t)
				p := launchCache(t, name, dir, append([]string{"--storage-max-disk", strconv.Itoa(limit), "--max-memory", "8mb"}, flags...)...)
				keyBytes := strings.Count(command, "@")*valueBytes + 80
				count, number := 2*limit/keyBytes, ascending // six times what stays
				switch row {
				case "strings":
					count *= 5
				case "overwrites":
					number = func(int) int { return rand.N(count / 4) }
				}
				peak := peakOfFiles(filepath.Join(dir, datadir.Backend), func() { p.write(command, count, valueBytes, number) })
				live := float64(p.keys()*keyBytes) / (limit / 3)
				t.Logf("the files took %.2f of the limit, and the live data %.2f of its budget", float64(peak)/limit, live)
				if peak > limit*11/10 || live < 0.8 {
					t.Fail()
				}
				p.expect("INFO storage", "storage_failing:0")
			})
		})
	}
	f("strings", "SET k$ @", 1000)
	f("overwrites", "SET k$ @", 1000)
	f("half a page, at random", "SET k$ @", 2100, "--eviction-policy", "allkeys-random")
	f("short strings", "SET k$ @ EX 10000", 200, "--eviction-policy", "volatile-lfu")
	f("large strings", "SET k$ @", 100_000)
	f("hashes on 64 shards", "HSET k$ a @ b @", 1000, "--worker-threads", "64")
	f("lists", "RPUSH k$ @ @ @ @", 2000)
	f("without max_memory", "SET k$ @", 1000, "--max-memory", "0")
}

func TestKeysThatFillTheMemoryAreEvicted(t *testing.T) {
	const limit = 4 << 20
	f := func(row, command string, keyBytes int) {
		t.Run(row, func(t *testing.T) {
			testkit.Rotate(t)
			p := launchCache(t, anyReal(t), quickDir(t), "--max-memory", strconv.Itoa(limit))
			count := 10 * limit / keyBytes
			p.write(command, count, 100, ascending)
			if keys, bytes := p.keys(), p.fact("used_memory_dataset"); keys*keyBytes < limit/3 || bytes < limit/2 || bytes > limit*11/10 {
				t.Errorf("%d keys are left, in %d bytes", keys, bytes)
			}
			if newest := p.existing(strings.TrimSuffix(strings.Fields(command)[1], "$"), count-1000, count); newest < 990 {
				t.Errorf("%d of the newest 1000 keys are left", newest)
			}
		})
	}
	long := strings.Repeat("k", 100)
	f("values on disk", "SET "+long+"$ @", 130)
	f("counters", "INCR "+long+"$", 130)
	f("fields that expire", "HSETEX "+long+"$ EX 10000 FIELDS 2 a @ b @", 150)
}

// startCache has room for about 1,000 keys of fill.
func startCache(t *testing.T, name, policy string, settings ...string) inside {
	t.Helper()
	return start(t, name, append([]string{"storage_when_full=evict", "storage_max_disk=3200000", "eviction_policy=" + policy, "max_memory=1gb",
		"data_dir=" + quickDir(t), "storage_checkpoint_interval=0.01"}, settings...)...)
}

func (c client) awaitKeysAtMost(keys int) {
	c.t.Helper()
	testkit.Eventually(c.t, "keys to be evicted", func() bool { return c.keys() <= keys })
}

func TestDiskCacheEvictsByThePolicy(t *testing.T) {
	// keep is sent for each of 100 old keys, again and again while other keys pass through.
	f := func(policy, keep, others string, keptMin, keptMax int) {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			disk, name := pretend()
			s := startCache(t, name, policy, "max_memory=64mb")
			s.fill("kept", 100)
			for round := range 4 {
				s.write(keep, 100, 1000, ascending)
				s.write(others, 300, 1000, func(i int) int { return 300*round + i })
				time.Sleep(1100 * time.Millisecond) // access words count seconds
			}
			s.write(keep, 100, 1000, ascending)
			s.do("DEBUG DEMOTE")
			reads := disk.Reads()
			s.write(others, 300, 1000, func(i int) int { return 1200 + i })
			s.awaitKeysAtMost(1020)
			if kept := s.existing("kept", 0, 100); kept < keptMin || kept > keptMax || s.keys() < 900 {
				t.Errorf("%d of the keys that were used are left, and %d in all", kept, s.keys())
			}
			if keys, evicted := s.keys(), int(s.fact("evicted_keys")); evicted < 1600-keys || disk.Reads() != reads {
				t.Errorf("%d keys count as evicted, and %d values were read for that", evicted, disk.Reads()-reads)
			}
		})
	}
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu", "allkeys-arc"} {
		f(policy, "GET kept$", "SET k$ @", 95, 100)
	}
	f("allkeys-lrm", "GET kept$", "SET k$ @", 0, 30)
	f("volatile-lru", "EXISTS kept$", "SET k$ @ EX 10000", 100, 100)
	f("volatile-random", "EXISTS kept$", "SET k$ @ EX 10000", 100, 100)
	f("volatile-ttl", "EXPIRE kept$ 90000", "SET k$ @ EX 10000", 100, 100)
}

func TestDiskCacheWithNothingToEvictRefuses(t *testing.T) {
	for _, policy := range []string{"noeviction", "volatile-lru"} {
		s := startCache(t, anyReal(t), policy)
		keys := 0
		for ; !strings.Contains(testkit.Ask(t, s, "SET", strconv.Itoa(keys), noise(keys)), "OOM The storage backend has reached"); keys++ {
			if keys == 1000 {
				t.Fatal("ten times the limit was taken")
			}
		}
		s.hasNoise(keys)
		s.do("CONFIG SET maxmemory-policy allkeys-lru")
		s.await("SET k v", "OK")
	}
}

// A collecting backend has garbage until it is told otherwise.
type collecting struct {
	backend.Backend
	garbageBytes, asked atomic.Int64
}

func (c *collecting) Collect() { c.asked.Add(1) }

func (c *collecting) Stats() backend.Stats { return backend.Stats{DiskBytes: c.garbageBytes.Load()} }

func TestCheckpointsOfACacheWaitForGarbageCollection(t *testing.T) {
	disk := new(collecting)
	s := startCache(t, pretendWrapped(func(inner backend.Backend) backend.Backend {
		disk.Backend = inner
		return disk
	}), "allkeys-lru")
	awaitAsks := func(count int64) {
		t.Helper()
		before := disk.asked.Load()
		testkit.Eventually(t, "requests for a collection", func() bool { return disk.asked.Load() >= before+count })
	}
	disk.garbageBytes.Store(2_000_000)
	awaitAsks(1)
	s.fill("k", 1000) // writers do not wait yet
	// Behind a backlog of changes, the SET below would wait until the collection is given up and a checkpoint is written.
	s.checkpoint()

	disk.garbageBytes.Store(2_500_000)
	awaitAsks(3)
	if checkpoints := s.during("storage_checkpoints_total", func() {
		s.do("SET k v")
		awaitAsks(30)
	}); checkpoints != 0 {
		t.Errorf("%d checkpoints were written beside the garbage", checkpoints)
	}
	disk.garbageBytes.Store(0)
	s.fill("k", 1000)
}

// pretendWrapped is pretend for a backend with further methods.
func pretendWrapped(wrap func(backend.Backend) backend.Backend) (name string) {
	m, name := pretend()
	backend.Register(name+"-wrapped", func(o backend.Options) (backend.Backend, error) {
		inner, err := m.Open(o)
		return wrap(inner), err
	})
	return name + "-wrapped"
}

func TestRestartedDiskCacheEvictsTheOldestKeys(t *testing.T) {
	_, name := pretend()
	dir := "data_dir=" + quickDir(t)
	s := startCache(t, name, "allkeys-lru", dir)
	s.fill("old", 450)
	s.do("DEBUG DEMOTE")
	s.fill("new", 450)
	if err := s.stop(); err != nil {
		t.Fatal(err)
	}
	s = startCache(t, name, "allkeys-lru", dir)
	s.fill("k", 400)
	s.awaitKeysAtMost(1020)
	if old, newer := s.existing("old", 0, 450), s.existing("new", 0, 450); newer < 440 {
		t.Errorf("%d old keys are left, and %d newer ones", old, newer)
	}
}

func TestReplicaOfADiskCacheEvictsNothingItself(t *testing.T) {
	_, first := pretend()
	_, second := pretend()
	primary := startCache(t, first, "allkeys-lru", "repl-diskless-sync-delay=0")
	replica := startCache(t, second, "allkeys-lru", "storage_max_disk=2000000")
	replica.do("REPLICAOF " + strings.Replace(primary.server.Addresses()[0], ":", " ", 1))
	replica.await("INFO replication", "master_link_status:up")
	primary.fill("k", 3000)
	primary.awaitKeysAtMost(1020)
	testkit.Eventually(t, "the same keys", func() bool { return replica.ask("DEBUG DIGEST") == primary.ask("DEBUG DIGEST") })
	replica.expect("INFO stats", "evicted_keys:0")
	replica.do("REPLICAOF NO ONE")
	replica.awaitKeysAtMost(650)
}

func TestClusterOfDiskCaches(t *testing.T) {
	c := testkit.StartCluster(t, 3, append([]string{"--storage-backend", anyReal(t), "--storage-max-disk", "12mb", "--max-memory", "16mb",
		"--cluster-election-timeout", "1000", "--cluster-proxy", "all"}, cacheFlags...)...)
	a := client{c.Dial(t, 0), t}
	a.fill("k", 30_000)
	a.awaitKeysAtMost(4100)
	if keys := a.keys(); keys < 3200 {
		t.Errorf("%d keys are left", keys)
	}
	for node := range 3 {
		if bytes := (client{c.Dial(t, node), t}).fact("storage_disk_bytes"); bytes > 12<<20*11/10 {
			t.Errorf("node %d has %d bytes of files", node, bytes)
		}
	}
}

func TestSitesOfDiskCaches(t *testing.T) {
	ports := []int{testkit.FreePort(t), testkit.FreePort(t)}
	site := func(i int) process {
		return launchCache(t, anyReal(t), quickDir(t), "--storage-max-disk", "12mb", "--max-memory", "16mb", "--storage-checkpoint-interval", "0.1",
			"--site-id", strconv.Itoa(1+i), "--site-port", strconv.Itoa(ports[i]), "--site-peers", fmt.Sprint(2-i, "=127.0.0.1:", ports[1-i]))
	}
	a, b := site(0), site(1)
	a.write("HSET k$ a @ b @", 20_000, 500, ascending)
	testkit.Eventually(t, "the same keys", func() bool { return a.keys() <= 4100 && a.ask("DEBUG DIGEST") == b.ask("DEBUG DIGEST") })
	if keys := b.keys(); keys < 2000 {
		t.Errorf("%d keys are left", keys)
	}
}

// The AOF is on the same disk as the backend, and storage_max_disk is not set.
func TestDiskCacheOnASmallDisk(t *testing.T) {
	const diskBytes = 128 << 20
	eachReal(t, func(t *testing.T, name string) {
		disk := systemtest.SmallDisk(t, strconv.Itoa(diskBytes))
		dir := filepath.Join(disk, "data")
		p := launchCache(t, name, dir, "--max-memory", "16mb", "--worker-threads", "2")
		p.write("SET k$ @", 3*diskBytes/2000, 2000, ascending)
		keys := p.keys()
		if keys*2000 < diskBytes/8 {
			t.Errorf("%d keys are left", keys)
		}

		if err := os.WriteFile(filepath.Join(disk, "other"), make([]byte, diskBytes), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatal("the disk is not full:", err)
		}
		// Each command may meet the full disk, which answers MISCONF until the server has made room.
		succeeds := func(args ...string) {
			t.Helper()
			testkit.Eventually(t, args[:1], func() bool {
				return !strings.Contains(testkit.Ask(t, p.Conn, args...), "MISCONF")
			})
		}
		for i := range 150 { // more than the AOF's files have room for
			succeeds("SET", fmt.Sprint("more", i), noise(i))
		}
		succeeds("DEL", "more149")
		p.expect("EXISTS more148 more149", "(integer) 1")
		succeeds("FLUSHALL")
		succeeds("SET", "k", "v")
		p.Kill()
		launchCache(t, name, dir, "--max-memory", "16mb", "--worker-threads", "2").expect("KEYS *", `1) "k"`)
	})
}

// A site that is a cache resolves some conflicts in another way, which a policy that only demotes must not bring about.
func TestBackendIsACacheOnlyIfItEvicts(t *testing.T) {
	for settings, want := range map[string]bool{
		"max_memory=1gb eviction_policy=lru":          false,
		"max_memory=1gb storage_when_full=evict":      false,
		"eviction_policy=lru storage_when_full=evict": true,
	} {
		if _, name := pretend(); start(t, name, strings.Fields(settings)...).server.Engine().IsCache() != want {
			t.Errorf("%s: want %v", settings, want)
		}
	}
}

func TestLogWarnsOfSettingsThatDoLess(t *testing.T) {
	const unlimited, keepsKeys, noPolicy = "holds every value in memory", "set storage_when_full to evict", "eviction_policy is noeviction"
	f := func(want string, flags ...string) process {
		t.Helper()
		p := launch(t, anyReal(t), quickDir(t), flags...)
		testkit.Eventually(t, want, func() bool { return strings.Contains(p.Log(), want) })
		for _, other := range []string{unlimited, keepsKeys, noPolicy} {
			if other != want && strings.Contains(p.Log(), other) {
				t.Errorf("with %q the log says %q", flags, other)
			}
		}
		return p
	}
	f(keepsKeys, "--max-memory", "64mb", "--eviction-policy", "lru")
	f(noPolicy, "--max-memory", "64mb", "--storage-when-full", "evict")
	p := f(unlimited, "--max-memory", "0")
	p.do("CONFIG SET maxmemory-policy allkeys-lfu")
	testkit.Eventually(t, keepsKeys, func() bool { return strings.Contains(p.Log(), keepsKeys) })
	if n := strings.Count(p.Log(), unlimited); n != 1 {
		t.Errorf("the log warns %d times", n)
	}
}

// These are the figures of "Sizing" in docs/storage.md.
func TestSizingOfTheManual(t *testing.T) {
	testkit.Slow(t)
	const keys, nameBytes, valueBytes = 50_000, 20, 300
	eachReal(t, func(t *testing.T, name string) {
		for command, overhead := range map[string]int{"SET $ @": 23, "SET $ @ EX 10000": 36} {
			s := start(t, name, "data_dir="+quickDir(t), "worker_threads=1")
			s.write(strings.Replace(command, "$", "key-of-twenty:$", 1), keys, valueBytes, func(i int) int { return 100_000 + i })
			s.do("DEBUG DEMOTE", "BGREWRITEAOF")
			s.await("INFO persistence", "aof_rewrite_in_progress:0")
			if bytes := int(s.fact("used_memory_dataset"))/keys - nameBytes; bytes < overhead-4 || bytes > overhead+4 {
				t.Errorf("%s: a key takes %d bytes of memory beside its name", command, bytes)
			}
			if bytes := int(s.fact("storage_disk_bytes"))/keys - nameBytes - valueBytes; bytes < 40 || bytes > 90 {
				t.Errorf("%s: a key takes %d bytes of disk beside its name and value", command, bytes)
			}
		}
	})
}
