package ds

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"hyperkv/internal/accounts"
)

// Touching fresh memory costs several times what it costs to copy a value there, because the
// system has to find and clear each page. So a large object that is freed leaves its memory to
// the next ones for a moment: a value is often replaced by one of about its size.

const (
	// keptBytesMax bounds the memory that is kept, and under a limit accounts.KeptPages does; what has been longest gives way.
	keptBytesMax = 64 << 20
	// keptFor is how long it is kept at least, and half of how long at most.
	keptFor = 50 * time.Millisecond
)

var keptLimit atomic.Int64

// LimitKept gives the limit of which accounts.KeptPages is a share, also where ExpectLimit has none.
func LimitKept(limit int64) { keptLimit.Store(limit) }

// keptRuns are runs of freed large objects and small slabs. Guarded by the lock of their pageSource.
type keptRuns struct {
	runs  []keptRun // that of the object freed last at the end
	bytes uintptr   // of all of them
	old   int       // how many, from the first on, were there when keptFor began
	aging bool      // a goroutine gives them back in time
}

// A keptRun is still mapped; the first used bytes of it may be resident.
type keptRun struct{ addr, bytes, used uintptr }

// keep takes back the run of n bytes at addr, but for a while leaves it its memory, which is
// in the first used bytes.
func (p *pageSource) keep(addr, n, used uintptr) {
	r := keptRun{addr, runBytes(n), used}
	most := uintptr(accounts.KeptPages.Each(cmp.Or(residentMax.Load(), keptLimit.Load()), 1, 0, keptBytesMax))
	if r.bytes > most {
		p.release(addr, n)
		return
	}
	p.mu.Lock()
	k := &p.kept
	k.runs = append(k.runs, r)
	k.bytes += r.bytes
	surplus := 0
	for bytes := k.bytes; bytes > most; surplus++ {
		bytes -= k.runs[surplus].bytes
	}
	gone := k.first(surplus)
	if !k.aging {
		k.aging = true
		go p.ageKept()
	}
	p.mu.Unlock()
	p.releaseKept(gone)
}

// first takes out the first n runs. The caller holds the lock.
func (k *keptRuns) first(n int) (gone []keptRun) {
	gone = k.runs[:n:n]
	k.runs = k.runs[n:]
	k.old = max(k.old-n, 0)
	for _, r := range gone {
		k.bytes -= r.bytes
	}
	return gone
}

func (p *pageSource) releaseKept(runs []keptRun) {
	for _, r := range runs {
		p.release(r.addr, r.bytes)
	}
}

// ageKept gives back what nobody has needed in time, until there is nothing.
func (p *pageSource) ageKept() {
	for {
		time.Sleep(keptFor)
		p.mu.Lock()
		k := &p.kept
		gone := k.first(k.old)
		k.old = len(k.runs)
		if k.old == 0 {
			k.runs, k.aging = nil, false
		}
		aging := k.aging
		p.mu.Unlock()
		p.releaseKept(gone)
		if !aging {
			return
		}
	}
}

// nearest returns the run with room for n to most bytes whose resident pages come nearest to n, or -1. The caller holds the lock.
func (k *keptRuns) nearest(n, most uintptr) (best int) {
	best, least := -1, ^uintptr(0)
	for at := len(k.runs) - 1; at >= 0 && least > 0; at-- {
		if r := k.runs[at]; r.bytes >= n && r.bytes <= most && max(r.used, n)-min(r.used, n) < least {
			best, least = at, max(r.used, n)-min(r.used, n)
		}
	}
	return best
}

// reuse returns a run that was kept and how long it is, for an object of n bytes that should be
// able to grow to room. Its contents are arbitrary. It says whether there is one.
func (p *pageSource) reuse(n, room uintptr) (addr, bytes uintptr, ok bool) {
	p.mu.Lock()
	k := &p.kept
	at := k.nearest(roundUp(n, pageBytes), 2*room)
	if at < 0 {
		p.mu.Unlock()
		return 0, 0, false
	}
	r := k.take(at)
	p.mu.Unlock()
	needed := min(roundUp(n, pageBytes), r.used)
	discardMemory(r.addr+needed, r.used-needed)
	return r.addr, r.bytes, true
}

// reuseSlab returns the run that was kept last, if that is a slab's.
func (p *pageSource) reuseSlab() (addr uintptr, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	k := &p.kept
	if last := len(k.runs) - 1; last >= 0 && k.runs[last].bytes == unitBytes && k.runs[last].used == pageBytes {
		return k.take(last).addr, true
	}
	return 0, false
}

// take takes out one run. The caller holds the lock.
func (k *keptRuns) take(at int) keptRun {
	r := k.runs[at]
	k.runs = slices.Delete(k.runs, at, at+1)
	k.bytes -= r.bytes
	if at < k.old {
		k.old--
	}
	return r
}
