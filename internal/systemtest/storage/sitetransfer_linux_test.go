package storage

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/slot"
	"hyperkv/internal/testkit"
)

func anonymousBytes(p *testkit.Process) int64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID))
	_, after, _ := strings.Cut(string(status), "RssAnon:")
	var kib int64
	_, _ = fmt.Sscan(after, &kib)
	return kib << 10
}

// watchProcess follows the anonymous memory of a server until peak is called. It may miss a peak, but never reports too much.
func watchProcess(t testing.TB, p *testkit.Process) (peak func() int64) {
	var most int64
	var stopped atomic.Bool
	var watching sync.WaitGroup
	watching.Go(func() {
		for ; !stopped.Load() && p.Running(); time.Sleep(2 * time.Millisecond) {
			most = max(most, anonymousBytes(p))
		}
	})
	peak = func() int64 {
		stopped.Store(true)
		watching.Wait()
		return most
	}
	t.Cleanup(func() { peak() })
	return peak
}

// awaitFact is for what takes as long as the machine needs for some hundred megabytes.
func (c client) awaitFact(name string, want int64) {
	c.t.Helper()
	for end := time.Now().Add(5 * patience); c.fact(name) != want; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("%s is %d, want %d", name, c.fact(name), want)
		}
	}
}

func (c client) awaitSettled() {
	c.t.Helper()
	time.Sleep(200 * time.Millisecond) // for which INFO may be behind
	c.awaitFact("crdt_partitions_unsettled", 0)
	c.awaitFact("crdt_ledger_keys", 0)
}

// A new site receives four to ten times max_memory. Then it is left behind, and joins all partitions again with the keys that it has.
func TestSiteTransferStaysWithinLimit(t *testing.T) {
	testkit.Slow(t)
	noise := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	text := hex.EncodeToString(noise)
	for _, row := range []struct {
		name, backend string
		// add is a command that adds the value @ to the key $. # counts the commands.
		add                        string
		keys, commands, valueBytes int
		shards                     [2]int
		// limitMiB is max_memory. From 64 MiB on, all of a process's overhead counts towards it.
		limitMiB int
	}{
		{"small strings", "rocksdb", "SET $ @", 200_000, 200_000, 1600, [2]int{2, 2}, 64},
		{"small strings", "lmdb", "SET $ @", 200_000, 200_000, 1600, [2]int{2, 3}, 64},
		{"large strings", "rocksdb", "SET $ @", 2500, 2500, 256 << 10, [2]int{3, 2}, 64},
		{"large strings", "lmdb", "SET $ @", 2500, 2500, 256 << 10, [2]int{2, 2}, 64},
		{"hashes", "lmdb", "HSET $ # @", 2500, 80_000, 4000, [2]int{2, 2}, 64},
		{"64 shards", "lmdb", "SET $ @", 64_000, 64_000, 16_000, [2]int{64, 64}, 256},
	} {
		t.Run(row.name+"/"+row.backend, func(t *testing.T) {
			testkit.Rotate(t)
			if row.backend == "rocksdb" {
				needRocksDB(t)
			} else {
				needLMDB(t)
			}
			dirs, ports := [2]string{quickDir(t), quickDir(t)}, [2]int{testkit.FreePort(t), testkit.FreePort(t)}
			site := func(i int, flags ...string) process {
				return launch(t, row.backend, dirs[i], slices.Concat(flags, []string{"--site-id", strconv.Itoa(1 + i),
					"--site-port", strconv.Itoa(ports[i]), "--worker-threads", strconv.Itoa(row.shards[i])})...)
			}
			limited := []string{"--max-memory", strconv.Itoa(row.limitMiB << 20)}
			key := func(i int) string { return fmt.Sprintf("session:%032d", i/(row.commands/row.keys)) }

			sender := site(0, "--max-memory", "512mb")
			testkit.Load(t, sender.Conn, row.commands, func(i int) []string {
				words := strings.Fields(strings.NewReplacer("$", key(i), "#", strconv.Itoa(i)).Replace(row.add))
				words[len(words)-1] = text[rand.N(len(text)-row.valueBytes):][:row.valueBytes]
				return words
			})
			touchAllPartitions := func() {
				testkit.Load(t, sender.Conn, 16*slot.Partitions, func(i int) []string { return []string{"INCR", strconv.Itoa(i)} })
				sender.awaitSettled()
			}
			touchAllPartitions()
			sender.flushCheckpoint()
			sender.Kill()
			sender = site(0, limited...)

			for _, who := range []string{"new", "left behind"} {
				receiver := site(1, limited...)
				peaks := map[string]func() int64{"sender": watchProcess(t, sender.Process), who + " receiver": watchProcess(t, receiver.Process)}
				sender.do(fmt.Sprint("CONFIG SET site_peers 2=127.0.0.1:", ports[1]))
				receiver.do(fmt.Sprint("CONFIG SET site_peers 1=127.0.0.1:", ports[0]))
				receiver.awaitFact("crdt_transfers_total", slot.Partitions)
				for end, peak := range peaks {
					share := float64(peak()) / float64(row.limitMiB<<20)
					if t.Logf("the %s has taken %.2f times max_memory", end, share); share > 1.1 {
						t.Errorf("the %s has exceeded 1.1 times max_memory", end)
					}
				}
				if got, want := receiver.readAll("CRDT.DIGEST").String(), sender.readAll("CRDT.DIGEST").String(); got != want {
					t.Errorf("the digest of the %s receiver is %s, want %s", who, got, want)
				}
				if who == "new" {
					receiver.flushCheckpoint()
					receiver.Kill()
					testkit.Must(t, sender, "CONFIG", "SET", "site_peers", "")
					touchAllPartitions()
				}
			}
		})
	}
}

// A site that was cut off receives four times max_memory as single changes.
func TestSiteBacklogStaysWithinLimit(t *testing.T) {
	testkit.Slow(t)
	const limit, keys, valueBytes = 64 << 20, 1000, 256 << 10
	noise := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for _, backend := range []string{"lmdb", "rocksdb"} {
		t.Run(backend, func(t *testing.T) {
			if backend == "rocksdb" {
				needRocksDB(t)
			} else {
				needLMDB(t)
			}
			ports := [2]int{testkit.FreePort(t), testkit.FreePort(t)}
			site := func(i, maxMemory int) process {
				return launch(t, backend, quickDir(t), "--site-id", strconv.Itoa(1+i), "--site-port", strconv.Itoa(ports[i]), "--worker-threads", "4",
					"--site-peers", fmt.Sprint(2-i, "=127.0.0.1:", ports[1-i]), "--max-memory", strconv.Itoa(maxMemory))
			}
			sender, receiver := site(0, 16*limit), site(1, limit)
			sender.do("CRDT.PAUSE 2")
			testkit.Load(t, sender.Conn, keys, func(i int) []string {
				return []string{"SET", strconv.Itoa(i), string(noise[rand.N(len(noise)-valueBytes):][:valueBytes])}
			})
			peak := watchProcess(t, receiver.Process)
			sender.do("CRDT.RESUME 2")
			sender.awaitSettled()
			share := float64(peak()) / limit
			if t.Logf("the receiver has taken %.2f times max_memory", share); share > 1.1 {
				t.Error("the receiver has exceeded 1.1 times max_memory")
			}
			receiver.awaitFact("crdt_transfers_total", 0)
			receiver.expect("CRDT.DIGEST", sender.ask("CRDT.DIGEST"))
		})
	}
}
