package server

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/durable"
	"hyperkv/internal/clock"
	"hyperkv/internal/tlsconfig"
	"hyperkv/netio"
)

// An eventLoop is the engine's loop as the network sees it. Its methods are called on the
// goroutine of the loop, but for what is atomic.
type eventLoop struct {
	*engine.Loop
	data committer
	wake func()
	// certificateUser is the field of certificates that names users.
	certificateUser func() string
	// keepAlive is tcp_keepalive now, and listenersKeepAlive what new connections inherit, both in seconds.
	keepAlive          *atomic.Int64
	listenersKeepAlive int64
	holdsTicket        atomic.Bool  // of the data's, and is woken when its time may have come
	lastTick           atomic.Int64 // on the monotonic clock: proof that the loop is alive
}

// A committer says when the replies of a loop may leave, as durable.Data does.
type committer interface {
	PrepareCommit()
	Commit(wait bool) durable.Ticket
	CommitReads() durable.Ticket
	Committed(durable.Ticket) durable.Ticket
}

// NewLoop implements netio.Backend.
func (s *Server) NewLoop(index int, wake func()) netio.Loop {
	l := &eventLoop{Loop: s.engine.NewLoop(index, wake), data: s.keeping, wake: wake,
		certificateUser: func() string { return s.engine.Params.String("tls-auth-clients-user") }}
	l.keepAlive, l.listenersKeepAlive = s.engine.Params.Int64("tcp-keepalive"), int64(s.engine.Config().TCPKeepalive/time.Second)
	l.lastTick.Store(clock.Monotonic())
	loops := append(slices.Clone(s.eventLoops()), l)
	s.loops.Store(&loops)
	return l
}

// Open implements netio.Loop.
func (l *eventLoop) Open(c *netio.Conn) (netio.Session, error) {
	relay := c.Relay()
	if seconds := l.keepAlive.Load(); seconds != l.listenersKeepAlive && relay == nil {
		c.SetKeepAlive(int(seconds))
	}
	var users []string
	if certificate := c.Certificate(); certificate != nil {
		users = tlsconfig.UsersOf(certificate, l.certificateUser())
	}
	session, err := l.Loop.Open(c, engine.ConnInfo{
		RemoteAddr: c.RemoteAddr(), LocalAddr: c.LocalAddr(), FD: c.FD(), Unix: c.Unix(), TLS: c.TLS(),
		Relayed: relay != nil, Near: relay != nil && relay.Near,
		CertificateUsers: users,
	})
	if err != nil {
		return nil, refusal{err}
	}
	return session, nil
}

// admit lets a client shake hands if there is room for it: who has begun to counts towards
// maxclients. Any goroutine may call it.
func (s *Server) admit(shaking int) bool {
	e := s.engine
	if e.ClientCount()+int64(shaking) < e.ConnectionsMax() {
		return true
	}
	e.Totals.ConnectionsReceived.Add(1)
	e.Totals.ConnectionsRejected.Add(1)
	return false
}

// A refusal is why a connection is refused, with the text that the client is sent.
type refusal struct{ reason error }

func (r refusal) Error() string { return "-" + r.reason.Error() + "\r\n" }

// Expect implements netio.Loop.
func (l *eventLoop) Expect(inputs []netio.Input) {
	if l.Collects() { // a round prefetches by itself
		return
	}
	for _, in := range inputs {
		l.Loop.Expect(in.Session.(*engine.Session), in.Data)
	}
	l.PrefetchExpected()
}

// InputRoom implements netio.Loop.
func (l *eventLoop) InputRoom(s netio.Session) []byte { return l.Loop.InputRoom(s.(*engine.Session)) }

// SetFD implements netio.Loop.
func (l *eventLoop) SetFD(s netio.Session, fd int) { l.Loop.SetFD(s.(*engine.Session), fd) }

// Collect implements netio.Loop.
func (l *eventLoop) Collect(s netio.Session, data []byte) { s.(*engine.Session).Collect(data) }

// Leave implements netio.Loop.
func (l *eventLoop) Leave(s netio.Session, to netio.Loop) bool {
	return s.(*engine.Session).Leave(to.(*eventLoop).Loop)
}

// Arrive implements netio.Loop.
func (l *eventLoop) Arrive(s netio.Session, c *netio.Conn) {
	l.Loop.Arrive(s.(*engine.Session), c.FD())
}

// Tick implements netio.Loop.
func (l *eventLoop) Tick(now time.Time) {
	l.lastTick.Store(clock.MonotonicAt(now))
	l.Loop.Tick(now)
}

// PrepareCommit implements netio.Loop.
func (l *eventLoop) PrepareCommit() { l.data.PrepareCommit() }

// Commit implements netio.Loop.
func (l *eventLoop) Commit(wait bool) netio.Ticket { return l.hold(netio.Ticket(l.data.Commit(wait))) }

// CommitReads implements netio.Loop.
func (l *eventLoop) CommitReads() netio.Ticket { return l.hold(netio.Ticket(l.data.CommitReads())) }

// hold makes sure that the loop is woken for a ticket.
func (l *eventLoop) hold(t netio.Ticket) netio.Ticket {
	if t == netio.Now || t == netio.Never {
		return t
	}
	l.holdsTicket.Store(true)
	return l.committed(t) // its time may have come before that was known
}

// Committed implements netio.Loop.
func (l *eventLoop) Committed(t netio.Ticket) netio.Ticket {
	if t = l.committed(t); t != netio.Now && t != netio.Never {
		l.holdsTicket.Store(true)
		t = l.committed(t)
	}
	return t
}

func (l *eventLoop) committed(t netio.Ticket) netio.Ticket {
	return netio.Ticket(l.data.Committed(durable.Ticket(t)))
}

// Both kinds of tickets are the same numbers: this does not compile otherwise.
const (
	_ = uint64(netio.Now - netio.Ticket(durable.Now))
	_ = uint64(netio.Never - netio.Ticket(durable.Never))
	_ = uint64(netio.Ticket(durable.Never) - netio.Never)
)

// eventLoops are those that there are so far. The slice is not changed. Any goroutine may
// call it.
func (s *Server) eventLoops() []*eventLoop {
	if loops := s.loops.Load(); loops != nil {
		return *loops
	}
	return nil
}

// wakeLoops wakes the loops that hold tickets. Any goroutine may call it.
func (s *Server) wakeLoops() {
	for _, l := range s.eventLoops() {
		if l.holdsTicket.Load() && l.holdsTicket.Swap(false) {
			l.wake()
		}
	}
}

// awaitLoops returns when no event loop still does what it was doing, or when stop is closed:
// the loops may be gone then.
func (s *Server) awaitLoops(stop <-chan struct{}) {
	var wg sync.WaitGroup
	for _, l := range s.eventLoops() {
		wg.Add(1)
		l.Post(wg.Done)
	}
	over := make(chan struct{})
	go func() { wg.Wait(); close(over) }()
	select {
	case <-over:
	case <-stop:
	}
}
