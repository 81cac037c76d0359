package server

import (
	"runtime"
	"slices"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
	"hyperkv/shard/ds"
)

const (
	overheadEvery = 50 * time.Millisecond
	// overheadReadings is of how many readings the lowest counts: no key is evicted for memory that is on
	// its way back to the system.
	overheadReadings = 3
	// A process grows in steps, such as a huge page or a ring, and to evict for one at once keeps writers busy for
	// 10 ms and more. So a reserve counts too: accounts.Headroom. A step uses it
	// up, and it is regained by reserveRise with each reading.
	reserveRise = 64 << 10
	// Overhead that no collection has confirmed may be garbage. It comes to count by reserveRise with each reading, up
	// to about what the heap grows by between two collections. That is the largest of these: bytes, accounts.Garbage,
	// and a percentage of the confirmed overhead.
	garbageBytes   = 2 << 20
	garbagePercent = 40
	// After a collection the next one waits collectionPauseTimes as long as that took, within bounds.
	collectionPauseTimes = 10
	collectionPauseMin   = 2 * overheadEvery
)

// An overheadMeter decides how much of the process's memory beside the data counts towards max_memory.
//
// A buffer that is freed, such as what has waited for a replica or a subscriber, stays resident until the heap is
// collected, and would count as overhead meanwhile. So a sudden rise counts only once a collection has confirmed it: no
// key is evicted for garbage. Owned by one goroutine.
type overheadMeter struct {
	// resident is the memory of the process, and accounted the part of it that is no overhead.
	resident, accounted func() int64
	// collect gives all garbage back to the system, and returns how many bytes were allocated meanwhile.
	collect func() (allocated int64)
	now     func() time.Time

	readings       [overheadReadings]int64
	next           int   // of readings
	confirmed      int64 // the lowest reading since the last collection
	counted        int64
	nextCollection time.Time
}

// measure takes a reading under a limit, and returns the overhead that counts. Without a limit that is 0.
func (m *overheadMeter) measure(limit int64) int64 {
	var reading int64
	if limit > 0 {
		reading = m.read()
	}
	if m.confirmed = min(m.confirmed, reading); reading > m.unconfirmedMax(limit) && !m.now().Before(m.nextCollection) {
		reading = m.confirm()
	}
	m.readings[m.next], m.next = reading, (m.next+1)%overheadReadings
	measured := min(slices.Min(m.readings[:]), m.unconfirmedMax(limit))
	m.counted = followOverhead(m.counted, min(measured, max(m.confirmed, m.counted+reserveRise)), limit)
	return m.counted
}

func (m *overheadMeter) read() int64 {
	before := m.accounted() // a buffer may be freed in between
	return max(m.resident()-max(before, m.accounted()), 0)
}

func (m *overheadMeter) unconfirmedMax(limit int64) int64 {
	return m.confirmed + max(garbageBytes, accounts.Garbage.Of(limit), m.confirmed*garbagePercent/100)
}

// confirm collects the heap, and returns the overhead that is left.
func (m *overheadMeter) confirm() int64 {
	began, before := m.now(), m.accounted()
	allocated := m.collect()
	// What was freed during the collection is garbage that it has not found. A buffer may even have grown and
	// been freed in between, unseen by both readings of accounted: so new allocations are not confirmed either.
	m.confirmed = max(m.resident()-max(before, m.accounted())-allocated, 0)
	ended := m.now()
	m.nextCollection = ended.Add(min(max(collectionPauseTimes*ended.Sub(began), collectionPauseMin), heapReleasePause))
	return m.confirmed
}

// measureOverhead makes max_memory a limit on the whole process, where keys are evicted. It ends when stop
// is closed.
func measureOverhead(stop <-chan struct{}, e *engine.Engine) {
	tick := clock.NewTicker(overheadEvery)
	defer tick.Stop()
	defer ds.ExpectLimit(0)
	defer ds.LimitKept(0)
	meter := overheadMeter{accounted: e.AccountedBytes, now: time.Now}
	meter.resident = func() int64 {
		bytes, ok := accounts.AnonymousBytes()
		if !ok {
			bytes = runtimeMemory() + e.Shards.Resident()
		}
		if d := e.Durability(); d != nil && d.StagingBytes != nil {
			bytes += d.StagingBytes()
		}
		return bytes
	}
	meter.collect = func() int64 {
		before := runtimeMetric("/gc/heap/allocs:bytes")
		runtime.GC() // a buffer in a sync.Pool survives one collection
		releaseHeap()
		return int64(runtimeMetric("/gc/heap/allocs:bytes") - before)
	}
	for {
		var limit int64
		if e.Shards.Evicts() {
			limit = e.MaxMemory()
		}
		ds.ExpectLimit(limit)
		ds.LimitKept(e.MaxMemory())
		e.SetOverhead(meter.measure(limit))
		select {
		case <-stop:
			return
		case <-tick.C:
		}
	}
}

// followOverhead is what counts after another reading.
func followOverhead(counted, measured, limit int64) int64 {
	reserve := accounts.Headroom.Of(limit)
	return min(max(counted+reserveRise, measured), measured+reserve)
}

// runtimeMemory is what the Go runtime holds.
func runtimeMemory() int64 {
	return int64(runtimeMetric("/memory/classes/total:bytes")) - int64(runtimeMetric("/memory/classes/heap/released:bytes"))
}
