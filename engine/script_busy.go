package engine

import (
	"sync"
	"sync/atomic"

	"hyperkv/engine/internal/users"
	"hyperkv/internal/longcopy"
	"hyperkv/resp"
)

// scriptKind says by which command a script can be ended.
type scriptKind uint8

const (
	scriptEval     scriptKind = iota // SCRIPT KILL
	scriptFunction                   // FUNCTION KILL
)

// scripts are the long tasks that have left their event loops. Safe for concurrent use.
type scripts struct {
	mu      sync.Mutex
	away    map[*longTask]struct{}
	blocked int // of them, those that others have been told of
	// ending is the argument of EndScripts, once that has been called.
	ending atomic.Pointer[func() bool]
}

func (l *scripts) add(t *longTask) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.away == nil {
		l.away = make(map[*longTask]struct{})
	}
	l.away[t] = struct{}{}
}

// remove forgets a task that is over. When it was the last that took too long, the server is open
// again.
func (l *scripts) remove(t *longTask) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.away, t)
	if t.busy {
		t.busy = false
		if l.blocked--; l.blocked == 0 {
			t.session.engine.closed.set(closedBusy|closedBusyFunction, false)
		}
	}
}

// busy closes the server to what need not run while a script does, and answers those who wait for
// its shards: they are to know that it takes long.
func (l *scripts) busy(t *longTask) {
	e := t.session.engine
	l.mu.Lock()
	t.busy = true
	l.blocked++
	e.closed.set(closedBusy, true)
	e.closed.set(closedBusyFunction, t.runs(scriptFunction))
	l.mu.Unlock()
	e.Log.Warn("a script takes long: other clients are told BUSY", "client", t.session.info.id, "after_ms", e.limits.busyAfter.Load())
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, loop := range e.loops {
		loop.post(loop.refuseWaiting)
	}
}

// Busy says that a script takes so long that other clients are told so.
func (e *Engine) Busy() bool { return e.closed.load()&closedBusy != 0 }

// setKind says what the task runs next.
func (t *longTask) setKind(kind scriptKind) {
	if !t.runs(kind) { // a store would cost every script
		t.kind.Store(uint32(kind))
	}
}

func (t *longTask) runs(kind scriptKind) bool { return t.kind.Load() == uint32(kind) }

// KillBusyScript ends a script of one kind that makes the server BUSY, and takes back what it has changed. answer is
// called once, by any goroutine, and must not wait; an error says why none was ended. The script itself
// answers, between two commands: the one under way may yet change more than can be taken back.
func (e *Engine) KillBusyScript(function bool, answer func(error)) {
	e.killScript(function, killScope{onlyBusy: true}, answer)
}

// KillBusyScriptOf is KillBusyScript for the scripts of one user.
func (e *Engine) KillBusyScriptOf(user string, function bool, answer func(error)) {
	if account := e.Accounts.Find(user); account != nil {
		e.killScript(function, killScope{onlyBusy: true, onlyOf: account}, answer)
	} else {
		answer(resp.ErrNotBusy)
	}
}

// A killScope says which scripts may be ended. The zero value allows any.
type killScope struct {
	onlyBusy bool
	onlyOf   *users.Account
}

func (e *Engine) killScript(function bool, scope killScope, answer func(error)) {
	kind := scriptEval
	if function {
		kind = scriptFunction
	}
	if err := e.scripts.askToEnd(kind, scope, answer); err != nil {
		answer(err)
	}
}

// askToEnd leaves answer with the script that is meant, or says why there is none.
func (l *scripts) askToEnd(kind scriptKind, scope killScope, answer func(error)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := error(resp.ErrNotBusy)
	for t := range l.away {
		switch {
		case (scope.onlyBusy || l.blocked > 0) && !t.busy: // it is not the one that is meant
		case scope.onlyOf != nil && scope.onlyOf != t.session.Account():
			if t.busy {
				err = errOthersScript
			}
		case !t.runs(kind) && err == resp.ErrNotBusy:
			err = busyError(t.runs(scriptFunction))
		case !t.runs(kind):
		case t.stays.Load():
			err = errUnkillable
		default:
			t.killers = append(t.killers, answer)
			t.killAsked.Store(true)
			return nil
		}
	}
	return err
}

// answerKillers answers those who have asked a task to end its script.
func (l *scripts) answerKillers(t *longTask, err error) {
	l.mu.Lock()
	killers := t.killers
	t.killers = nil
	t.killAsked.Store(false)
	l.mu.Unlock()
	for _, answer := range killers {
		answer(err)
	}
}

const (
	// errKilled is also what becomes of functions, in the words of Redis.
	errKilled       resp.Error = "ERR Script killed by user with SCRIPT KILL..."
	errOthersScript resp.Error = "NOPERM The script belongs to another user"
	errUnkillable   resp.Error = "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."
)

func busyError(function bool) resp.Error {
	if function {
		return resp.ErrBusyFunction
	}
	return resp.ErrBusyScript
}

// What becomes of work that has left its loop.
const (
	claimOpen    uint32 = iota
	claimTaken          // it runs, or has run
	claimRefused        // it was answered without having run
)

// refused says that the work was answered and is not to run any more. Otherwise it is taken: it runs
// now. By whoever runs it, before that has any effect.
func (p *pending) refused() bool {
	return !p.claim.CompareAndSwap(claimOpen, claimTaken) && p.claim.Load() == claimRefused
}

// refuseWaiting answers those clients of the loop that wait for a busy shard.
func (l *Loop) refuseWaiting() {
	closed := l.engine.closed.load()
	if closed&closedBusy == 0 {
		return
	}
	for s := range l.sessions {
		s.refuseWaiting(busyError(closed&closedBusyFunction != 0))
	}
}

// refuseWaiting answers the commands that have not begun to run elsewhere.
func (s *Session) refuseWaiting(err resp.Error) {
	if s.suspended == waitDisk { // none has
		s.resume()
		return
	}
	replies := make(map[*pending][]byte)
	for i := s.pipeline.first; i < len(s.pipeline.slots); i++ {
		sl := &s.pipeline.slots[i]
		p := sl.pending
		if p == nil || p.done || p.refuse == nil {
			continue
		}
		reply, refused := replies[p]
		if !refused {
			if !p.claim.CompareAndSwap(claimOpen, claimRefused) {
				continue
			}
			var w resp.Writer
			w.Error(p.refuse(err))
			reply = w.Buf[:len(w.Buf):len(w.Buf)]
			replies[p] = reply
		}
		if 0 <= sl.part && sl.part < p.answered {
			reply = longcopy.Append(nil, p.reply[p.replies[sl.part].start:p.replies[sl.part].end])
		}
		p.slots--
		ready := replySlot{ready: reply}
		if sl.drop {
			ready.ready = nil
		}
		*sl = ready
		s.pipeline.bytes += len(ready.ready)
	}
	if len(replies) > 0 {
		s.advance()
	}
}

// refuseAsIs is the refuse of what has nothing to clean up.
func refuseAsIs(err resp.Error) resp.Error { return err }

// refuseExec is that of a transaction, which is over then.
func (s *Session) refuseExec(err resp.Error) resp.Error {
	s.discard()
	return resp.ExecAborted(err)
}
