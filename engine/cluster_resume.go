package engine

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/resp"
)

// A blocked command outlives the tenure in which it began to wait:
//
//  1. The tenure ends, and withdraw cancels the waiter. The command has done nothing, and goes back to the front of the
//     session's input, with "$" replaced by an ID.
//  2. The session leaves the tenure with a ticket, because that ID may come from a write that is not committed yet.
//  3. dispatchResumed admits the command again. If this node still serves the slot, the command waits in its old place in
//     the queue. Otherwise the command is forwarded, also for a client that follows MOVED: that client would send "$" and
//     its whole timeout again.
//  4. A leader hands a forwarded command back to the forwarding node, which sends the command to the next leader.
//
// The forwarding node sends CLUSTER PROXY WAIT before a blocking command, with the time that is left if the command has
// waited before. Nodes exchange durations, because their clocks may differ. The forwarding node ends a wait by closing the
// sending side of the connection. The leader then answers as after a timeout, unless it has just served the command.

// A resumption is what a blocked command keeps from one wait to the next. Owned by the session's loop.
type resumption struct {
	// marker stands for the command in sessionInfo.blocking while the command has no waiter on this node.
	marker   blocking
	deadline time.Time // zero for none
	// order is the shard.Waiter.Order of the last wait on this node, and timedOut writes the reply of a timeout. Both are
	// zero if the command has not waited on this node.
	order    uint64
	timedOut func(*resp.Writer) error
	timer    clock.Timer // of the last wait; runs until the command is admitted again
	// rewritten reports whether the arguments differ from those that the client has sent.
	rewritten bool

	// interrupted reports whether the wait is to end: with the error, or as by a timeout if that is nil.
	interrupted bool
	err         error
}

func newResumption(s *Session) *resumption {
	r := new(resumption)
	r.marker.pending.session, r.marker.resumption = s, r
	return r
}

// show lets CLIENT LIST and CLIENT UNBLOCK see the command, or no longer.
func (r *resumption) show(on bool) {
	s := r.marker.pending.session
	if on {
		s.info.blocking.Store(&r.marker)
	} else {
		s.info.blocking.CompareAndSwap(&r.marker, nil)
	}
	s.setFlag(flagBlocked, on)
}

// recallSessions makes the sessions of a loop leave a tenure soon. Blocked commands are withdrawn in the order of their
// arrival, which is then the order in which they are admitted again.
func (l *Loop) recallSessions(t *Tenure) {
	var waiting []*blocking
	for s := range l.sessions {
		switch cs := s.cluster; {
		case !cs.entered.has(t.Group) || cs.tenures[t.Group] != t:
		case s.blocked != nil && s.blocked.waiter.Load() != nil:
			waiting = append(waiting, s.blocked)
		case s.suspended == notSuspended && !s.pipeline.empty():
			s.suspend(waitPipeline)
		}
	}
	slices.SortFunc(waiting, func(a, b *blocking) int { return cmp.Compare(a.waiter.Load().Order, b.waiter.Load().Order) })
	for _, b := range waiting {
		b.withdraw()
	}
}

// withdraw is step 1. It leaves a waiter alone that is being served: Tenure.End asks again if the waiter goes on waiting.
func (b *blocking) withdraw() {
	s, waiter := b.pending.session, b.waiter.Load()
	if s.blocked != b || s.closed {
		return
	}
	if cancelled, _ := waiter.Cancel(); !cancelled {
		return
	}
	if b.resumption == nil {
		b.resumption = newResumption(s)
	}
	r := b.resumption
	r.deadline, r.order, r.timedOut, r.rewritten = b.deadline, waiter.Order, waiter.TimedOut, r.rewritten || b.rewritten
	r.timer, b.timer = b.timer, nil
	b.pending.finished = func() {
		b.end()
		r.show(true)
	}
	if b.unanswered && s.reply == replyOn {
		s.reply = replySkipNext
	}
	s.tracking.repeatCommand()
	s.cluster.resumed = r
	s.input.requeue(request{args: waiter.Args, size: argsRoom(waiter.Args)})
	b.pending.completed()
}

// dispatchResumed is step 3. The command has passed the gate before, and has been shown to monitors.
func (cs *clusterSession) dispatchResumed(c *Command, args [][]byte) outcome {
	s, r := cs.session, cs.resumed
	if r.interrupted {
		w := s.here()
		r.writeEnd(s, c, &w)
		s.info.commands.Add(1)
		s.keepHere(&w, s.takeDrop())
		cs.forgetResumed()
		return commandDone
	}
	if result := cs.checkLogin(c, args); result != commandProceeds {
		return result
	}
	if joinStall(s, c, args) {
		return waitFor(waitStall)
	}
	s.info.command.Store(c)
	result := cs.admitCommand(c, args)
	if result >= commandWaits {
		return result
	}
	if result == commandProceeds && !s.fence() {
		return waitFor(waitPipeline)
	}
	cs.forgetResumed()
	if result == commandProceeds {
		s.replies.promises = s.replies.promises || c.Is(Write)
		startBlocking(s, c, args, r)
		s.tracking.dispatched(c)
	}
	return commandDone
}

// writeEnd writes the reply of an interrupted command that has waited on this node, and counts the command.
func (r *resumption) writeEnd(s *Session, c *Command, w *resp.Writer) {
	s.loop.counter.Ran(c.id, 0)
	if r.err == nil {
		_ = r.timedOut(w)
		return
	}
	w.Error(r.err)
	s.loop.counter.Failed(c.id)
	s.loop.errors.count(r.err)
}

