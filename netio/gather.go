package netio

import (
	"errors"
	"net"
	"os"
	"slices"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// Busy connections are spread evenly over the loops. While replies have to wait for what
// they promise, they are gathered on as many loops as there are processors in use: each
// sync of a log wakes every loop, and on many loops each finds little to do then. Half as
// many find twice as much, sync half as often, and leave the same replies. While replies
// wait for nothing it is better to have more loops than processors: those who read what
// one loop has answered are busy while the next one works. That is not so with rings, whose loops
// have a thread each: they are gathered too, and so sleep less often. Without a spare processor each change of the
// number costs the connections that move some milliseconds, which shows in p99.
//
// New connections are placed on all loops. A connection that speaks often on a loop which is not in use
// moves, as does one that speaks on a loop that has much more to do than the rest. With a fixed number of
// processors all loops are always in use, and only that lasting imbalance moves connections.
//
// A connection moves when it has sent something and nothing of what it had sent before is
// under way. gnet cannot hand over a connection: its socket is duplicated, and goes to the
// other loop like a new one, with the session, and with what has been read already. The
// kernel keeps what comes meanwhile.
const (
	// gatherMax is how many connections a loop gives away between two ticks.
	gatherMax = 256
	// gatherPatience is how many ticks in a row a loop must have too many of the
	// connections, after that number of loops has been in use for a while.
	gatherPatience = 5
	// gatherCalm is for how many ticks no reply must have waited for all loops to be used.
	gatherCalm = 20
	// gatherReplicaWaits is from how many waits for replicas between two ticks they count. A rare one is not worth the moves.
	gatherReplicaWaits = 32
	// A loop has too many if it has a gatherSlack-th more than its share, and gatherLeast
	// more.
	gatherSlack = 4
	gatherLeast = 2
	// gatherReads is how many reads a new connection stays on a loop that is not in use. Its first commands may make it
	// a session that can never move again, and those have to stay spread over all loops. A read of
	// gatherAtOnceBytes is longer than such a handshake, and the connection moves at once.
	gatherReads       = 8
	gatherAtOnceBytes = 512
)

// gathering is a loop's part in it. Owned by the loop, but for what is atomic.
type gathering struct {
	window       uint32 // number of the time between two ticks
	activeNow    int32  // connections that have sent something in it
	waited       bool   // replies had to wait in it
	replicaWaits int    // calls of NoteReplicaWait in it

	active           atomic.Int32 // of the window before, with those that have moved since
	coming           atomic.Int32 // connections on their way here, which have sent something elsewhere
	waitedBefore     atomic.Bool  // waited, of the window before
	give             atomic.Int32 // how many may go
	ticksWithTooMany int          // in a row; owned by Server.gather
}

// noteActivity notes that a connection has sent something, and says whether it does so often.
func (l *loop) noteActivity(c *Conn) bool {
	before := c.activeWindow
	if before != l.window {
		c.activeWindow = l.window
		l.activeNow++
	}
	return l.window-before <= 1
}

// NoteReplicaWait says that the next reply waits for what a replica sends on its own connection. If that happens often, busy
// connections are gathered as for a log: the way to a replica on another loop and back wakes two threads.
func (c *Conn) NoteReplicaWait() { c.loop.replicaWaits++ }

// turn begins the next window.
func (g *gathering) turn() {
	g.active.Store(g.activeNow + g.coming.Load())
	g.waitedBefore.Store(g.waited || g.replicaWaits >= gatherReplicaWaits)
	g.window++
	g.activeNow, g.waited, g.replicaWaits = 0, false, 0
}

// gather decides how many loops are used, and how many connections each is to give away.
// Server.gathering is locked.
func (s *Server) gather() {
	used, total := len(s.loops), int32(0)
	for _, l := range s.loops {
		total += l.active.Load()
		if l.waitedBefore.Load() {
			s.calm = 0
		}
	}
	s.useRings.Store(s.wantsRings() && (s.roomy.Load() || s.engine == Uring))
	if s.calm < gatherCalm || s.useRings.Load() {
		used = s.loopsWithWork
	}
	if changed := int(s.used.Swap(int32(used))) != used; changed {
		for _, l := range s.loops {
			l.ticksWithTooMany = gatherPatience
		}
	}
	share := (total + int32(used) - 1) / int32(used)
	for i, l := range s.loops {
		surplus := l.active.Load() - share
		switch {
		case i >= used:
			l.give.Store(gatherMax)
		case surplus < max(share/gatherSlack, gatherLeast):
			l.ticksWithTooMany = 0
			l.give.Store(0)
		default:
			if l.ticksWithTooMany++; l.ticksWithTooMany < gatherPatience {
				surplus = 0
			}
			l.give.Store(min(surplus, gatherMax))
		}
	}
}

// idlest is that of the loops in use which has the fewest active connections.
func (s *Server) idlest() *loop {
	best := s.loops[0]
	for _, l := range s.loops[1:s.used.Load()] {
		if l.active.Load() < best.active.Load() {
			best = l
		}
	}
	return best
}

// move gives a connection, which has sent data, to another loop, and says whether it did.
func (l *loop) move(c *Conn, data []byte) bool {
	s := l.server
	if c.membership.tag != 0 || c.readingPaused {
		return false
	}
	isUnused := l.index >= int(s.used.Load())
	if isUnused && c.readsOnUnusedLoop < gatherReads && len(data) < gatherAtOnceBytes {
		c.readsOnUnusedLoop++
		return false
	}
	if c.direct != nil {
		if isUnused && len(data) >= gatherAtOnceBytes && c.direct.reads > 1 { // a pipeline, and not the only one
			c.enroll()
		}
		return false
	}
	to := s.idlest()
	l.give.Add(-1)
	if to == l || s.stopping.Load() || c.inputEnded || c.outboxReplies > 0 || c.onSlowList || c.drained != nil || c.maybeUnsent && c.Unsent() > 0 {
		return false
	}
	nc, err := s.duplicate(c)
	if err != nil {
		l.give.Store(0)
		return false
	}
	if !l.detach(c, to) {
		nc.Close()
		return false
	}
	t := &transit{c: c, unread: slices.Clone(data)}
	if err := t.begin(nc); err != nil {
		nc.Close()
		to.lose(c, err)
		return true
	}
	go to.expect(t)
	return true
}

// detach lets go of a connection that is going to another loop, and of its descriptor, if the
// session can leave.
func (l *loop) detach(c *Conn, to *loop) bool {
	l.busy = true
	left := l.backend.Leave(c.session, to.backend)
	l.busy = false
	if !left {
		return false
	}
	to.count.Add(1)
	to.coming.Add(1)
	to.active.Add(1)
	l.active.Add(-1)
	l.activeNow--
	c.become(connArriving)
	_ = l.el.Close(c.gc) // calls OnClose
	l.unlink(c)
	c.loop, c.gc, c.maybeUnsent = to, nil, false
	return true
}

// Why a connection stays where it is.
var (
	errNoDescriptors = errors.New("there are few descriptors left")
	errClientGone    = errors.New("the client is gone")
)

// duplicate makes another descriptor of a connection's socket.
func (s *Server) duplicate(c *Conn) (net.Conn, error) {
	fd, err := unix.FcntlInt(uintptr(c.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("fcntl", err)
	}
	f := os.NewFile(uintptr(fd), "socket")
	defer f.Close()
	if s.fewAbove(fd) {
		return nil, errNoDescriptors
	}
	nc, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	if nc.RemoteAddr() == nil { // gnet would lose it, and keep the descriptor
		nc.Close()
		return nil, errClientGone
	}
	dropZones(nc)
	return nc, nil
}

// dropZones takes away the names of IPv6 zones, which gnet frees into its pool of byte
// slices when the connection closes, as if it had allocated them.
func dropZones(nc net.Conn) {
	for _, a := range []net.Addr{nc.RemoteAddr(), nc.LocalAddr()} {
		if tcp, ok := a.(*net.TCPAddr); ok {
			tcp.Zone = ""
		}
	}
}
