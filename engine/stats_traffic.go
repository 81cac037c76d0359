package engine

import (
	"sync"
	"sync/atomic"
	"time"
)

// loopCounts are what a loop has done for its clients' sockets. Written by the loop; anybody
// may read them, or set them back.
type loopCounts struct {
	reads, writes    atomic.Uint64
	shrinks, expands atomic.Uint64 // of the buffer for replies
}

// LoopStats are how often all loops have read and written, and how often they have given back
// or enlarged their buffers for replies.
type LoopStats struct {
	Reads, Writes    uint64
	Shrinks, Expands uint64
	// Aside are the reads and writes of all event loops but the first, which are what the
	// threads for input and output are in Redis.
	AsideReads, AsideWrites uint64
}

func (s *LoopStats) add(c *loopCounts, aside bool) {
	reads, writes := c.reads.Load(), c.writes.Load()
	s.Reads += reads
	s.Writes += writes
	s.Shrinks += c.shrinks.Load()
	s.Expands += c.expands.Load()
	if aside {
		s.AsideReads += reads
		s.AsideWrites += writes
	}
}

func (c *loopCounts) merge(from *loopCounts) {
	c.reads.Add(from.reads.Load())
	c.writes.Add(from.writes.Load())
	c.shrinks.Add(from.shrinks.Load())
	c.expands.Add(from.expands.Load())
}

func (c *loopCounts) reset() {
	for _, counter := range []*atomic.Uint64{&c.reads, &c.writes, &c.shrinks, &c.expands} {
		counter.Store(0)
	}
}

// LoopStats adds up what all loops have done.
func (e *Engine) LoopStats() (sum LoopStats) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.loops {
		sum.add(&l.counts, l.index > 0)
	}
	sum.add(&e.Totals.loops, false)
	return sum
}

// A LoopLoad is the clients of one event loop, and how often the loop has read from and written to clients.
type LoopLoad struct {
	Clients       int
	Reads, Writes uint64
}

// LoopLoads returns the load of each event loop, indexed by ClientInfo.EventLoop.
func (e *Engine) LoopLoads() (loads []LoopLoad) {
	at := func(l *Loop) *LoopLoad {
		index := max(l.index, 0)
		for len(loads) <= index {
			loads = append(loads, LoopLoad{})
		}
		return &loads[index]
	}
	e.mu.Lock()
	for _, l := range e.loops {
		load := at(l)
		load.Reads += l.counts.reads.Load()
		load.Writes += l.counts.writes.Load()
	}
	e.mu.Unlock()
	e.clients.mu.Lock()
	defer e.clients.mu.Unlock()
	for _, s := range e.clients.sessions {
		at(s.destination.Load()).Clients++
	}
	return loads
}

// noteRoom counts when the buffer for replies has another size than before.
func (l *Loop) noteRoom() {
	room := cap(l.output)
	if room == l.room {
		return
	}
	if room > l.room {
		l.counts.expands.Add(1)
	} else {
		l.counts.shrinks.Add(1)
	}
	l.room = room
}

// sampler keeps the rates that INFO calls instantaneous: averages over the last
// samples, which are 100 ms apart. Safe for concurrent use.
type sampler struct {
	mu      sync.Mutex
	last    time.Time
	totals  [3]uint64
	samples [3][samplesKept]float64 // per second
	next    int
}

const samplesKept = 16

// sample reads the counters. Called by the engine's upkeep.
func (s *sampler) sample(e *Engine, now time.Time) {
	in, out := e.Traffic()
	totals := [3]uint64{e.Calls(), in, out}
	s.mu.Lock()
	defer s.mu.Unlock()
	if elapsed := now.Sub(s.last).Seconds(); !s.last.IsZero() && elapsed > 0 {
		for i, total := range totals {
			// A reset in between makes the counter smaller.
			if total >= s.totals[i] {
				s.samples[i][s.next] = float64(total-s.totals[i]) / elapsed
			}
		}
		s.next = (s.next + 1) % samplesKept
	}
	s.last, s.totals = now, totals
}

func (s *sampler) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = time.Time{}
	s.samples = [3][samplesKept]float64{}
}

// Rates are commands, input bytes and output bytes per second.
func (e *Engine) Rates() (commands, bytesIn, bytesOut float64) {
	s := &e.sampler
	s.mu.Lock()
	defer s.mu.Unlock()
	var mean [3]float64
	for i := range mean {
		for _, sample := range s.samples[i] {
			mean[i] += sample / samplesKept
		}
	}
	return mean[0], mean[1], mean[2]
}
