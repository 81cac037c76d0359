package engine

import (
	"context"
	"time"
)

// finishPoll is how often FinishCommands asks the loops.
const finishPoll = 5 * time.Millisecond

// FinishCommands lets no more commands begin on a node that is about to stop, and waits until those under way are
// answered: here, or by the leader that they were forwarded to. It does not wait for commands that are blocked here, which
// have done nothing yet. Those that are blocked at another node are withdrawn, since that node may be serving them just now.
// False says that ctx has ended first.
//
// Forwarded commands are taken until the node's own clients are done, because a node also forwards to itself.
func (e *Engine) FinishCommands(ctx context.Context) bool {
	e.pause.sparesForwarded.Store(true)
	e.Pause(time.Hour, true)
	e.eachSession(func(s *Session) { s.cluster.interruptBlockedForward(errStopping) })
	done := e.awaitNone(ctx, func(s *Session) bool { return !s.Proxied() && s.owesReply() })
	e.pause.sparesForwarded.Store(false)
	return done && e.awaitNone(ctx, (*Session).owesReply)
}

// owesReply reports whether a command of the session has begun, and will be answered without the help of other clients.
func (s *Session) owesReply() bool {
	if s.suspended == waitTransaction || s.cluster.holdsReplies() {
		return true
	}
	return !s.pipeline.empty() && s.info.flags.Load()&flagReplica == 0 && !s.blocked.waitsForOthers()
}

// awaitNone returns true when no session of an event loop is busy, and false when ctx ends first.
func (e *Engine) awaitNone(ctx context.Context, busy func(*Session) bool) bool {
	for {
		loops, answers := e.askLoops(busy)
		some := false
		for range loops {
			select {
			case found := <-answers:
				some = some || found
			case <-ctx.Done():
				return false
			}
		}
		if !some {
			return true
		}
		time.Sleep(finishPoll)
	}
}

// askLoops has each event loop answer whether one of its sessions is busy. Clients inside the process have loops that
// turn only when they are called.
func (e *Engine) askLoops(busy func(*Session) bool) (loops int, _ <-chan bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	answers := make(chan bool, len(e.loops))
	for _, l := range e.loops {
		if l.index < 0 {
			continue
		}
		loops++
		l.post(func() {
			found := false
			for s := range l.sessions {
				found = found || busy(s)
			}
			answers <- found
		})
	}
	return loops, answers
}
