package netio

import (
	"crypto/tls"
	"io/fs"
	"log/slog"
	"math"
	"time"

	"hyperkv/internal/clock"
)

// Backend is what is served: it has one Loop for every event loop.
type Backend interface {
	// NewLoop is called once for each event loop, in order, before any connection
	// is accepted. wake may be called from any goroutine and results in one
	// Woken on the loop: whatever was published before wake was called is visible
	// to it. While a wake-up is pending, another costs one atomic load.
	NewLoop(index int, wake func()) Loop
}

// Loop is the backend's side of one event loop. All methods are called on that
// loop's goroutine.
type Loop interface {
	// Open takes in a connection. An error refuses it: its text is written to the
	// client as it stands, so it is a complete reply, and the connection is closed.
	Open(c *Conn) (Session, error)

	// Expect says what sessions are about to be fed, so that the memory which they need can be fetched
	// together. It is a hint, and borrowed.
	Expect(inputs []Input)
	// InputRoom returns a place for the next input of a session, or nil. Bytes that are fed from there are not copied.
	InputRoom(s Session) []byte
	// Collect is Session.Feed for input that may wait for RunRound, so that the input of several connections runs together. It is
	// used while rounds have many replies: see outbox. data is borrowed until Collect returns. The Loop itself keeps the
	// order between this input and other calls to the same session.
	Collect(s Session, data []byte)
	// RunRound runs some of the collected input, and reports whether any is left. It is called at the end of the
	// round until none is.
	RunRound() (more bool)

	// PrepareCommit may come before a Commit for all that was ready to be read. The backend may
	// then take a moment for what it would otherwise give a ticket for.
	PrepareCommit()
	// Commit is called before replies leave, once for all that leave together, and says
	// when they may: Now, if whatever they promise is true; Never, and those that
	// promise anything are dropped with their connections; or a ticket, to be asked
	// about with Committed, after whose time has come the loop is woken. With wait it
	// returns only Now or Never.
	Commit(wait bool) Ticket
	// CommitReads takes the place of Commit(false) if none of the replies promises anything. Those may leave sooner.
	CommitReads() Ticket
	// Committed says what has become of a ticket: Now, Never, or the ticket itself.
	Committed(t Ticket) Ticket

	// Woken says that wake was called at least once since the last Woken.
	Woken()

	// Leave is asked before a connection goes to another loop, between two calls of
	// its Feed: false keeps it here. After true, the session is not called before
	// Arrive is, on the other loop, where the connection may have another descriptor.
	Leave(s Session, to Loop) bool
	// Arrive takes up a session that has left another loop.
	Arrive(s Session, c *Conn)
	// SetFD says that a connection has another descriptor, on the same loop.
	SetFD(s Session, fd int)

	// Tick is called about every 100 ms.
	Tick(now time.Time)
}

// An Input is bytes for a session, at least one.
type Input struct {
	Session Session
	Data    []byte
}

// A Ticket stands for when replies may leave.
type Ticket uint64

// What is not waited for.
const (
	Now   Ticket = 0
	Never Ticket = math.MaxUint64
)

// Session is a client's state as netio sees it. All methods are called on the
// loop of its connection, which may change, and never from inside a call to a Conn.
type Session interface {
	// Feed hands over bytes in the order they arrived. data is borrowed: it is
	// valid until Feed returns. Feed is not called any more after Conn.Close.
	Feed(data []byte)

	// InputEnded says that no Feed follows, because the client has closed its sending
	// side, or both. The connection stays open for replies until the session closes it
	// or a write fails.
	InputEnded()

	// Closed says that the socket is gone, exactly once, as the last call. err is
	// io.EOF when the client left, nil when the server closed.
	Closed(err error)
}

// Options say where and how to serve. The zero value of a field means its default.
type Options struct {
	Loops  int    // event loops; at least 1
	Engine Engine // default Auto
	// Cooperative says that most replies wait for other goroutines, to which an idle loop is to leave its processor at once.
	Cooperative bool
	// FixedProcessors says that GOMAXPROCS does not follow the load. If ShareProcessors tells of more processors than loops,
	// a loop then keeps its processor while it waits, and does not yield first.
	FixedProcessors bool
	// Pin, if set, is called by each loop before it sleeps, while the loop is locked to its thread. The loop then tries
	// to stay on that thread, also on a Cooperative server. It needs more processors than loops.
	Pin func(loop int)
	// CPUTime, if set, returns what the process has used so far. Under a light load the loops then wait in a cheaper way.
	CPUTime func() time.Duration

	Hosts []string // addresses for TCP; "*" is every IPv4 address, "::*" every IPv6 address, "-" before one tolerates its absence
	Port  int      // TCP port; 0 turns TCP off, below 0 lets the system choose

	TLSPorts []int // TCP ports at which clients speak TLS; below 0 lets the system choose
	// TLS is how it is spoken with a client that comes now; needed if there are TLSPorts.
	TLS func() *tls.Config
	// Admit is asked before hands are shaken with a client, by any goroutine: shaking is with
	// how many others at present. It refuses those for whom there is no room; nil never does.
	Admit func(shaking int) bool

	UnixSocket     string      // path; empty turns it off
	UnixSocketPerm fs.FileMode // permission bits of the socket file; 0 leaves what the umask gives

	Backlog          int // pending connections the kernel holds; default 511, as Redis
	KeepAliveSeconds int // TCP keepalive of accepted connections; 0 is off
	ReadBufferBytes  int // the most one read takes; default 64 KiB, rounded up to a power of two

	Log   *slog.Logger // default slog.Default()
	Clock Clock        // default the machine's
}

// A Clock is where the server has the time from. Safe for concurrent use.
type Clock interface {
	// Now is what time.Now is.
	Now() time.Time
	// Ticks delivers the time about every 100 ms until stop is called. A loop ticks then.
	Ticks() (ticks <-chan time.Time, stop func())
}

type machineClock struct{}

func (machineClock) Now() time.Time { return time.Now() }

func (machineClock) Ticks() (<-chan time.Time, func()) {
	t := clock.NewTicker(tickInterval)
	return t.C, t.Stop
}

const (
	defaultBacklog         = 511
	defaultReadBufferBytes = 64 << 10

	tickInterval = 100 * time.Millisecond
)

func (o Options) withDefaults() Options {
	o.Loops = max(o.Loops, 1)
	if o.Engine == "" {
		o.Engine = Auto
	}
	if len(o.Hosts) == 0 {
		o.Hosts = []string{"127.0.0.1"}
	}
	if o.Backlog <= 0 {
		o.Backlog = defaultBacklog
	}
	if o.ReadBufferBytes <= 0 {
		o.ReadBufferBytes = defaultReadBufferBytes
	}
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.Clock == nil {
		o.Clock = machineClock{}
	}
	return o
}
