package netio

import (
	"context"
	"slices"
	"time"
)

// An outbox holds the replies of a busy loop until the loop has read from every
// connection that was ready, and then sends them one after the other. The most
// expensive part of a send is to wake the client that sleeps for it: one with many
// connections is woken once and finds many replies. The loop's own code and the
// kernel's also stay longer in the processor's caches. It is what Redis does before
// it sleeps.
//
// gnet does not say when a round of events ends, but what is posted to a loop runs
// behind the events of the next round: so the first reply that is held posts the
// release of all. That is only worth its price when a round has several replies.
// Whether it has is found out by trying, now and then.
//
// Replies that promise something which is not true yet wait here as well, together with
// all that come behind them, until the backend says that it is.
type outbox struct {
	bytes []byte
	held  []outboxReply // until the end of the round
	since time.Time     // when the first was held

	promised   []promise // in their order
	delivering bool

	posted bool // the end of the round is
	round  int  // replies held in the round
	on     bool // replies are held
	poor   int  // rounds in a row with less than outboxWorth replies
	direct int  // writes since holding has ended
}

// outboxReply is a reply of c: the bytes beside it up to end, from the end of the one before.
type outboxReply struct {
	c        *Conn
	end      int
	promises bool
	together bool // it is in a batch of the ring
	sent     int  // how much of it has left with that
}

// promise is replies that may leave when the time of a ticket has come.
type promise struct {
	replies []outboxReply
	bytes   []byte
	ticket  Ticket
}

const (
	// outboxReplyMax is the longest reply that is held: longer ones are not worth
	// the copy.
	outboxReplyMax = 4 << 10
	// outboxBytesMax is how much is held at most.
	outboxBytesMax = 128 << 10
	// outboxTimeMax is how old the first reply may become while the loop reads on.
	outboxTimeMax = 2 * time.Millisecond

	// outboxWorth is how many replies a round must have for holding them to be worth
	// it; after outboxPatience rounds in a row with less it ends. outboxRetry writes
	// later it is tried for outboxTrial rounds: the first has begun already.
	outboxWorth    = 8
	outboxPatience = 16
	outboxRetry    = 512
	outboxTrial    = 2
)

// hold keeps p until the end of the round, or says that it has to be written now.
func (l *loop) hold(c *Conn, p []byte, promises bool) bool {
	o := &l.outbox
	if len(o.promised) == 0 {
		if !o.on && !l.ring.inRound && len(o.held) == 0 { // what is held may be of c
			if o.direct++; o.direct < outboxRetry {
				return false
			}
			o.on, o.poor, o.direct = true, outboxPatience-outboxTrial, 0
		}
		if c.maybeUnsent || len(p) > outboxReplyMax {
			l.release() // of c there may be some
			return len(o.promised) > 0 && l.add(c, p, promises)
		}
		if len(o.bytes)+len(p) > outboxBytesMax {
			l.release()
		}
	}
	return l.add(c, p, promises)
}

// add puts p into the outbox, and sees to it that the round ends.
func (l *loop) add(c *Conn, p []byte, promises bool) bool {
	o := &l.outbox
	if !l.ring.inRound && !l.postRelease() {
		return false
	}
	if len(o.held) == 0 {
		o.since = time.Now()
	}
	o.round++
	o.bytes = append(o.bytes, p...)
	c.outboxBytes += len(p)
	if last := len(o.held) - 1; last >= 0 && o.held[last].c == c {
		o.held[last].end = len(o.bytes)
		o.held[last].promises = o.held[last].promises || promises
	} else {
		o.held = append(o.held, outboxReply{c: c, end: len(o.bytes), promises: promises})
		c.outboxReplies++
	}
	return true
}

// postRelease sees to it that gnet's round ends with a releaseRun. False means that the loop has stopped.
func (l *loop) postRelease() bool {
	o := &l.outbox
	o.posted = o.posted || l.post((*releaseRun)(l)) == nil
	return o.posted
}

// release lets go of what is held: it is written, or promised.
func (l *loop) release() {
	o := &l.outbox
	if len(o.held) == 0 {
		return
	}
	ticket := l.commit(slices.ContainsFunc(o.held, func(r outboxReply) bool { return r.promises }))
	if o.delivering || len(o.promised) > 0 || ticket != Now && ticket != Never {
		l.waited = true
		o.promised = append(o.promised, promise{o.held, o.bytes, ticket})
		o.held, o.bytes = nil, nil
		return
	}
	held, bytes := o.held, o.bytes
	o.held, o.bytes = nil, nil // a write that fails may lead back here
	l.writeOut(held, bytes, ticket == Now)
	if o.held == nil {
		o.held, o.bytes = held[:0], bytes[:0]
	}
}

// commit asks the backend when replies may leave.
func (l *loop) commit(promises bool) Ticket {
	if l.readCommitter != nil && !promises {
		return l.readCommitter.CommitReads()
	}
	return l.backend.Commit(false)
}

// promise keeps p until the time of a ticket has come.
func (l *loop) promise(c *Conn, p []byte, promises bool, t Ticket) {
	c.outboxReplies++
	c.outboxBytes += len(p)
	l.waited = true
	l.outbox.promised = append(l.outbox.promised, promise{[]outboxReply{{c: c, end: len(p), promises: promises}}, slices.Clone(p), t})
}

// deliver writes what was promised, as far as the times have come.
func (l *loop) deliver() {
	o := &l.outbox
	if o.delivering { // a write has failed: the replies behind it come first
		return
	}
	o.delivering = true
	defer func() { o.delivering = false }()
	for len(o.promised) > 0 {
		p := o.promised[0]
		if p.ticket != Now && p.ticket != Never {
			if p.ticket = l.backend.Committed(p.ticket); p.ticket != Now && p.ticket != Never {
				return
			}
		}
		o.promised[0] = promise{}
		o.promised = o.promised[1:]
		l.writeOut(p.replies, p.bytes, p.ticket == Now)
	}
	o.promised = nil
}

// writeOut writes replies; if promises are not kept, it ends the connections of those
// that make any.
func (l *loop) writeOut(replies []outboxReply, bytes []byte, kept bool) {
	if r := &l.ring; kept && len(replies) > 1 && r.queues != nil && r.broken == nil {
		r.sendTogether(replies, bytes)
	}
	from := 0
	for i, r := range replies {
		c := r.c
		c.outboxBytes -= r.end - from
		switch {
		case from+r.sent == r.end:
		case kept || !r.promises:
			c.write(bytes[from+r.sent : r.end])
		case c.state < connEnding:
			c.fail(errNotCommitted)
		}
		if c.outboxReplies--; c.outboxReplies == 0 && c.state == connAnswering {
			c.linger()
		}
		from = r.end
		replies[i].c = nil
	}
}

// releaseRun ends a round.
type releaseRun loop

func (r *releaseRun) Run(context.Context) error {
	l := (*loop)(r)
	o := &l.outbox
	l.runCollected()
	if o.round >= outboxWorth {
		o.poor = 0
	} else if o.poor++; o.poor >= outboxPatience {
		o.on = false
	}
	o.posted = false
	l.endRound()
	l.waitAfterTask()
	return nil
}

// endRound lets go of the replies of a round.
func (l *loop) endRound() {
	l.outbox.round = 0
	l.busy = true
	l.release()
	l.busy = false
	l.settle()
}
