package group_test

import (
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"hyperkv/cluster/group"
)

// sink is a state that keeps nothing.
type sink struct{ list }

func (*sink) Apply(group.Batch) error { return nil }

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// startSinks returns the leaderships of so many groups on three nodes.
func startSinks(b *testing.B, groups int, lax bool) (leaderships []*group.Leadership) {
	sinks := make([]sink, 3*groups)
	startReal(b, func(node int) (all []group.Options) {
		for g := range groups {
			all = append(all, group.Options{Group: uint16(g), State: &sinks[3*g+node], Lax: func() bool { return lax }})
		}
		return all
	})
	for node := 0; len(leaderships) < groups; node = (node + 1) % 3 {
		if l := sinks[3*len(leaderships)+node].read(group.ReadLeader).leadership; l != nil {
			leaderships = append(leaderships, l)
		}
		time.Sleep(time.Millisecond)
	}
	return leaderships
}

// BenchmarkWrites has 50 clients send pipelines of 16 effects of 64 bytes, each to one group. The CPU time is that
// of all three nodes.
func BenchmarkWrites(b *testing.B) {
	const clients, pipeline = 50, 16
	for _, lax := range []bool{true, false} {
		for _, groups := range []int{1, 8} {
			b.Run(fmt.Sprintf("lax=%v/groups=%d", lax, groups), func(b *testing.B) {
				leaderships, effects := startSinks(b, groups, lax), make([]byte, 64)
				var running sync.WaitGroup
				b.ResetTimer()
				before := cpuTime()
				for client := range clients {
					running.Go(func() {
						for n := client * pipeline; n < b.N && !b.Failed(); n += clients * pipeline {
							l, last := leaderships[client%groups], group.Ticket{}
							for range pipeline {
								last = l.Record(0, 0, effects)
							}
							if l.Await(b.Context(), last) != group.Kept {
								b.Error("a leader has changed")
							}
						}
					})
				}
				running.Wait()
				b.ReportMetric(float64(cpuTime()-before)/float64(b.N), "cpu-ns/op")
			})
		}
	}
}

func BenchmarkSixteenIdleGroups(b *testing.B) {
	startSinks(b, 16, true)
	time.Sleep(2 * time.Second) // the next segments are prepared
	before := cpuTime()
	for b.Loop() {
		time.Sleep(time.Second)
	}
	b.ReportMetric(100*float64(cpuTime()-before)/float64(b.Elapsed())/3, "%core/node")
}
