package process

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"hyperkv/shard/ds"
)

const (
	// gcPercent is how far the Go heap may grow beyond what is live before the next
	// collection, unless GOGC says otherwise. The dataset is not in it, so that a
	// collection costs about a millisecond, and what is saved is memory for data.
	gcPercent = 40
	// gcGrowth is how far it may grow in any case: where little is live, scripts would have it
	// collected a hundred times a second. It is given back when the server comes to rest.
	gcGrowth = 16 << 20
	// gcGrowthParts is the part of max_memory that it is at most, where keys are evicted for it.
	gcGrowthParts = 32
	// heapMin is what the runtime applies the percentage to, however little is live.
	heapMin = 4 << 20
)

// paceCollector sets when the Go heap is collected, anew after each collection.
func paceCollector() {
	p := &pace{percent: gcPercent}
	debug.SetGCPercent(gcPercent)
	p.adjust()
}

// pace belongs to the goroutine that runs finalizers.
type pace struct{ percent int }

// collected is found dead by the next collection.
type collected struct{ pace *pace }

func (p *pace) adjust() {
	if percent := percentFor(max(liveHeap(), heapMin)); percent != p.percent {
		p.percent = percent
		debug.SetGCPercent(percent)
	}
	runtime.SetFinalizer(&collected{p}, func(c *collected) { c.pace.adjust() })
}

// percentFor is how far a heap may grow of which so many bytes are live. It has few values, because
// a change stops the program for a moment.
func percentFor(live uint64) int {
	percent, growth := gcPercent, uint64(ds.WithinLimit(gcGrowth, gcGrowthParts))
	for uint64(2*percent)*live <= 100*growth && percent < gcPercent<<5 {
		percent *= 2
	}
	return percent
}

// liveHeap is what the last collection has found in use.
func liveHeap() uint64 {
	sample := [1]metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample[:])
	if sample[0].Value.Kind() != metrics.KindUint64 {
		return gcGrowth // a name that this runtime does not know
	}
	return sample[0].Value.Uint64()
}