// interrupt is blocking.unblock for a command that may have gone on to another wait.
func (r *resumption) interrupt(err error) {
	s := r.marker.pending.session
	switch cs := s.cluster; {
	case s.closed || r.interrupted:
	case s.blocked != nil && s.blocked.resumption == r:
		s.blocked.unblock(err)
	case cs.forward != nil && cs.forward.resumption == r:
		r.interrupted, r.err = true, err
		cs.forward.job.Errands[0].Wait.Withdrawn.Store(true)
	case cs.resumed == r && r.timedOut != nil:
		r.interrupted, r.err = true, err
		if s.suspended == waitStall {
			leaveStall(s)
		}
		if s.suspended == waitStall || s.suspended == waitCluster {
			s.resume()
		}
	}
}

// findLeaderOfResumed is findLeader for a command that has waited before.
func (cs *clusterSession) findLeaderOfResumed(c *Command, args [][]byte, at int, seen uint64) outcome {
	s, r := cs.session, cs.resumed
	switch leader, self, err := cs.engine.cluster.Leader(cs.groupOf(at)); {
	case self && !cs.sendsBack() && !cs.stalled(): // between two tenures
		return cs.retryLater(seen)
	case cs.proxy.on && r.order != 0:
		return cs.handBack(c, args)
	case cs.proxy.on:
		return cs.sendBack(c)
	case err != nil:
		return cs.reject(c, err)
	case leader == nil:
		return cs.retryLater(seen)
	case self:
		return cs.reject(c, errNotServing)
	case !s.tracking.on() || c.Is(Write):
		return cs.forwardCommand(c, args, at)
	case r.rewritten: // after MOVED the client would miss entries without knowing it
		return cs.reject(c, resp.ErrUnblockedRole)
	default:
		return cs.reject(c, cs.moved(at, leader))
	}
}

// handBack is step 4. The reply is an array of the ELSEWHERE error, the milliseconds that are left, and the command.
func (cs *clusterSession) handBack(c *Command, args [][]byte) outcome {
	s := cs.session
	if !cs.proxy.resumes {
		return cs.reject(c, resp.ErrUnblockedRole)
	}
	cs.barred = allGroups
	w := s.here()
	w.Array(3)
	w.Error(Elsewhere(cs.engine.cluster.Token()))
	w.Int(millisUntil(cs.resumed.deadline))
	w.Bulk(resp.AppendCommand(nil, args...))
	s.keepHere(&w, s.takeDrop())
	return commandDone
}

// millisUntil is 0 for no deadline, and otherwise at least 1.
func millisUntil(deadline time.Time) int64 {
	if deadline.IsZero() {
		return 0
	}
	return max(time.Until(deadline).Milliseconds(), 0) + 1
}

// deadlineIn is the reverse of millisUntil.
func deadlineIn(millis int64) time.Time {
	if millis <= 0 {
		return time.Time{}
	}
	return time.Now().Add(duration(millis))
}

// ExpectWait is CLUSTER PROXY WAIT: the next command may block, and its node can take it back. If the command has waited
// before, millisLeft is what ForwardedWait.MillisLeft has returned. Otherwise millisLeft is negative.
func (c *Context) ExpectWait(millisLeft int64) {
	cs := c.Session.cluster
	cs.forgetResumed()
	if cs.proxy.resumes = true; millisLeft >= 0 {
		cs.resumed = newResumption(c.Session)
		cs.resumed.deadline = deadlineIn(millisLeft)
	}
}

// A ForwardedWait describes an Errand that may block at its leader. Owned by whoever runs the Job, but for Withdrawn.
type ForwardedWait struct {
	// Withdrawn asks for the reply at once, as after a timeout.
	Withdrawn atomic.Bool

	resumed  bool
	deadline time.Time
}

// MillisLeft is for how long the command may still wait: 0 for ever, and -1 if the command has not begun to wait.
func (w *ForwardedWait) MillisLeft() int64 {
	if !w.resumed {
		return -1
	}
	return millisUntil(w.deadline)
}

// Resume notes that a leader has handed the command back, with so many milliseconds left.
func (w *ForwardedWait) Resume(millisLeft int64) {
	w.resumed, w.deadline = true, deadlineIn(millisLeft)
}

// expectWait prepares a batch whose only command may block.
func (f *forwardBatch) expectWait() *ForwardedWait {
	w := new(ForwardedWait)
	if f.resumption = f.session.cluster.resumed; f.resumption != nil {
		w.resumed, w.deadline = true, f.resumption.deadline
	} else {
		f.resumption = newResumption(f.session)
		f.resumption.show(true)
	}
	return w
}

// errStopping interrupts the forwarded waits of a node that stops. No client sees this error.
const errStopping resp.Error = "UNBLOCKED the node stops"

// endWait is called with the reply of such a command. It reports whether the client gets a reply.
func (f *forwardBatch) endWait() (answered bool) {
	r, errand := f.resumption, &f.job.Errands[0]
	r.show(false)
	if f.err != nil || r.err == nil {
		return true
	}
	if reply, _, _ := resp.ReadValue(errand.Reply); reply.Null { // the leader has not served the command
		var w resp.Writer
		w.Error(r.err)
		errand.Reply = w.Buf
		return r.err != errStopping
	}
	return true
}
