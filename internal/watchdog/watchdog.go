// Package watchdog gives up on work that takes too long, counting only the time in which the process has run.
//
// A process stands still under SIGSTOP, in a frozen container and in a paused virtual machine. An ordinary timer then
// fires as soon as the process goes on, before the work has had a chance to end. A Watchdog divides its time into steps,
// and a pause of any length uses up only one step.
package watchdog

import (
	"sync"
	"time"
)

const steps = 10

// A Watchdog is one wait. Safe for concurrent use.
type Watchdog struct {
	step   time.Duration
	expire func()

	mu    sync.Mutex
	timer *time.Timer
	left  int // steps; 0 once the wait is over
}

// Start calls expire, on a goroutine of its own, when the process has run for some time without a call of Stop.
func Start(patience time.Duration, expire func()) *Watchdog {
	w := &Watchdog{step: patience / steps, expire: expire, left: steps}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(w.step, w.advance)
	return w
}

func (w *Watchdog) advance() {
	w.mu.Lock()
	expired := w.left == 1
	if w.left = max(w.left-1, 0); w.left > 0 {
		w.timer.Reset(w.step)
	}
	w.mu.Unlock()
	if expired {
		w.expire()
	}
}

// Stop ends the wait. It does not wait for a call of expire that has begun.
func (w *Watchdog) Stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.left = 0
	w.timer.Stop()
}
