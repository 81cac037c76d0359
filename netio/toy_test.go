package netio_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

// toy is a Backend made of functions. A nil function does nothing.
type toy struct {
	open  func(l *toyLoop, c *netio.Conn) error
	feed  func(s *toySession, data []byte)
	ended func(s *toySession) // its input; nil closes the connection
	woken func(l *toyLoop)
	// commit is called from inside the others.
	commit    func(l *toyLoop, wait bool) netio.Ticket
	committed func(l *toyLoop, t netio.Ticket) netio.Ticket
	tick      func(l *toyLoop)
	stay      func(s *toySession) bool // it does not leave
	left      func(l *toyLoop, s *toySession)
	arrived   func(l *toyLoop, s *toySession)
	created   func(l *toyLoop) // inside NewLoop
	room      []byte           // for the input of all sessions

	readsAtOnce bool // reads need no commit

	loops  []*toyLoop
	opened atomic.Int64
	closed atomic.Int64
	twice  atomic.Int64 // sessions that were told twice, or after the end
	reason atomic.Value // the last closeReason
	moved  atomic.Int64
}

type toyLoop struct {
	*toy
	index    int
	wake     func()
	sessions int
	inside   bool // the backend is being called: calls must not nest

	ticks   atomic.Int64
	talking atomic.Int64 // sessions that have said something
}

type toySession struct {
	*toyLoop
	c      *netio.Conn
	talked bool
	over   bool
	data   any
}

type closeReason struct{ err error }

func (t *toy) NewLoop(index int, wake func()) netio.Loop {
	l := &toyLoop{toy: t, index: index, wake: wake}
	t.loops = append(t.loops, l)
	if t.created != nil {
		t.created(l)
	}
	return l
}

// enter and leave assert that netio never calls into a running backend.
func (l *toyLoop) enter() {
	if l.inside {
		panic("the backend was called from inside itself")
	}
	l.inside = true
}
func (l *toyLoop) leave() { l.inside = false }

func (l *toyLoop) Open(c *netio.Conn) (netio.Session, error) {
	l.enter()
	defer l.leave()
	if l.open != nil {
		if err := l.open(l, c); err != nil {
			return nil, err
		}
	}
	l.opened.Add(1)
	l.sessions++
	return &toySession{toyLoop: l, c: c}, nil
}

func (l *toyLoop) Expect(inputs []netio.Input) {
	l.enter()
	defer l.leave()
	for _, in := range inputs {
		if s := in.Session.(*toySession); s.toyLoop != l || s.over || len(in.Data) == 0 {
			panic("nothing is expected, or of a session that is not the loop's")
		}
	}
}

func (l *toyLoop) InputRoom(netio.Session) []byte { return l.room }

func (l *toyLoop) Collect(s netio.Session, data []byte) { s.Feed(data) }
func (l *toyLoop) RunRound() bool                       { return false }
func (l *toyLoop) SetFD(netio.Session, int)             {}

func (l *toyLoop) PrepareCommit() {}

func (l *toyLoop) Commit(wait bool) netio.Ticket {
	if l.commit == nil {
		return netio.Now
	}
	return l.commit(l, wait)
}

func (l *toyLoop) CommitReads() netio.Ticket {
	if l.readsAtOnce {
		return netio.Now
	}
	return l.Commit(false)
}

func (l *toyLoop) Committed(t netio.Ticket) netio.Ticket { return l.committed(l, t) }

func (l *toyLoop) Woken() {
	l.enter()
	defer l.leave()
	if l.woken != nil {
		l.woken(l)
	}
}

func (l *toyLoop) Leave(session netio.Session, to netio.Loop) bool {
	l.enter()
	defer l.leave()
	s := session.(*toySession)
	if s.toyLoop != l || s.over {
		panic("a session leaves a loop that is not its own, or after its end")
	}
	if l.stay != nil && l.stay(s) {
		return false
	}
	if l.left != nil {
		l.left(l, s)
	}
	l.sessions--
	if s.talked {
		l.talking.Add(-1)
	}
	s.toyLoop = nil
	return true
}

func (l *toyLoop) Arrive(session netio.Session, c *netio.Conn) {
	l.enter()
	defer l.leave()
	s := session.(*toySession)
	if s.toyLoop != nil || s.c != c {
		panic("a session arrives that has not left")
	}
	l.sessions++
	l.moved.Add(1)
	if s.talked {
		l.talking.Add(1)
	}
	s.toyLoop = l
	if l.arrived != nil {
		l.arrived(l, s)
	}
}

func (l *toyLoop) Tick(time.Time) {
	l.enter()
	defer l.leave()
	l.ticks.Add(1)
	if l.tick != nil {
		l.tick(l)
	}
}

func (s *toySession) Feed(data []byte) {
	s.enter()
	defer s.leave()
	if s.over {
		s.twice.Add(1)
	}
	if !s.talked {
		s.talked = true
		s.talking.Add(1)
	}
	if s.feed == nil {
		s.c.Write(data) // echo
		return
	}
	s.feed(s, data)
}

func (s *toySession) InputEnded() {
	s.enter()
	defer s.leave()
	if s.over {
		s.twice.Add(1)
	}
	if s.ended == nil {
		s.c.Close()
		return
	}
	s.ended(s)
}

func (s *toySession) Closed(err error) {
	s.enter()
	defer s.leave()
	if s.over {
		s.twice.Add(1)
	}
	s.over = true
	s.sessions--
	s.reason.Store(closeReason{err})
	s.closed.Add(1)
}

// named is a test that others run again, in other circumstances.
type named struct {
	name string
	test func(t *testing.T)
}

