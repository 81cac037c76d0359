package process

import (
	"cmp"
	"math"
	"runtime/debug"
	"runtime/metrics"
	"sync"

	"hyperkv/internal/accounts"
)

// A runtimeLimiter gives the Go runtime, as its soft memory limit, what the rest of the process leaves of accounts.Bound. Left to itself
// the runtime keeps free pages for the next burst, and under heavy allocation may hold three times its live heap. Near the limit it
// collects sooner and returns free pages before it takes new ones. Far from the limit nothing changes.
//
// A nil limiter does nothing. Safe for concurrent use.
type runtimeLimiter struct {
	mu      sync.Mutex // guards what follows
	bytes   int64      // 0 while there is no limit
	stopped bool
}

const (
	// limitMarginBytes is for what the runtime and the dataset take until the next collection has ended.
	limitMarginBytes = 16 << 20
	// The limit always lets the heap grow by a part of what is live, and by some bytes. The runtime would otherwise collect without a
	// pause where the manual allows memory beyond the bound.
	limitGrowthParts, limitGrowthBytes = 8, 6 << 20
	// A change stops the program for a moment, so a limit stays while it is off by less than this part.
	limitSlackParts = 32
)

// runtimeUse is the memory of the process as the runtime's limit divides it.
type runtimeUse struct {
	// neededBytes are the live heap, stacks and the runtime's tables. outsideBytes are the dataset and the memory of C libraries.
	neededBytes, outsideBytes int64
}

// limitUnder returns 0 for no limit.
func (u runtimeUse) limitUnder(maxMemory int64) int64 {
	if maxMemory <= 0 || maxMemory > math.MaxInt64/2 {
		return 0
	}
	return max(accounts.Bound(maxMemory)-limitMarginBytes-u.outsideBytes, u.neededBytes+u.neededBytes/limitGrowthParts+limitGrowthBytes)
}

// adjust follows a collection that has left so many bytes.
func (l *runtimeLimiter) adjust(maxMemory, liveBytes int64) {
	if l == nil {
		return
	}
	var bytes int64
	if maxMemory > 0 {
		if use, ok := readRuntimeUse(liveBytes); ok {
			bytes = use.limitUnder(maxMemory)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.stopped && max(bytes-l.bytes, l.bytes-bytes) > bytes/limitSlackParts {
		l.set(bytes)
	}
}

func (l *runtimeLimiter) stop() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopped = true
	l.set(0)
}

func (l *runtimeLimiter) set(bytes int64) {
	l.bytes = bytes
	debug.SetMemoryLimit(cmp.Or(bytes, math.MaxInt64))
}

// readRuntimeUse reports false where the memory of the process cannot be measured.
func readRuntimeUse(liveBytes int64) (use runtimeUse, ok bool) {
	samples := [...]metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(samples[:])
	var bytes [len(samples)]int64
	for i, s := range samples {
		if s.Value.Kind() != metrics.KindUint64 {
			return use, false // a name that this runtime does not know
		}
		bytes[i] = int64(s.Value.Uint64())
	}
	held, free, objects := bytes[0]-bytes[1], bytes[2], bytes[3]
	anonymous, ok := accounts.AnonymousBytes()
	return runtimeUse{neededBytes: held - free - objects + liveBytes, outsideBytes: max(anonymous-held, 0)}, ok
}
