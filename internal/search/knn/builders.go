package knn

import (
	"runtime"
	"sync"
)

// builders does the background work of all indexes. An index with work waits in the queue, gets one step, and goes to the
// back. A builder ends when the queue is empty, so an idle process has none.
var builders builderPool

// A builderPool is safe for concurrent use. Its lock is taken after that of an index.
type builderPool struct {
	mu      sync.Mutex
	queue   []*Index
	running int
}

func buildersMax() int { return max(1, runtime.GOMAXPROCS(0)/2) }

func (p *builderPool) push(x *Index) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = append(p.queue, x)
	if p.running < buildersMax() {
		p.running++
		go p.run()
	}
}

// pop returns nil if the calling builder is to end.
func (p *builderPool) pop() *Index {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 || p.running > buildersMax() {
		p.running--
		return nil
	}
	x, last := p.queue[0], len(p.queue)-1
	copy(p.queue, p.queue[1:])
	p.queue[last] = nil
	p.queue = p.queue[:last]
	return x
}

func (p *builderPool) run() {
	b := idleBuilders.Get().(*builder)
	for x := p.pop(); x != nil; x = p.pop() {
		b.x = x
		b.step()
		runtime.Gosched()
	}
	b.x = nil
	idleBuilders.Put(b)
}

// A builder has the buffers for linking and mending. Owned by one goroutine of the pool.
type builder struct {
	walker
	plan       [levelMax + 1][]neighbour // for each level, the links that a slot is to have
	candidates []neighbour
	pruned     []neighbour
	detour     []Slot
}

var idleBuilders = sync.Pool{New: func() any { return new(builder) }}

// schedule queues the index if it has work. Whoever changes what the three conditions read calls it, with mu held.
func (x *Index) schedule() {
	if !x.queued && (x.needsLinking() || x.needsMaintenance() || x.needsUnmapping()) {
		x.queued = true
		builders.push(x)
	}
}

func (x *Index) needsLinking() bool { return !x.closed && !x.isHeld && x.Unlinked() > len(x.claimed) }

func (x *Index) needsMaintenance() bool {
	return !x.closed && !x.isHeld && !x.maintaining && (x.canFree() || x.canSweep())
}

func (x *Index) needsUnmapping() bool {
	return x.closed && x.users == 0 && x.builders == 0 && x.MappedBytes() > 0
}

// step does one short piece of an index's work. Linking and maintenance take turns, so that neither starves.
func (b *builder) step() {
	x := b.x
	x.mu.Lock()
	x.queued = false
	unmaps, links := x.needsUnmapping(), x.needsLinking()
	maintains := x.needsMaintenance() && (x.linkedLast || !links)
	x.linkedLast = !maintains
	x.maintaining = x.maintaining || maintains
	x.builders++
	x.mu.Unlock()

	switch {
	case unmaps:
		x.slots.unmapAll()
		x.towers.unmapAll()
	case maintains:
		b.maintain()
	case links:
		b.linkNext()
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	x.maintaining = x.maintaining && !maintains
	x.builders--
	x.schedule()
	x.idle.Broadcast()
}
