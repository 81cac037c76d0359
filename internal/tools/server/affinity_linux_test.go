package server_test

import (
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hyperkv/internal/processors"
	"hyperkv/internal/testkit"
)

// onPinnedLoops runs a test against a process with two pinned loops, under each engine. Afterwards exactly these
// loops must be pinned.
func onPinnedLoops(t *testing.T, test func(t *testing.T, s *testkit.Server)) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil || processors.Count() < 2 {
		t.Skip("two CPUs are needed")
	}
	t.Setenv("GOMAXPROCS", "")
	for _, engine := range []string{"epoll", "uring"} {
		t.Run(engine, func(t *testing.T) {
			if engine == "uring" {
				testkit.NeedUring(t)
			}
			s := testkit.StartBinary(t, "--cpu-affinity", "yes", "--event-loops", "2", "--worker-threads", "4", "--netio-engine", engine)
			test(t, s)
			testkit.Eventually(t, "two threads have a CPU each, and all others are free", func() bool {
				pinned := pinnedThreads(s.PID, allowed)
				return len(pinned) == 2 && pinned[0].Count() == 1 && pinned[1].Count() == 1 && pinned[0] != pinned[1]
			})
		})
	}
}

// pinnedThreads returns the masks of a process's threads that are not the allowed one.
func pinnedThreads(pid int, allowed unix.CPUSet) (masks []unix.CPUSet) {
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		var mask unix.CPUSet
		if id, _ := strconv.Atoi(thread.Name()); unix.SchedGetaffinity(id, &mask) == nil && mask != allowed {
			masks = append(masks, mask)
		}
	}
	return masks
}

// Loops that wake keepers and start goroutines also start threads, which inherit their pins.
func TestOnlyLoopsArePinned(t *testing.T) {
	onPinnedLoops(t, func(t *testing.T, s *testkit.Server) {
		w := testkit.Workload{Network: s.Network, Addr: s.Addr, Duration: 300 * time.Millisecond, Seed: 1}
		if _, err := w.Bank(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// A script begins on its loop and goes on elsewhere, and its coroutine then serves the next script.
func TestLongScriptOnPinnedLoop(t *testing.T) {
	const long = "local n = 0 for i = 1, 200000 do n = n + #{i} end return redis.call('INCR', KEYS[1])"
	onPinnedLoops(t, func(t *testing.T, s *testkit.Server) {
		a, b := dial(t, s.Network, s.Addr), dial(t, s.Network, s.Addr)
		for i := range 10 {
			c := []*testkit.Conn{a, b}[i%2]
			expect(t, c, fmt.Sprint("(integer) ", i+1), "EVAL", long, "1", "runs")
			expect(t, c, "(integer) 7", "EVAL", "return 7", "0")
		}
	})
}

// A large collection is written by a coroutine, whose slices run on whichever loop has the shard's turn.
func TestLargeSnapshotOnPinnedLoops(t *testing.T) {
	const members = 100_000
	onPinnedLoops(t, func(t *testing.T, s *testkit.Server) {
		c := dial(t, s.Network, s.Addr)
		fill := "for i = 1, ARGV[1] do redis.call('SADD', KEYS[1], 'member ' .. i) end return redis.call('SCARD', KEYS[1])"
		expect(t, c, fmt.Sprint("(integer) ", members), "EVAL", fill, "1", "large", strconv.Itoa(members))
		var writers sync.WaitGroup
		var saved atomic.Bool
		defer writers.Wait()
		defer saved.Store(true)
		for range 4 {
			writer := dial(t, s.Network, s.Addr)
			writers.Go(func() {
				for i := 0; !saved.Load(); i++ {
					if _, err := writer.Do("SADD", "large", strconv.Itoa(i%100)); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		for range 2 {
			expect(t, c, "OK", "SAVE")
		}
	})
}
