package shard

import (
	"sync"
	"time"
)

// leasePatience is how long all holders of a gate may keep their values, with nothing being read, before the gate stops
// counting them. A holder may be waiting for somebody in the queue.
const leasePatience = time.Second

// A leaseGate bounds how many bytes leases bring into memory at a time. Leases pass it in the order of their arrival,
// and one that exceeds the capacity passes alone. The zero leaseGate is empty. Safe for concurrent use.
type leaseGate struct {
	mu    sync.Mutex // guards all below
	queue []*gatePass
	// heldBytes is the sum of the passes that were granted in this period. A period ends when leasePatience does.
	heldBytes int64
	period    int
	reading   int    // passes whose values are still being read
	progress  uint64 // counts up when a read or a lease ends
	closed    bool
}

// A gatePass is the place of one lease in a leaseGate.
type gatePass struct {
	gate            *leaseGate
	bytes, capacity int64
	period          int
	answer          chan bool // false if the gate was closed
}

// request returns a pass, and reports whether it was granted at once. If not, the caller has to await it.
func (g *leaseGate) request(bytes, capacity int64) (p *gatePass, granted bool) {
	p = &gatePass{gate: g, bytes: bytes, capacity: capacity}
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.queue) == 0 && g.tryGrant(p) {
		return p, true
	}
	p.answer = make(chan bool, 1)
	g.queue = append(g.queue, p)
	g.serveQueue()
	return p, false
}

// tryGrant needs mu.
func (g *leaseGate) tryGrant(p *gatePass) bool {
	if g.closed || g.heldBytes > 0 && g.heldBytes+p.bytes > p.capacity {
		return false
	}
	g.heldBytes, g.reading, p.period = g.heldBytes+p.bytes, g.reading+1, g.period
	return true
}

// serveQueue needs mu.
func (g *leaseGate) serveQueue() {
	for len(g.queue) > 0 && (g.closed || g.tryGrant(g.queue[0])) {
		g.queue[0].answer <- !g.closed
		g.queue = g.queue[1:]
	}
}

// close refuses those who wait, and all who come later.
func (g *leaseGate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	g.serveQueue()
}

// await waits until the pass is granted, or the gate is closed. The tick comes every leasePatience.
func (p *gatePass) await(tick <-chan time.Time) (granted bool) {
	g := p.gate
	g.mu.Lock()
	seen := g.progress
	g.mu.Unlock()
	for {
		select {
		case granted := <-p.answer:
			return granted
		case <-tick:
		}
		g.mu.Lock()
		if len(g.queue) > 0 && g.queue[0] == p && g.reading == 0 && g.progress == seen {
			g.heldBytes, g.period = 0, g.period+1
			g.serveQueue()
		}
		seen = g.progress
		g.mu.Unlock()
	}
}

// finishReading is called once for a pass that was granted, before release.
func (p *gatePass) finishReading() {
	g := p.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reading--
	g.progress++
}

func (p *gatePass) release() {
	g := p.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.period == g.period {
		g.heldBytes -= p.bytes
		g.progress++
		g.serveQueue()
	}
}
