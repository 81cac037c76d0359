package netio

import (
	"errors"
	"runtime"
	"sync/atomic"
	"time"

	"hyperkv/internal/backoff"
	"hyperkv/internal/rawconn"
	"hyperkv/internal/uring"
)

// A ring is how a busy loop reads and sends: by io_uring, with one system call for the requests of a round and one
// for their replies. It is only a faster way for connections that gnet keeps. One that speaks often joins the ring,
// and gnet's poller no longer watches it. It leaves for anything unusual: a client that reads slowly, sends much, or
// closes; a move; a long silence (membership.go).
//
//	gnet's round: other connections, tasks ──► the bell ──► wait ──► feed ──► send ─┐
//	      ▲                                                  ▲──────────────────────┤
//	      └────────────── gnet's poller has events: the bell is rung ───────────────┘
//
// The bell is a socket by which gnet is made to come back. All that a wait has brought is fed before gnet goes on,
// and the kernel receives only during a wait. So bytes keep their order, whoever reads the next ones.
//
// The kernel serves a ring for one thread only. The loop is locked to it while it waits, but not while the backend
// runs: Go ends the process when a coroutine that began on a locked thread goes on elsewhere, as long scripts do.
// When the scheduler has moved the loop meanwhile, the ring is lost: all connections leave it, and join a new one.
//
// Owned by the loop, but for what is atomic.
type ring struct {
	queues *uring.Ring // nil while there is none
	broken error       // why it is to be closed once its round is over

	// members are the connections for which the kernel has a request, or is to get one, by their tags; nil where a
	// tag is free.
	members  []*Conn
	freeTags []uint32
	joining  []*Conn // members without a request

	bell    bell
	polling bool // the kernel has a request about gnet's poller
	inRound bool // replies are held until its end

	arrivals []arrival
	inputs   []Input
	sends    []uring.Send
	batch    uint64 // number of the last batch of sends

	resting   bool          // there is to be none until restUntil
	reads     int           // since it was opened
	rest      time.Duration // how long there is none after one that was not worth its price
	restUntil time.Time

	// forgone are reads by gnet from connections that would join if they might.
	counts struct{ reads, forgone, lost atomic.Uint64 }
}

// arrival is what a wait has brought for a connection.
type arrival struct {
	c    *Conn
	data []byte
	last uring.Completion
}

// Tags of requests that are not a member's.
const (
	tagCancel = iota
	tagPoller
	tagFirstMember
)

const (
	// A ring was worth its price if it has had ringReadsLeast reads, and ringReadsPerMember more for each member.
	// After one that was not there is none for ringRestFirst, and then twice as long each time, up to ringRestMax.
	ringReadsLeast     = 1000
	ringReadsPerMember = 20
	ringRestFirst      = 100 * time.Millisecond
	ringRestMax        = 10 * time.Second
)

// usesRing says whether connections may join.
func (l *loop) usesRing() bool { return l.server.useRings.Load() && !l.ring.resting }

// runRing is called for the bell. It runs rounds until gnet has something to do.
func (l *loop) runRing() {
	r := &l.ring
	r.bell.rung = false
	if r.queues == nil && len(r.joining) > 0 && r.broken == nil {
		r.queues, r.broken = uring.Open()
	}
	// Of a task that was posted before the bell was read, the poller may have told gnet already.
	for due := l.poller.tasksDue.Load() != 0; r.queues != nil && r.broken == nil; {
		completions := l.await(due)
		if due = l.sortCompletions(completions) || due; len(r.arrivals) > 0 {
			l.runRound()
		}
		r.queues.Recycle()
		if due {
			break
		}
	}
	if r.broken != nil {
		l.loseRing()
	} else if r.queues != nil {
		r.bell.strike()
	}
}

// await hands the kernel what it is to do, and returns when something has come, or at once if gnet is due.
func (l *loop) await(due bool) (completions []uring.Completion) {
	r := &l.ring
	for i, c := range r.joining {
		if m := &c.membership; m.joined {
			m.requested = true
			r.queues.Receive(c.fd, uint64(m.tag))
		} else {
			r.dismiss(c)
		}
		r.joining[i] = nil
	}
	r.joining = r.joining[:0]
	least := 0
	if !due {
		if least = 1; !r.polling {
			r.polling = true
			r.queues.Poll(l.poller.fd, tagPoller)
		}
	}
	l.lockThread()
	completions, r.broken = r.queues.Wait(least, 0)
	runtime.UnlockOSThread()
	return completions
}

