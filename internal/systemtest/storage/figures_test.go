//go:build linux

package storage

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// These are the figures of docs/performance.md. Each iteration is a round: run them with -benchtime 3x.

var startKeys = flag.Int("start-keys", 20_000_000, "how many keys BenchmarkStart has")

const (
	limitBytes = 256 << 20
	dataKeys   = 4 * limitBytes / 1024
	hotKeys    = dataKeys / 10
	// The server and its page cache may have groupBytes together.
	groupBytes = limitBytes * 3 / 2
)

func median(figures []float64) float64 { return slices.Sorted(slices.Values(figures))[len(figures)/2] }

func benchEach(b *testing.B, f func(b *testing.B, name string)) {
	for _, name := range real {
		b.Run(name, func(b *testing.B) { f(b, name) })
	}
}

// confine puts a process into a memory cgroup below that of the test.
func (p process) confine() {
	text, _ := os.ReadFile("/proc/self/cgroup")
	parent, file := "", ""
	for line := range strings.Lines(string(text)) {
		if _, own, found := strings.Cut(strings.TrimSpace(line), ":memory:"); found {
			parent, file = "/sys/fs/cgroup/memory"+own, "memory.limit_in_bytes"
		} else if own, found := strings.CutPrefix(strings.TrimSpace(line), "0::"); found && parent == "" {
			parent, file = "/sys/fs/cgroup"+own, "memory.max"
		}
	}
	group, err := os.MkdirTemp(parent, "hyperkv-")
	if err == nil {
		p.t.Cleanup(func() {
			p.Kill()
			_ = os.Remove(group)
		})
		err = os.WriteFile(filepath.Join(group, file), []byte(strconv.Itoa(groupBytes)), 0)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(group, "cgroup.procs"), []byte(strconv.Itoa(p.PID)), 0)
	}
	if err != nil {
		p.t.Skip("there is no memory cgroup to be had:", err)
	}
}

func keyOf(i int) string { return fmt.Sprintf("key:%012d", i) }

// pour sets keys to values that cannot be compressed.
func (p process) pour(count, valueBytes int, key func(i int) int, more ...string) {
	noise, value := rand.NewChaCha8([32]byte{}), make([]byte, valueBytes)
	var request []byte
	for from := 0; from < count; from += 512 {
		request = request[:0]
		for i := range 512 {
			_, _ = noise.Read(value) // which does not fail
			request = resp.AppendCommandString(request, append([]string{"SET", keyOf(key(from + i)), string(value)}, more...)...)
		}
		_ = p.Write(request) // there will be no reply
		for range 512 {
			p.hears("OK")
		}
	}
}

func inOrder(i int) int { return i }

// A load is clients that each read keys out of a range, so many at a time.
type load struct{ clients, from, to, depth int }

// run has loads go on side by side, and returns how many keys each has read a second, and how long its requests took.
// Those behind the first read no more than a share of what that does, unless it is 0.
func (p process) run(length time.Duration, share float64, loads ...load) (rates []float64, took [][]float64) {
	var mu sync.Mutex
	ahead := sync.NewCond(&mu)
	var clients sync.WaitGroup
	rates, took = make([]float64, len(loads)), make([][]float64, len(loads))
	end := time.Now().Add(length)
	// The two kinds wait for each other, so that the mix is what it should be.
	waits := func(kind int) bool {
		const slack = 2000
		return share > 0 && (kind == 0 && rates[0]*share > rates[1]+slack*share || kind == 1 && rates[1] > rates[0]*share+slack*share)
	}
	defer time.AfterFunc(length, func() { mu.Lock(); defer mu.Unlock(); share = 0; ahead.Broadcast() }).Stop()
	for kind, l := range loads {
		for range l.clients {
			c := testkit.Connect(p.t, p.Server)
			clients.Go(func() {
				defer c.Close()
				var request []byte
				for began := time.Now(); began.Before(end); began = time.Now() {
					request = request[:0]
					for range l.depth {
						request = resp.AppendCommandString(request, "GET", keyOf(l.from+rand.N(l.to-l.from)))
					}
					_ = c.Write(request) // there will be no reply
					for range l.depth {
						if v, err := c.Receive(patience); err != nil || v.Err() != nil {
							p.t.Error(v, err)
							return
						}
					}
					mu.Lock()
					rates[kind], took[kind] = rates[kind]+float64(l.depth), append(took[kind], time.Since(began).Seconds()*1000)
					for ahead.Broadcast(); waits(kind); {
						ahead.Wait()
					}
					mu.Unlock()
				}
			})
		}
	}
	clients.Wait()
	for i := range rates {
		rates[i] /= length.Seconds()
	}
	return rates, took
}

func p99(millis []float64) float64 { return slices.Sorted(slices.Values(millis))[len(millis)*99/100] }

