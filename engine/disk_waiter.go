package engine

import (
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/shard"
)

// A diskWaiter waits for the pending fetches of one loop, on one of the fetchers. The zero diskWaiter is ready. Safe for
// concurrent use.
type diskWaiter struct {
	mu        sync.Mutex // guards the fields below
	arrived   []diskWait
	isRunning bool
}

// A diskWait is a fetch, and the function that its session's loop runs when the fetch is done.
type diskWait struct {
	fetch   *shard.PendingFetch
	session *Session
	finish  func()
}

func (w *diskWaiter) add(e *Engine, wait diskWait) {
	w.mu.Lock()
	wasRunning := w.isRunning
	w.arrived, w.isRunning = append(w.arrived, wait), true
	w.mu.Unlock()
	if !wasRunning {
		e.Shards.LongAhead() // a read may keep its processor for a while
		e.fetchers.run(&e.fetches, e.shutdown, w.run)
	}
}

// run returns when no fetch is left. The disk gets all reads before any is waited for.
func (w *diskWaiter) run() {
	var queue []diskWait
	for {
		started := len(queue)
		if queue = w.appendArrived(queue); len(queue) == 0 {
			return
		}
		waiting := slices.DeleteFunc(queue[started:], func(d diskWait) bool { return d.finishIf(d.fetch.Start()) })
		if queue = queue[:started+len(waiting)]; len(queue) == 0 {
			continue
		}
		first := queue[0]
		if queue = queue[1:]; !first.finishIf(first.fetch.Wait()) {
			queue = append(queue, first)
		}
	}
}

// appendArrived ends the run if the result is empty.
func (w *diskWaiter) appendArrived(queue []diskWait) []diskWait {
	w.mu.Lock()
	defer w.mu.Unlock()
	queue = append(queue, w.arrived...)
	clear(w.arrived)
	w.arrived, w.isRunning = w.arrived[:0], len(queue) > 0
	return queue
}

func (d diskWait) finishIf(done bool) bool {
	if done {
		d.session.post(d.finish)
	}
	return done
}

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