// sortCompletions makes arrivals of those that are about connections, and says whether gnet's poller has events.
func (l *loop) sortCompletions(completions []uring.Completion) (due bool) {
	r := &l.ring
	for len(completions) > 0 {
		data, n := r.queues.Received(completions, l.server.readBytes)
		switch last := completions[n-1]; last.Tag {
		case tagCancel:
		case tagPoller:
			r.polling, due = false, true
		default:
			r.arrivals = append(r.arrivals, arrival{r.members[last.Tag-tagFirstMember], data, last})
		}
		completions = completions[n:]
	}
	return due
}

// runRound feeds the arrivals, and lets their replies go.
func (l *loop) runRound() {
	r := &l.ring
	l.expectArrivals()
	r.inRound = true
	for _, a := range r.arrivals {
		c := a.c
		if len(a.data) > 0 && c.state == connOpen {
			l.noteActivity(c)
			l.read(c, a.data)
		}
		if a.last.Last() {
			l.requestEnded(c, a.last.Result)
			l.settle()
		}
		if len(a.data) >= bulkBytes || l.give.Load() > 0 {
			c.leaveRing()
		}
	}
	l.runCollected()
	r.reads += len(r.arrivals)
	r.counts.reads.Add(uint64(len(r.arrivals)))
	clear(r.arrivals)
	r.arrivals = r.arrivals[:0]
	r.inRound = false
	if len(l.outbox.held) > 0 {
		l.backend.PrepareCommit()
		l.busy = true
		l.deliver() // what has waited for the same
		l.busy = false
	}
	l.endRound()
}

// expectArrivals tells the backend of them, if there are several.
func (l *loop) expectArrivals() {
	r := &l.ring
	for _, a := range r.arrivals {
		if len(a.data) > 0 && a.c.state == connOpen && a.c.records == nil {
			r.inputs = append(r.inputs, Input{a.c.session, a.data})
		}
	}
	if len(r.inputs) > 1 {
		l.backend.Expect(r.inputs)
	}
	clear(r.inputs)
	r.inputs = r.inputs[:0]
}

// sendTogether gives the kernel with one call what it takes at once of some replies, and notes that in them. A reply
// that has to go behind other bytes, or be sealed, is left to Conn.write like the rest of one.
func (r *ring) sendTogether(replies []outboxReply, bytes []byte) {
	r.batch++
	from := 0
	for i := range replies {
		reply := &replies[i]
		if c := reply.c; c.membership.batch != r.batch {
			c.membership.batch = r.batch
			if reply.together = c.state == connOpen && c.records == nil && !c.maybeUnsent && reply.end-from <= rawconn.BytesMax; reply.together {
				r.sends = append(r.sends, uring.Send{FD: c.fd, Bytes: bytes[from:reply.end]})
			}
		}
		from = reply.end
	}
	r.broken = r.queues.Send(r.sends)
	sends := r.sends
	for i := range replies {
		if replies[i].together {
			replies[i].sent, sends = sends[0].Taken, sends[1:]
		}
	}
	clear(r.sends)
	r.sends = r.sends[:0]
}

// loseRing closes a ring that is broken, and decides when there may be another.
func (l *loop) loseRing() {
	r := &l.ring
	r.counts.lost.Add(1)
	failed := !errors.Is(r.broken, uring.ErrOtherThread)
	if failed {
		l.server.ringLog.warn(l.server.log, "io_uring has failed; epoll is used for a while", r.broken)
	}
	if failed || l.server.engine != Uring && r.reads < ringReadsLeast+ringReadsPerMember*r.memberCount() {
		r.rest = backoff.Double(r.rest, ringRestFirst, ringRestMax)
		r.resting, r.restUntil = true, l.server.clock.Now().Add(r.rest)
	} else {
		r.rest = 0
	}
	l.closeRing()
}

// closeRing lets all connections leave. No round is under way.
func (l *loop) closeRing() {
	r := &l.ring
	if r.queues != nil {
		r.queues.Close()
	}
	for _, c := range r.members {
		if c != nil {
			c.membership.requested = false
			c.leaveRing()
			c.membership.tag = 0
		}
	}
	r.queues, r.broken, r.polling, r.reads = nil, nil, false, 0
	r.members, r.freeTags, r.joining, r.arrivals, r.inputs, r.sends = nil, nil, nil, nil, nil, nil
	l.settle()
}

// reviewRing is called with each tick.
func (l *loop) reviewRing(now time.Time) {
	r := &l.ring
	r.resting = now.Before(r.restUntil)
	if !l.usesRing() || r.memberCount() == 0 {
		l.closeRing()
		return
	}
	if l.window%silentTicks != 0 {
		return
	}
	for _, c := range r.members {
		if c != nil && l.window-c.activeWindow > silentTicks {
			c.leaveRing()
		}
	}
	l.settle()
}
