package ds

import (
	"slices"
	"unsafe"

	"hyperkv/internal/longcopy"
)

// The system may refuse memory: where a process may have only so many addresses
// (ulimit -v), or where no more is promised than there is (vm.overcommit_memory=2). A
// change that has begun cannot end half-way, so whoever begins one asks before:
//
//	Ready     there is a region that nobody uses, for whatever small is to come
//	Reserve   so much is held for objects that are about to be made
//
// Either leaves the system with addresses for the Go heap, which cannot be refused any.

// ReadyBytes is how much a change may need that was preceded by Ready alone. Several shards
// may change at once.
const ReadyBytes = 4 << 20

// A span is a part of the address space that is held for objects to come.
type span struct{ addr, end uintptr }

// Ready says whether there is memory for a change that needs up to ReadyBytes.
func Ready() bool { return pages.ready.Load() || pages.makeReady() }

// Reserve holds memory for objects of up to n bytes together, and says whether there is
// any. Unreserve has to follow when they are made.
func Reserve(n int) bool { return pages.reserve(uintptr(n)) }

// Unreserve gives back what a Reserve that said yes has held and nobody has used.
func Unreserve() { pages.unreserve() }

// makeReady maps the spare region if there is none. Where the system has none to give, what
// is free in others will do.
func (p *pageSource) makeReady() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.spare != nil {
		return true
	}
	if base, ok := mapLeaving(regionBytes, chunkBytes); ok {
		p.spare = newRegion(base)
		p.ready.Store(true)
		return true
	}
	free := 0
	for _, r := range p.regions {
		free += r.free
	}
	return free >= unitsPerRegion/2
}

func (p *pageSource) reserve(n uintptr) bool {
	if !Ready() {
		return false
	}
	// As regions for small objects, or in one piece.
	n = roundUp(n, regionBytes) + regionBytes
	var held []span
	if heapRoomBytes > 0 { // otherwise nothing is ever refused
		base, ok := mapLeaving(n, chunkBytes)
		if !ok {
			return false
		}
		held = []span{{base, base + n}}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = append(p.held, held...)
	p.holders++
	return true
}

func (p *pageSource) unreserve() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.holders--; p.holders > 0 {
		return // it may be theirs
	}
	for _, s := range p.held {
		unmapMemory(s.addr, s.end-s.addr)
	}
	p.held = nil
}

// takeHeld takes n bytes at a multiple of align out of what is held. The caller holds the
// lock.
func (p *pageSource) takeHeld(n, align uintptr) (addr uintptr, ok bool) {
	for i, s := range p.held {
		addr = roundUp(s.addr, align)
		if addr+n > s.end {
			continue
		}
		p.held = slices.Delete(p.held, i, i+1)
		for _, rest := range [2]span{{s.addr, addr}, {addr + n, s.end}} {
			if rest.addr < rest.end {
				p.held = append(p.held, rest)
			}
		}
		return addr, true
	}
	return 0, false
}

// mapLeaving is mapMemory for one who can do without: the Go heap keeps its room.
func mapLeaving(n, align uintptr) (addr uintptr, ok bool) {
	addr, err := mapMemory(n+heapRoomBytes, align)
	if err != nil {
		return 0, false
	}
	if heapRoomBytes > 0 {
		unmapMemory(addr+n, heapRoomBytes)
	}
	return addr, true
}

// reservedRegion returns a region that Reserve or Ready has set aside, nil if there is none. The
// caller holds the lock.
func (p *pageSource) reservedRegion() *region {
	if base, ok := p.takeHeld(regionBytes, chunkBytes); ok {
		return newRegion(base)
	}
	r := p.spare
	p.spare = nil
	p.ready.Store(false)
	return r
}

// mapRun returns a mapping of n bytes for one object alone.
func (p *pageSource) mapRun(n uintptr) (addr uintptr, ok bool) {
	if addr, ok = mapLeaving(n, pageBytes); ok {
		return addr, true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.takeHeld(n, pageBytes)
}

// Grow makes sure that a large object can become m bytes long, and says whether there is
// memory for that. Its address may change, its first n bytes do not.
func (a *Arena) Grow(ref Ref, n, m int) bool {
	l := a.largeAt(ref)
	// Room to spare costs addresses only, until it is used.
	need := l.front + uintptr(m)
	return need <= l.room || a.growTo(l, n, runBytes(need+need/2)) || a.growTo(l, n, runBytes(need))
}

func (a *Arena) growTo(l *largeObject, n int, room uintptr) bool {
	if l.room > runBytesMax && heapRoomBytes > 0 {
		if more, ok := mapLeaving(room-l.room, pageBytes); ok {
			unmapMemory(more, room-l.room)
			if addr, ok := growMapping(l.addr, l.room, room); ok {
				pages.mapped.Add(int64(room - l.room))
				a.stats.Mapped += int64(room - l.room)
				l.addr, l.room = addr, room
				return true
			}
		}
	}
	addr, ok := pages.tryAlloc(room, dense)
	if ok {
		a.moveLarge(l, n, addr, room)
	}
	return ok
}

// moveLarge gives a large object of n bytes other memory.
func (a *Arena) moveLarge(l *largeObject, n int, addr, room uintptr) {
	longcopy.Copy(unsafe.Slice((*byte)(pointer(addr+l.front)), n), unsafe.Slice((*byte)(pointer(l.addr+l.front)), n))
	pages.release(l.addr, l.room)
	a.stats.Mapped += int64(room) - int64(l.room)
	l.addr, l.room = addr, room
}
