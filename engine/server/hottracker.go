package server

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/cpu"

	"hyperkv/engine"
	"hyperkv/internal/slot"
	"hyperkv/shard"
)

// hotOptions are the arguments of HOTKEYS START.
type hotOptions struct {
	cpu, net    bool
	count       int
	duration    time.Duration // 0: until HOTKEYS STOP
	sampleRatio int
	slots       *slotSet // nil for all
}

// A hotTracker is one run of HOTKEYS. Each lane of the engine counts by itself, and HOTKEYS GET adds the lanes up.
// Safe for concurrent use.
type hotTracker struct {
	hotOptions
	start processTime
	end   atomic.Pointer[processTime] // nil while the tracker runs
	timer *time.Timer                 // of the duration; guarded by the meter
	lanes []hotLane
}

type hotLane struct {
	mu sync.Mutex // guards what follows
	hotTotals
	byNanos, byBytes *heavyKeys // nil until needed
	_                cpu.CacheLinePad
}

// hotTotals are the cost of all commands, of those in the selected slots, and of the sampled ones among the latter.
type hotTotals struct {
	all, selected, sampled hotCost
	// ownNanos estimates the time of the tracking itself, from one command in ownTimeRatio.
	ownNanos int64
	commands int64
}

const ownTimeRatio = 64

type hotCost struct{ nanos, bytes int64 }

func (c *hotCost) add(other hotCost) {
	c.nanos += other.nanos
	c.bytes += other.bytes
}

// processTime is a moment, with the CPU time that the process has used until then.
type processTime struct {
	at                         time.Time
	userSeconds, systemSeconds float64
}

func readProcessTime() processTime {
	user, system := cpuSeconds()
	return processTime{time.Now(), user, system}
}

func newHotTracker(e *engine.Engine, o hotOptions) *hotTracker {
	return &hotTracker{hotOptions: o, start: readProcessTime(), lanes: make([]hotLane, e.Lanes())}
}

// record counts a command, given the positions of its keys.
func (t *hotTracker) record(m *engine.Measurement, keys []int) {
	lane := &t.lanes[m.Lane]
	lane.mu.Lock()
	defer lane.mu.Unlock()
	if lane.commands++; lane.commands%ownTimeRatio != 0 {
		t.attribute(lane, m, keys)
		return
	}
	start := time.Now()
	t.attribute(lane, m, keys)
	lane.ownNanos += int64(time.Since(start)) * ownTimeRatio
}

// attribute gives each key an equal share of the command's cost. Only the time of a command without keys counts.
func (t *hotTracker) attribute(lane *hotLane, m *engine.Measurement, keys []int) {
	if len(keys) == 0 {
		lane.all.nanos += m.Nanos
		return
	}
	left := hotCost{m.Nanos, int64(m.RequestBytes + m.ReplyBytes)}
	lane.all.add(left)
	sampled := t.sampleRatio == 1 || rand.IntN(t.sampleRatio) == 0
	for i, at := range keys {
		share := left
		if rest := int64(len(keys) - i); rest > 1 {
			share = hotCost{left.nanos / rest, left.bytes / rest}
			left = hotCost{left.nanos - share.nanos, left.bytes - share.bytes}
		}
		key := m.Args[at]
		if t.slots != nil && !t.slots[slot.Of(key)] {
			continue
		}
		lane.selected.add(share)
		if !sampled {
			continue
		}
		lane.sampled.add(share)
		hash := shard.Hash(key)
		if t.cpu {
			addWeight(&lane.byNanos, hash, key, share.nanos)
		}
		if t.net {
			addWeight(&lane.byBytes, hash, key, share.bytes)
		}
	}
}

func addWeight(table **heavyKeys, hash uint64, key []byte, weight int64) {
	if *table == nil {
		*table = new(heavyKeys)
	}
	(*table).add(hash, key, max(weight, 1))
}

// totals adds up the lanes' totals.
func (t *hotTracker) totals() (sum hotTotals) {
	t.eachLane(func(lane *hotLane) {
		sum.all.add(lane.all)
		sum.selected.add(lane.selected)
		sum.sampled.add(lane.sampled)
		sum.ownNanos += lane.ownNanos
	})
	return sum
}

// hottest returns the keys with the most nanoseconds, and those with the most bytes.
func (t *hotTracker) hottest() (byNanos, byBytes []heavyKey) {
	nanos, bytes := heavySums{}, heavySums{}
	t.eachLane(func(lane *hotLane) {
		nanos.add(lane.byNanos)
		bytes.add(lane.byBytes)
	})
	return nanos.top(t.count), bytes.top(t.count)
}

func (t *hotTracker) eachLane(visit func(*hotLane)) {
	for i := range t.lanes {
		lane := &t.lanes[i]
		lane.mu.Lock()
		visit(lane)
		lane.mu.Unlock()
	}
}
