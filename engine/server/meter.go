package server

import (
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/resp"
)

// meter passes the cost of each command to HOTKEYS and to CLUSTER SLOT-STATS. It is set in the engine only while one of
// the two is on, so that commands pay nothing otherwise. Safe for concurrent use.
type meter struct {
	engine *engine.Engine

	// Commands read these pointers, each of which is nil while its feature is off. They change under mu.
	tracking atomic.Pointer[hotTracker]
	slots    atomic.Pointer[slotCounters]

	mu     sync.Mutex
	latest *hotTracker // running or stopped; nil before HOTKEYS START and after HOTKEYS RESET
}

func newMeter(e *engine.Engine) *meter {
	m := &meter{engine: e}
	if e.Cluster() != nil {
		m.followSlotStats(e.Params.String(slotStatsSetting))
		e.Params.OnChange(slotStatsSetting, func(value string) error {
			m.followSlotStats(value)
			return nil
		})
	}
	return m
}

// install sets the meter in the engine, or removes it. m.mu is held.
func (m *meter) install() {
	if m.tracking.Load() == nil && m.slots.Load() == nil {
		m.engine.SetMeter(nil)
		return
	}
	m.engine.SetMeter(m.record)
}

func (m *meter) record(cost engine.Measurement) {
	var room [16]int
	keys := cost.AppendKeyPositions(room[:0])
	if slots := m.slots.Load(); slots != nil {
		slots.record(&cost, keys)
	}
	if tracker := m.tracking.Load(); tracker != nil {
		if !cost.HasKeys() {
			keys = nil
		}
		tracker.record(&cost, keys)
	}
}

// followSlotStats starts or ends the counting by slot, given the value of cluster-slot-stats-enabled.
func (m *meter) followSlotStats(value string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !enablesSlotMetric(value, "cpu") && !enablesSlotMetric(value, "net") {
		m.slots.Store(nil)
	} else if m.slots.Load() == nil {
		m.slots.Store(new(slotCounters))
	}
	m.install()
}

// resetSlotStats is the meter's part of CONFIG RESETSTAT.
func (m *meter) resetSlotStats() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.slots.Load() != nil {
		m.slots.Store(new(slotCounters))
	}
}

// startTracking replaces the results of the previous tracking, unless that still runs.
func (m *meter) startTracking(o hotOptions) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tracking.Load() != nil {
		return errTracking
	}
	t := newHotTracker(m.engine, o)
	if o.duration > 0 {
		t.timer = time.AfterFunc(o.duration, func() { m.stopTracking(t) })
	}
	m.latest = t
	m.tracking.Store(t)
	m.install()
	return nil
}

// stopTracking stops a tracker, which may be nil, and reports whether the tracker was running.
func (m *meter) stopTracking(t *hotTracker) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t == nil || m.tracking.Load() != t {
		return false
	}
	if t.timer != nil {
		t.timer.Stop()
	}
	end := readProcessTime()
	t.end.Store(&end)
	m.tracking.Store(nil)
	m.install()
	return true
}

// resetTracking frees the results.
func (m *meter) resetTracking() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tracking.Load() != nil {
		return resp.Error("ERR hotkey tracking session in progress, stop tracking first")
	}
	m.latest = nil
	return nil
}

func (m *meter) latestTracker() *hotTracker {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.latest
}
