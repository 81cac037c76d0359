package server

import (
	"os"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/engine"
	"hyperkv/shard/ds"
)

const (
	overheadEvery = 50 * time.Millisecond
	// overheadReadings is of how many readings the lowest counts: no key is evicted for memory that is on
	// its way back to the system.
	overheadReadings = 3
	// A process grows in steps, such as a huge page or a ring, and to evict for one at once keeps writers busy for
	// 10 ms and more. So a reserve counts too, the smaller of these: bytes, and a part of the limit. A step uses it
	// up, and it is regained by reserveRise with each reading.
	reserveBytes = 2 << 20
	reserveParts = 48
	reserveRise  = 64 << 10
	// The heap is released when what is dead or free in it exceeds both of these: bytes, and a part of
	// the limit.
	deadHeapBytes = 24 << 20
	deadHeapParts = 32
)

// measureOverhead makes max_memory a limit on the whole process, where keys are evicted. It ends when stop
// is closed.
func measureOverhead(stop <-chan struct{}, e *engine.Engine) {
	tick := time.NewTicker(overheadEvery)
	defer tick.Stop()
	defer ds.ExpectLimit(0)
	var readings [overheadReadings]int64
	var counted int64
	var released time.Time
	for n := 0; ; n++ {
		var limit, overhead int64
		if e.Shards.Evicts() {
			limit = e.MaxMemory()
		}
		if ds.ExpectLimit(limit); limit > 0 {
			runtime, dead := runtimeMemory()
			// After the first collection the heap grows as the limit allows.
			if released.IsZero() || dead > max(deadHeapBytes, limit/deadHeapParts, runtime/2) && time.Since(released) > heapReleasePause {
				releaseHeap()
				released = time.Now()
			}
			resident, ok := anonymousMemory()
			if !ok {
				resident = runtime + e.Shards.Resident()
			}
			overhead = e.Overhead(resident)
		}
		readings[n%overheadReadings] = overhead
		counted = followOverhead(counted, slices.Min(readings[:]), limit)
		e.SetOverhead(counted)
		select {
		case <-stop:
			return
		case <-tick.C:
		}
	}
}

// followOverhead is what counts after another reading.
func followOverhead(counted, measured, limit int64) int64 {
	reserve := min(reserveBytes, limit/reserveParts)
	return min(max(counted+reserveRise, measured), measured+reserve)
}

// anonymousMemory is what the process occupies that the system cannot drop, where it tells.
func anonymousMemory() (bytes int64, ok bool) {
	text, err := os.ReadFile("/proc/self/statm")
	fields := strings.Fields(string(text))
	if err != nil || len(fields) < 3 {
		return 0, false
	}
	resident, _ := strconv.ParseInt(fields[1], 10, 64)
	ofFiles, _ := strconv.ParseInt(fields[2], 10, 64)
	return (resident - ofFiles) * int64(os.Getpagesize()), resident > 0
}

// runtimeMemory is what the Go runtime holds, and how much of that its last collection has not found in use.
func runtimeMemory() (held, dead int64) {
	samples := [...]metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"}, {Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(samples[:])
	var n [len(samples)]int64
	for i := range samples {
		if samples[i].Value.Kind() == metrics.KindUint64 {
			n[i] = int64(samples[i].Value.Uint64())
		}
	}
	return n[0] - n[1], n[2] + n[3] - n[4]
}