func BenchmarkReads(b *testing.B) {
	const length = 4 * time.Second
	benchEach(b, func(b *testing.B, name string) {
		memory := launch(b, "memory", b.TempDir(), "--disable-aof", "--disable-snapshots")
		tiered := launch(b, name, b.TempDir(), "--max-memory", strconv.Itoa(limitBytes))
		tiered.confine()
		for _, p := range []process{memory, tiered} {
			p.pour(dataKeys, 1000, inOrder)
		}
		tiered.do("BGREWRITEAOF")
		for range 10 {
			if tiered.during(loads, func() { tiered.run(length, 0, load{8, 0, hotKeys, 16}) }) < 100 {
				break
			}
		}
		figures := map[string][]float64{}
		for b.Loop() {
			for _, depth := range []int{1, 16} {
				mix := []load{{25, 0, hotKeys, depth}, {25, hotKeys, dataKeys, depth}}
				all, _ := memory.run(length, 1./9, mix...)
				some, _ := tiered.run(length, 1./9, mix...)
				unit := fmt.Sprint("-pipeline", depth)
				figures["reads/s"+unit] = append(figures["reads/s"+unit], some[0]+some[1])
				figures["×-speed"+unit] = append(figures["×-speed"+unit], (some[0]+some[1])/(all[0]+all[1]))
			}
			hits, misses := load{25, 0, hotKeys, 1}, load{25, hotKeys, dataKeys, 1}
			_, all := memory.run(length, 1./9, hits, misses)
			_, beside := tiered.run(length, 1./9, hits, misses)
			_, alone := tiered.run(length, 0, hits)
			figures["ms-p99-hits"] = append(figures["ms-p99-hits"], p99(beside[0]))
			figures["×-p99-hits-alone"] = append(figures["×-p99-hits-alone"], p99(beside[0])/p99(alone[0]))
			figures["×-p99-misses"] = append(figures["×-p99-misses"], p99(beside[1])/p99(beside[0]))
			figures["×-p99-memory"] = append(figures["×-p99-memory"], p99(beside[0])/p99(all[0]))
		}
		for unit, rounds := range figures {
			b.ReportMetric(median(rounds), unit)
		}
	})
}

func BenchmarkMemoryOfAKey(b *testing.B) {
	for name, more := range map[string][]string{"plain": nil, "deadline": {"EX", "100000"}} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				p := launch(b, "lmdb", b.TempDir(), "--max-memory", strconv.Itoa(limitBytes))
				p.pour(dataKeys, 1000, inOrder, more...)
				p.do("DEBUG DEMOTE")
				b.ReportMetric(float64(p.fact("used_memory_dataset"))/dataKeys-float64(len(keyOf(0))), "bytes")
				p.Kill()
			}
		})
	}
}

// diskWrites is how many bytes the process has sent to the disk.
func (p process) diskWrites() (n float64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.PID))
	_, after, _ := strings.Cut(string(text), "\nwrite_bytes:")
	if _, err := fmt.Sscan(after, &n); err != nil {
		p.t.Fatal(err)
	}
	return n
}

func BenchmarkWrites(b *testing.B) {
	benchEach(b, func(b *testing.B, name string) {
		for b.Loop() {
			p := launch(b, name, b.TempDir(), "--max-memory", strconv.Itoa(limitBytes))
			p.confine()
			measure := func(unit string, keys int, key func(int) int) {
				before, began := p.diskWrites(), time.Now()
				p.pour(keys, 1000, key)
				p.do("BGREWRITEAOF")
				p.await("INFO persistence", "aof_rewrite_in_progress:0")
				b.ReportMetric(float64(keys)/time.Since(began).Seconds(), "writes/s-"+unit)
				b.ReportMetric((p.diskWrites()-before)/float64(keys*(1000+len(keyOf(0)))), "×-disk-"+unit)
			}
			measure("new", dataKeys, inOrder)
			measure("random", dataKeys, func(int) int { return rand.N(dataKeys) })
			b.ReportMetric(float64(p.fact("storage_disk_bytes"))/(dataKeys*1000), "×-room")
			p.Kill()
		}
	})
}

func BenchmarkStart(b *testing.B) {
	benchEach(b, func(b *testing.B, name string) {
		dir, flags := b.TempDir(), []string{"--max-memory", "2gb"}
		p := launch(b, name, dir, flags...)
		p.pour(*startKeys, 100, inOrder)
		var seconds []float64
		for b.Loop() {
			p.pour(100_000, 100, func(int) int { return rand.N(*startKeys) })
			p.Kill()
			forgetPages(b, dir)
			began := time.Now()
			p = launchPatiently(b, name, dir, flags...)
			seconds = append(seconds, time.Since(began).Seconds())
		}
		b.ReportMetric(median(seconds), "s")
	})
}

// launchPatiently is launch for a server that may load for longer than those of tests.
func launchPatiently(b *testing.B, name, dir string, flags ...string) process {
	defer func(was time.Duration) { testkit.StartPatience = was }(testkit.StartPatience)
	testkit.StartPatience = 2 * patience
	return launch(b, name, dir, flags...)
}

// forgetPages takes the files of a directory out of the page cache.
func forgetPages(b *testing.B, dir string) {
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
	})
	if err != nil {
		b.Fatal(err)
	}
}
