package server_test

import (
	"runtime"
	"strconv"
	"testing"
	"time"

	"hyperkv/internal/processors"
	"hyperkv/internal/testkit"
)

func TestLoopsAndShardsAreCountedApart(t *testing.T) {
	f := func(shards int, loops string, wantLoops int) {
		t.Helper()
		s := open(t, testkit.ServerOptions{Shards: shards, Inline: true, Flags: map[string]string{"event_loops": loops, "aof_enabled": "no"}})
		if s.Shards() != shards || s.EventLoops() != wantLoops {
			t.Errorf("%d shards and event_loops %s: got %d shards and %d loops, want %d loops", shards, loops, s.Shards(), s.EventLoops(), wantLoops)
		}
	}
	cores := processors.Count()
	f(16, "2", 2)
	f(1, "3", 3)
	f(1, "0", 1)
	f(cores+3, "0", cores)
}

// Under always a governor would gather the connections on one loop, and set GOMAXPROCS to 1.
func TestFixedProcessorsUseAllLoops(t *testing.T) {
	for _, shards := range []int{2, 16, 64} {
		t.Run(strconv.Itoa(shards), func(t *testing.T) {
			testkit.Slow(t)
			before := runtime.GOMAXPROCS(5)
			defer runtime.GOMAXPROCS(before)
			s := open(t, testkit.ServerOptions{Shards: shards, Inline: true,
				Flags: map[string]string{"event_loops": "4", "processor_governor": "no", "aof_fsync_policy": "always"}})
			w := testkit.Workload{Network: "tcp", Addr: s.Addresses()[0], Duration: 500 * time.Millisecond, Seed: 1}
			if _, err := w.Bank(t.Context()); err != nil {
				t.Error(err)
			}
			if procs := runtime.GOMAXPROCS(0); procs != 5 || s.LoopsInUse() != 4 {
				t.Errorf("GOMAXPROCS is %d, want 5; %d of 4 loops are in use", procs, s.LoopsInUse())
			}
		})
	}
}
