package engine

import (
	"context"
	"time"
)

// ShutdownOptions are the options of SHUTDOWN, or those that shutdown-on-sigterm and shutdown-on-sigint give to a signal.
type ShutdownOptions struct {
	// Save and NoSave decide whether a single server takes a snapshot once its clients are gone. SHUTDOWN sets neither: it takes its
	// snapshot beforehand, so that it can still answer with an error.
	Save, NoSave bool
	// Now skips the waits for replicas, for other sites and for the transfer of leadership.
	Now bool
	// Failover has a node of a cluster transfer its leaderships in spite of Now.
	Failover bool
	// Safe refuses to stop a node that a group needs for its majority, unless Force is set.
	Safe, Force bool
}

// PrepareShutdown notes how the server is going to stop. After an error nothing is noted, and the server has to keep running.
func (e *Engine) PrepareShutdown(o ShutdownOptions) error {
	if o.Safe && !o.Force {
		if err := e.checkSafeToStop(); err != nil {
			return err
		}
	}
	e.StopsNow.Store(o.Now && (!o.Failover || !e.hasLeaderships()))
	e.saveRequested.Store(o.Save)
	if o.NoSave {
		e.SaveDecided.Store(true)
	}
	return nil
}

// SaveAtEnd asks for a snapshot once nothing changes any more, as ShutdownOptions.Save does.
func (e *Engine) SaveAtEnd() { e.saveRequested.Store(true) }

// SaveRequested reports whether the server was asked for a snapshot at the end, whatever the settings say.
func (e *Engine) SaveRequested() bool { return e.saveRequested.Load() }

// EndScripts is for a server that stops. From now on, each script that takes long is ended and rolled back, as by SCRIPT KILL.
// EndScripts does not wait for that.
//
// Ending some scripts would leave a part of a unit: a script that has outgrown script_undo_limit, and one inside EXEC. Such a
// script makes the server BUSY, and calls irreversible, which reports whether the script is ended all the same. irreversible
// may block: the script then keeps its shards, and nothing of its unit is logged.
func (e *Engine) EndScripts(irreversible func() (end bool)) { e.scripts.ending.Store(&irreversible) }

func (t *longTask) endsForShutdown(irreversible func() bool) bool {
	e := t.session.engine
	if !t.stays.Load() && !t.inExec {
		e.Log.Warn("a script is ended and rolled back, because the server stops", "client", t.session.info.id)
		return true
	}
	if !t.busy {
		e.scripts.busy(t)
	}
	return irreversible()
}

// ShardsAnswer returns a channel that is closed when each shard has done the work that it has now, or the engine is closed.
// Safe for concurrent use, also with Close.
func (e *Engine) ShardsAnswer() <-chan struct{} {
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		for _, s := range e.Shards.Shards {
			e.doOnShardUntil(e.released, s, func() {})
		}
	}()
	return answered
}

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
