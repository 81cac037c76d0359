package server

import (
	"runtime/debug"
	"runtime/metrics"
	"time"

	"hyperkv/internal/clock"
)

const (
	idleCheckEvery = 200 * time.Millisecond
	// idleChecksMin is how many checks in a row must find less than idleWorkMax done.
	idleChecksMin = 3
	idleWorkMax   = 20
	// heapReleasePause is the least time between two releases.
	heapReleasePause = time.Second
)

// releaseHeapWhenIdle calls release whenever the server has come to rest after work: what
// clients have needed for their bursts is then not held beside the data. It ends when stop is
// closed. work counts what the server has done, and collections how often its heap was
// collected: a single command may leave a great deal.
func releaseHeapWhenIdle(stop <-chan struct{}, work, collections func() uint64, release func()) {
	tick := clock.NewTicker(idleCheckEvery)
	defer tick.Stop()
	var last uint64
	var released time.Time
	idle, worked, collected := 0, false, collections()
	for {
		select {
		case <-stop:
			return
		case now := <-tick.C:
			done := work()
			busy := done-last >= idleWorkMax
			last = done
			if busy {
				idle, worked = 0, true
				continue
			}
			if idle++; idle < idleChecksMin || now.Sub(released) < heapReleasePause {
				continue
			}
			if worked || collections() != collected {
				release()
				released, worked, collected = now, false, collections()
			}
		}
	}
}

// heapCollections is how often the heap was collected.
func heapCollections() uint64 { return runtimeMetric("/gc/cycles/total:gc-cycles") }

func runtimeMetric(name string) uint64 {
	sample := [1]metrics.Sample{{Name: name}}
	metrics.Read(sample[:])
	if sample[0].Value.Kind() != metrics.KindUint64 {
		return 0 // a name that this runtime does not know
	}
	return sample[0].Value.Uint64()
}

// releaseHeap collects what is dead and gives all free pages back to the system.
func releaseHeap() { debug.FreeOSMemory() }
