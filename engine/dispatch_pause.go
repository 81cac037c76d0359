package engine

import (
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/clock"
)

// pause is CLIENT PAUSE: commands wait until it ends (dispatch_stall.go). Safe for concurrent use.
type pause struct {
	state atomic.Uint32 // pauseNone, pauseWrite, pauseAll
	// sparesForwarded lets the commands pass that nodes forward: see FinishCommands.
	sparesForwarded atomic.Bool
	mu              sync.Mutex
	until           time.Time
	timer           clock.Timer
	// pinned keeps commands that may write waiting for as long as it is set, whatever
	// becomes of the pause otherwise.
	pinned bool
}

const (
	pauseNone uint32 = iota
	pauseWrite
	pauseAll
)

func (p *pause) any() bool { return p.state.Load() != pauseNone }

// pauseHolds says whether a command has to wait for the pause to end.
func pauseHolds(s *Session, c *Command, args [][]byte) bool {
	p := &s.engine.pause
	switch p.state.Load() {
	case pauseNone:
		return false
	case pauseAll:
		return !p.sparesForwarded.Load() || !s.Proxied() && c.fullName != "cluster|proxy"
	}
	if s.multi != nil && c.aborts {
		for i := range s.multi.commands {
			if q := &s.multi.commands[i]; q.command.mayChange(s.engine, q.args) {
				return true
			}
		}
		return false
	}
	return c.mayChange(s.engine, args)
}

// mayChange says that replicas may have to hear of the command.
func (c *Command) mayChange(e *Engine, args [][]byte) bool {
	return c.Flags&(Write|MayReplicate) != 0 && (c.OnlyReads == nil || !c.OnlyReads(e, args))
}

// Pause makes commands wait, all of them or those that may write. A pause that
// is under way is only ever extended and made stricter.
func (e *Engine) Pause(d time.Duration, all bool) {
	p := &e.pause
	p.mu.Lock()
	defer p.mu.Unlock()
	state := pauseWrite
	if all || p.state.Load() == pauseAll {
		state = pauseAll
	}
	now := e.clock.Now()
	until := now.Add(d)
	if p.state.Load() == pauseNone || until.After(p.until) {
		p.until = until
	}
	if p.timer != nil {
		p.timer.Stop()
	}
	p.state.Store(state)
	e.setStall(stallPause, true)
	p.timer = e.clock.AfterFunc(p.until.Sub(now), func() { e.unpause(false) })
	e.Shards.FinishChains() // their commands have passed the gate
}

// Unpause ends CLIENT PAUSE.
func (e *Engine) Unpause() { e.unpause(true) }

func (e *Engine) unpause(force bool) {
	p := &e.pause
	p.mu.Lock()
	if p.state.Load() == pauseNone || !force && e.clock.Now().Before(p.until) {
		p.mu.Unlock()
		return
	}
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
	if p.pinned {
		p.state.Store(pauseWrite)
		p.until = time.Time{}
		p.mu.Unlock()
		e.wakeStalled(stallPause) // those that only read go on, the others come back
		return
	}
	p.state.Store(pauseNone)
	e.setStall(stallPause, false)
	p.mu.Unlock()
}

// PinPause makes commands that may write wait until it is called again, whatever
// happens to CLIENT PAUSE meanwhile.
func (e *Engine) PinPause(on bool) {
	p := &e.pause
	p.mu.Lock()
	if p.pinned == on {
		p.mu.Unlock()
		return
	}
	p.pinned = on
	if on {
		if p.state.CompareAndSwap(pauseNone, pauseWrite) {
			p.until = time.Time{}
			e.setStall(stallPause, true)
		}
		p.mu.Unlock()
		e.Shards.FinishChains()
		return
	}
	p.mu.Unlock()
	e.unpause(false)
}

// PauseReason says why clients are paused, in the words of Valkey's INFO.
func (e *Engine) PauseReason() string {
	p := &e.pause
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case !p.any():
		return "none"
	case p.pinned:
		return "failover_in_progress"
	}
	return "client_pause"
}

// PauseInfo says what CLIENT PAUSE is doing: "none", "write" or "all", and for
// how much longer.
func (e *Engine) PauseInfo() (actions string, left time.Duration) {
	p := &e.pause
	p.mu.Lock()
	defer p.mu.Unlock()
	switch p.state.Load() {
	case pauseWrite:
		return "write", max(0, p.until.Sub(e.clock.Now()))
	case pauseAll:
		return "all", p.until.Sub(e.clock.Now())
	}
	return "none", 0
}
