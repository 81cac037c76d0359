package engine

import (
	"sync"
	"sync/atomic"
)

// fetchers are the goroutines on which sessions wait for the disk. A new goroutine for each fetch would spend a tenth of the
// fetch's CPU time on growing its stack. The zero fetchers are ready. Safe for concurrent use.
type fetchers struct {
	once sync.Once
	work chan func()
	idle atomic.Int32
}

// idleFetchersMax is how many goroutines wait for more work. Any number may be at work.
const idleFetchersMax = 64

// run does f on another goroutine, and counts it in running meanwhile. Idle goroutines end when stop is closed.
func (p *fetchers) run(running *sync.WaitGroup, stop <-chan struct{}, f func()) {
	p.once.Do(func() { p.work = make(chan func()) })
	running.Add(1)
	select {
	case p.work <- f:
	default:
		go func() {
			for ; f != nil; f = p.next(stop) {
				f()
				running.Done()
			}
		}()
	}
}

// next waits for more work, and returns nil if the goroutine is to end.
func (p *fetchers) next(stop <-chan struct{}) (f func()) {
	defer p.idle.Add(-1)
	if p.idle.Add(1) <= idleFetchersMax {
		select {
		case f = <-p.work:
		case <-stop:
		}
	}
	return f
}
