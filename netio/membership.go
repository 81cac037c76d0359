package netio

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// membership is a connection's part in the ring of its loop.
//
//	gnet's ──► joined ──► joined and requested ──► leaving: gnet's again, and requested ──► gnet's
//	              ▲── no buffer was free ──┘
type membership struct {
	tag       uint32 // 0 if it is no member
	requested bool   // the kernel has a request for it
	joined    bool   // gnet's poller does not watch it; a member that has not is leaving
	reads     uint8  // short ones by gnet, in a row
	batch     uint64 // of sends, in which it has had a reply last
}

const (
	// A connection joins after joinReads reads of less than bulkBytes, so that one which is opened for a few
	// commands does not pay for it. It leaves when it has sent bulkBytes at once, which gnet reads with fewer calls,
	// and after silentTicks.
	joinReads   = 4
	bulkBytes   = 12 << 10
	silentTicks = 100
	// membersMax bounds how long it takes all members to leave. Others stay with gnet.
	membersMax = 4096
)

// noteRead is called when gnet has read from a connection, which may join then.
func (l *loop) noteRead(c *Conn, bytes int) {
	r, m := &l.ring, &c.membership
	// Of a unix socket many kernels do not tell an end that comes together with data.
	if bytes >= bulkBytes || c.unix || c.relay != nil || c.direct != nil {
		m.reads = 0
		return
	}
	if m.reads = min(m.reads+1, joinReads); m.reads < joinReads && l.server.engine != Uring {
		return
	}
	r.counts.forgone.Add(1)
	if !l.usesRing() || m.tag != 0 || c.state != connOpen || c.inputEnded || c.readingPaused || c.maybeUnsent && c.Unsent() > 0 ||
		l.give.Load() > 0 || r.memberCount() >= membersMax || l.poller.Delete(c.fd) != nil {
		return
	}
	if last := len(r.freeTags) - 1; last >= 0 {
		m.tag, r.freeTags = r.freeTags[last], r.freeTags[:last]
	} else {
		m.tag = uint32(tagFirstMember + len(r.members))
		r.members = append(r.members, nil)
	}
	r.members[m.tag-tagFirstMember] = c
	m.joined = true
	r.joining = append(r.joining, c)
	r.bell.strike()
}

func (r *ring) memberCount() int { return len(r.members) - len(r.freeTags) }

// leaveRing lets gnet watch a connection again.
func (c *Conn) leaveRing() {
	if !c.membership.joined {
		return
	}
	c.cancelRequest()
	if err := c.loop.poller.AddRead(attachmentOf(c.gc), false); err != nil {
		c.fail(err)
	}
}

// cancelRequest is leaveRing for a connection that gnet is closing.
func (c *Conn) cancelRequest() {
	m := &c.membership
	if m.joined && m.requested {
		c.loop.ring.queues.Cancel(uint64(m.tag), tagCancel)
	}
	m.joined, m.reads = false, 0
}

// dismiss frees the tag of a connection that has left, and for which the kernel has no request.
func (r *ring) dismiss(c *Conn) {
	m := &c.membership
	r.members[m.tag-tagFirstMember] = nil
	r.freeTags = append(r.freeTags, m.tag)
	m.tag = 0
}

// requestEnded goes on with a connection for which the kernel receives no more.
func (l *loop) requestEnded(c *Conn, result int32) {
	r := &l.ring
	c.membership.requested = false
	switch errno := syscall.Errno(-result); {
	case c.membership.joined && (result > 0 || errno == unix.ENOBUFS):
		r.joining = append(r.joining, c)
		return
	case result == 0 && c.state == connOpen:
		l.busy = true
		c.endInput() // before what others have sent since
		l.busy = false
		c.leaveRing()
	case result >= 0, errno == unix.ENOBUFS, errno == unix.ECANCELED, c.state >= connEnding:
		c.leaveRing()
	default:
		c.cancelRequest()
		c.fail(c.closeReason(os.NewSyscallError("read", errno)))
	}
	r.dismiss(c)
}