func runAll(t *testing.T, tests ...named) {
	t.Helper()
	for _, c := range tests {
		t.Run(c.name, c.test)
	}
}

var quiet = slog.New(slog.DiscardHandler)

// serve starts a server for the length of the test, after which every session must
// have been closed once and every goroutine be gone.
func serve(t testing.TB, backend *toy, o netio.Options) *netio.Server {
	t.Helper()
	if o.Port == 0 && o.UnixSocket == "" {
		o.Port = -1
	}
	if o.Log == nil {
		o.Log = quiet
	}
	if overTLS != nil && o.Port < 0 {
		o.Port, o.TLSPorts, o.TLS = 0, []int{-1}, func() *tls.Config { return overTLS.server }
	}
	if onRings && o.Engine == "" {
		o.Engine = netio.Uring
	}
	if lightLoad {
		o.Engine, o.CPUTime = netio.Epoll, func() time.Duration { return 0 }
	}
	o.FixedProcessors = o.FixedProcessors || fixedProcessors
	var p *promiser
	if promiseReplies {
		p = &promiser{stop: make(chan struct{}), stopped: make(chan struct{})}
		backend.commit, backend.committed = p.commit, p.committed
	}
	s, err := netio.Serve(context.Background(), backend, o)
	if err != nil {
		t.Fatal(err)
	}
	if p != nil {
		go p.run(backend.loops)
		t.Cleanup(func() { close(p.stop); <-p.stopped })
	}
	if o.FixedProcessors {
		s.ShareProcessors(s.Loops()+1, s.Loops())
	}
	if lightLoad {
		s.DozeNow()
	}
	if holdReplies {
		s.HoldReplies()
	}
	if scatterConns {
		t.Cleanup(s.ScatterConnections())
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		for range 2 { // idempotent
			if err := s.Shutdown(ctx); err != nil {
				t.Errorf("shutdown: %v", err)
			}
		}
		if o, c := backend.opened.Load(), backend.closed.Load(); o != c {
			t.Errorf("%d sessions opened, %d closed", o, c)
		}
		if n := backend.twice.Load(); n != 0 {
			t.Errorf("%d calls to sessions that were closed", n)
		}
		if err := s.Execute(0, func() {}); err == nil {
			t.Error("Execute after Shutdown gave no error")
		}
		for _, l := range backend.loops {
			l.wake() // must not touch a descriptor that is somebody else's by now
		}
	})
	return s
}

// handClock is a clock that stands still until the test moves it.
type handClock struct {
	nanos atomic.Int64
	ticks chan time.Time
}

func newHandClock() *handClock { return &handClock{ticks: make(chan time.Time)} }

func (c *handClock) Now() time.Time                    { return time.Unix(0, c.nanos.Load()) }
func (c *handClock) Ticks() (<-chan time.Time, func()) { return c.ticks, func() {} }
func (c *handClock) advance(d time.Duration)           { c.nanos.Add(int64(d)) }

// tick has all loops tick, and returns when they have.
func (c *handClock) tick(t testing.TB, s *netio.Server, loops []*toyLoop) {
	t.Helper()
	before := make([]int64, len(loops))
	for i, l := range loops {
		before[i] = l.ticks.Load()
	}
	c.advance(100 * time.Millisecond)
	c.ticks <- c.Now()
	for i, l := range loops {
		testkit.Eventually(t, "a tick", func() bool { return l.ticks.Load() > before[i] })
		on(t, s, i, func() {}) // what comes after it is done as well
	}
}

// connect is net.Dial in the way that the servers of serve are spoken to at present.
func connect(network, address string) (net.Conn, error) {
	c, err := net.Dial(network, address)
	if err != nil || overTLS == nil || network == "unix" {
		return c, err
	}
	return tlsClient{tls.Client(c, overTLS.client), c.(*net.TCPConn)}, nil
}

// socket is what tests want of a client beyond a net.Conn.
type socket interface {
	CloseWrite() error
	SetLinger(seconds int) error
	SetReadBuffer(bytes int) error
}

func dial(t testing.TB, s *netio.Server) net.Conn {
	t.Helper()
	c, err := connect("tcp", s.Addr()[0])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(60 * time.Second))
	return c
}

// ask sends request and reads as many bytes as want has, which they must equal.
func ask(t testing.TB, c net.Conn, request, want string) {
	t.Helper()
	if _, err := io.WriteString(c, request); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, []byte(want)) {
		t.Fatalf("asked %q: got %q, %v; want %q", request, got, err, want)
	}
}

// on runs f on a loop and waits for it.
func on(t testing.TB, s *netio.Server, loop int, f func()) {
	t.Helper()
	var wg sync.WaitGroup
	wg.Add(1)
	if err := s.Execute(loop, func() { defer wg.Done(); f() }); err != nil {
		t.Fatal(err)
	}
	wg.Wait()
}

func TestMain(m *testing.M) {
	if child := os.Getenv("NETIO_TEST_CHILD"); child != "" {
		children[child]()
		return
	}
	// gnet registers connections through a pool of goroutines that outlives it.
	goleak.VerifyTestMain(m,
		goleak.IgnoreTopFunction("github.com/panjf2000/ants/v2.(*goWorker).run.func1"),
		goleak.IgnoreAnyFunction("github.com/panjf2000/ants/v2.(*goWorker).run"),
		goleak.IgnoreAnyFunction("github.com/panjf2000/ants/v2.(*poolCommon).purgeStaleWorkers"),
		goleak.IgnoreAnyFunction("github.com/panjf2000/ants/v2.(*poolCommon).ticktock"))
}

// refusal is an error that is a whole reply.
type refusal string

func (r refusal) Error() string { return string(r) }

const errBusy refusal = "-ERR max number of clients reached\r\n"
