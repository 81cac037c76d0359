package netio

import (
	"slices"

	"hyperkv/internal/longcopy"
)

// A reply is uncommitted while it waits for a Ticket, or behind an uncommitted reply of its own connection. Such replies
// are queued in outbox.promised, and leave in the order of that queue. Replies of other connections pass them, so a disk
// that stalls holds only the clients that depend on it.

// A replyKind says which commit a reply needs. The commit of one kind also covers the kinds before it.
type replyKind uint8

const (
	replyNoData replyKind = iota // none
	replyRead                    // Loop.CommitReads; the reply leaves also if that fails
	replyWrite                   // Loop.Commit
)

// promise is replies that may leave when the time of a ticket has come.
type promise struct {
	replies []outboxReply
	bytes   []byte
	ticket  Ticket
}

func (t Ticket) decided() bool { return t == Now || t == Never }

// Uncommitted is the size of the connection's replies that wait for a Ticket.
func (c *Conn) Uncommitted() int { return c.uncommittedBytes }

// commit asks the backend when replies of a kind may leave.
func (l *loop) commit(kind replyKind) Ticket {
	switch kind {
	case replyNoData:
		return Now
	case replyRead:
		return l.backend.CommitReads()
	}
	return l.backend.Commit(false)
}

// promise queues a copy of p until the time of a ticket has come.
func (l *loop) promise(c *Conn, p []byte, kind replyKind, t Ticket) {
	o := &l.outbox
	if last := len(o.promised) - 1; last < 0 || o.promised[last].ticket != t || len(o.promised[last].bytes)+len(p) > outboxBytesMax {
		o.promised = append(o.promised, promise{ticket: t})
	}
	last := &o.promised[len(o.promised)-1]
	last.bytes = longcopy.Append(last.bytes, p)
	last.replies = appendReply(last.replies, c, len(p), kind)
	c.uncommittedBytes += len(p)
	l.waited = true
}

// promiseUncommitted queues the replies of a round that have to wait, and returns the others. ticket is that of the
// strictest kind among them.
func (l *loop) promiseUncommitted(replies []outboxReply, bytes []byte, strictest replyKind, ticket Ticket) ([]outboxReply, []byte) {
	waits := [...]bool{replyRead: !ticket.decided(), replyWrite: !ticket.decided()}
	if waits[replyRead] && strictest == replyWrite && slices.ContainsFunc(replies, func(r outboxReply) bool { return r.kind == replyRead }) {
		waits[replyRead] = !l.commit(replyRead).decided()
	}
	return removeReplies(replies, bytes, func(r outboxReply, p []byte) bool {
		if !waits[r.kind] && r.c.uncommittedBytes == 0 {
			return false
		}
		l.promise(r.c, p, r.kind, ticket)
		return true
	})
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
		if !p.ticket.decided() {
			if p.ticket = l.backend.Committed(p.ticket); !p.ticket.decided() {
				return
			}
		}
		o.promised[0] = promise{}
		o.promised = o.promised[1:]
		l.writeOut(p.replies, p.bytes, p.ticket == Now)
		from := 0
		for _, r := range p.replies { // only now, or a failed write would let later replies overtake these
			r.c.uncommittedBytes -= r.end - from
			from = r.end
		}
	}
	o.promised = nil
}

// dropOrphans frees the uncommitted replies of connections that are gone. Clients that give up on a stalled disk and
// connect again would otherwise fill memory. It is called with each tick.
func (l *loop) dropOrphans() {
	o := &l.outbox
	if !o.hasOrphans {
		return
	}
	o.hasOrphans = false
	for i := range o.promised {
		p := &o.promised[i]
		p.replies, p.bytes = removeReplies(p.replies, p.bytes, func(r outboxReply, _ []byte) bool { return r.c.state == connGone })
	}
	o.promised = slices.DeleteFunc(o.promised, func(p promise) bool { return len(p.replies) == 0 })
	l.deliver()
}
