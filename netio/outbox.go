package netio

import (
	"context"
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
// Replies whose commit is not over wait here as well: see uncommitted.go.
type outbox struct {
	bytes     []byte
	held      []outboxReply // until the end of the round
	since     time.Time     // when the first was held
	strictest replyKind     // of those that are held

	promised   []promise // in their order
	delivering bool
	hasOrphans bool // some may be of connections that are gone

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
	kind     replyKind
	together bool // it is in a batch of the ring
	sent     int  // how much of it has left with that
}

// appendReply lists a reply of c behind others, and counts it with its connection.
func appendReply(replies []outboxReply, c *Conn, bytes int, kind replyKind) []outboxReply {
	c.outboxBytes += bytes
	end := bytes
	if len(replies) > 0 {
		last := &replies[len(replies)-1]
		if end += last.end; last.c == c {
			last.end, last.kind = end, max(last.kind, kind)
			return replies
		}
	}
	c.outboxReplies++
	return append(replies, outboxReply{c: c, end: end, kind: kind})
}

// removeReplies undoes appendReply for the replies that remove chooses, in place, and returns the others with their bytes.
func removeReplies(replies []outboxReply, bytes []byte, remove func(r outboxReply, p []byte) bool) ([]outboxReply, []byte) {
	count, from, end := 0, 0, 0
	for _, r := range replies {
		p := bytes[from:r.end]
		if from = r.end; remove(r, p) {
			r.c.outboxReplies--
			r.c.outboxBytes -= len(p)
			continue
		}
		if end += len(p); end != r.end {
			copy(bytes[end-len(p):], p)
		}
		r.end = end
		replies[count] = r
		count++
	}
	clear(replies[count:])
	return replies[:count], bytes[:end]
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
func (l *loop) hold(c *Conn, p []byte, kind replyKind) bool {
	o := &l.outbox
	if !o.on && !l.ring.inRound && len(o.held) == 0 && len(o.promised) == 0 { // what is held may be of c
		if o.direct++; o.direct < outboxRetry {
			return false
		}
		o.on, o.poor, o.direct = true, outboxPatience-outboxTrial, 0
	}
	if c.maybeUnsent || len(p) > outboxReplyMax {
		l.release() // of c there may be some
		return false
	}
	if len(o.bytes)+len(p) > outboxBytesMax {
		l.release()
	}
	return l.add(c, p, kind)
}

// add puts p into the outbox, and sees to it that the round ends.
func (l *loop) add(c *Conn, p []byte, kind replyKind) bool {
	o := &l.outbox
	if !l.ring.inRound && !l.postRelease() {
		return false
	}
	if len(o.held) == 0 {
		o.since = time.Now()
	}
	o.round++
	o.bytes = append(o.bytes, p...)
	o.held, o.strictest = appendReply(o.held, c, len(p), kind), max(o.strictest, kind)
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
	held, bytes, strictest := o.held, o.bytes, o.strictest
	o.held, o.bytes, o.strictest = nil, nil, replyNoData // a write that fails may lead back here
	ticket := l.commit(strictest)
	if o.delivering || len(o.promised) > 0 || !ticket.decided() {
		held, bytes = l.promiseUncommitted(held, bytes, strictest, ticket)
	}
	l.writeOut(held, bytes, ticket != Never)
	if clear(held); o.held == nil {
		o.held, o.bytes = held[:0], bytes[:0]
	}
}

// writeOut writes replies; if promises are not kept, it ends the connections of those
// that make any.
func (l *loop) writeOut(replies []outboxReply, bytes []byte, kept bool) {
	if r := &l.ring; kept && len(replies) > 1 && r.queues != nil && r.broken == nil {
		r.sendTogether(replies, bytes)
	}
	from := 0
	for _, r := range replies {
		c := r.c
		c.outboxBytes -= r.end - from
		switch {
		case from+r.sent == r.end:
		case kept || r.kind != replyWrite:
			c.write(bytes[from+r.sent : r.end])
		case c.state < connEnding:
			c.fail(errNotCommitted)
		}
		if c.outboxReplies--; c.outboxReplies == 0 && c.state == connAnswering {
			c.linger()
		}
		from = r.end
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
