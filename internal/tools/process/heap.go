package process

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"

	"hyperkv/internal/accounts"
	"hyperkv/internal/longcopy"
	"hyperkv/internal/malloc"
	"hyperkv/shard/ds"
)

const (
	// gcPercent is how far the Go heap may grow beyond what is live before the next
	// collection, unless GOGC says otherwise. The dataset is not in it, so that a
	// collection costs about a millisecond, and what is saved is memory for data.
	gcPercent = 40
	// gcPercentMin is the least that withoutHuge leaves.
	gcPercentMin = 2
	// gcGrowth is how far it may grow in any case: where little is live, scripts would have it
	// collected a hundred times a second. It is given back when the server comes to rest.
	gcGrowth = 16 << 20
	// gcGrowthPerLoop takes its place where there are more than two event loops, since each makes garbage and each
	// collection stops them all.
	gcGrowthPerLoop = gcGrowth / 2
	// heapMin is what the runtime applies the percentage to, however little is live.
	heapMin = 4 << 20
)

// paceCollector sets when the Go heap is collected, anew after each collection until stop is called. Unless GOMEMLIMIT is set, that
// includes the runtime's memory limit.
func paceCollector(loops int, maxMemory *atomic.Int64) (stop func()) {
	p := &pace{percent: gcPercent, loops: loops, maxMemory: maxMemory, trimCHeap: malloc.Trim}
	if os.Getenv("GOMEMLIMIT") == "" {
		p.limiter = new(runtimeLimiter)
	}
	debug.SetGCPercent(gcPercent)
	p.adjust()
	return func() {
		p.stopped.Store(true)
		p.limiter.stop()
	}
}

// pace belongs to the goroutine that runs finalizers.
type pace struct {
	percent   int
	loops     int // that can run at the same time
	maxMemory *atomic.Int64
	stopped   atomic.Bool     // set by any goroutine
	limiter   *runtimeLimiter // nil if the operator has set the limit
	// trimCHeap follows each forced collection, by which the server gives memory back. forced counts those.
	trimCHeap func()
	forced    uint64
}

// collected is found dead by the next collection.
type collected struct{ pace *pace }

func (p *pace) adjust() {
	if p.stopped.Load() {
		return
	}
	live, growth := liveHeap(), growthFor(p.loops, p.maxMemory.Load())
	if percent := withoutHuge(percentFor(live, growth), live, uint64(longcopy.HugeTotal()), growth); percent != p.percent {
		p.percent = percent
		debug.SetGCPercent(percent)
	}
	p.limiter.adjust(p.maxMemory.Load(), int64(live))
	if forced := runtimeMetric("/gc/cycles/forced:gc-cycles", 0); forced != p.forced {
		p.forced = forced
		p.trimCHeap()
	}
	runtime.SetFinalizer(&collected{p}, func(c *collected) { c.pace.adjust() })
}

// growthFor is how many bytes the heap may grow by, however little is live. Where keys are evicted, that is at most
// accounts.Garbage. Elsewhere that share bounds only what further loops add.
func growthFor(loops int, maxMemory int64) uint64 {
	growth := int64(loops) * gcGrowthPerLoop
	if maxMemory > 0 {
		growth = min(growth, accounts.Garbage.Of(maxMemory))
	}
	return uint64(ds.WithinLimit(max(growth, gcGrowth), accounts.Garbage.Parts()))
}

// percentFor is how far a heap may grow of which so many bytes are live. It has few values, because
// a change stops the program for a moment.
func percentFor(live, growth uint64) int {
	percent := gcPercent
	for uint64(2*percent)*max(live, heapMin) <= 100*growth {
		percent *= 2
	}
	return percent
}

// withoutHuge lowers a percentage so that the huge buffers among the live bytes earn the heap no growth: they cost a collection
// nothing, and a value of 512 MiB would allow 200 MiB of garbage for each of its copies.
func withoutHuge(percent int, live, huge, growth uint64) int {
	allowed := max(growth, (live-min(huge, live))/100*gcPercent)
	for huge > 0 && percent > gcPercentMin && uint64(percent/2)*live >= 100*allowed {
		percent /= 2
	}
	return percent
}

// liveHeap is what the last collection has found in use.
func liveHeap() uint64 { return runtimeMetric("/gc/heap/live:bytes", gcGrowth) }

// runtimeMetric returns unknown for a name that this runtime does not know.
func runtimeMetric(name string, unknown uint64) uint64 {
	sample := [1]metrics.Sample{{Name: name}}
	metrics.Read(sample[:])
	if sample[0].Value.Kind() != metrics.KindUint64 {
		return unknown
	}
	return sample[0].Value.Uint64()
}
