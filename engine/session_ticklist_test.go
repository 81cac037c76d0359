package engine

import (
	"strings"
	"testing"
	"time"
)

// crowd is a loop with many clients, and a time that only its ticks advance.
type crowd struct {
	t     *testing.T
	loop  *Loop
	wake  chan struct{}
	now   time.Time
	peers []*peer
}

func newCrowd(t *testing.T, e *Engine) *crowd {
	c := &crowd{t: t}
	c.loop, c.wake = loopOf(e)
	t.Cleanup(func() {
		for _, p := range c.peers {
			p.session.Closed(nil)
		}
		if left := len(c.loop.ticks.due) + len(c.loop.ticks.byQuiet); left != 0 {
			t.Errorf("%d entries of closed sessions are left", left)
		}
		c.loop.Close()
	})
	return c
}

func (c *crowd) connect() *peer {
	p := connectTo(c.t, c.loop, c.wake)
	c.peers = append(c.peers, p)
	return p
}

// tick lets time pass, and returns how many sessions the tick has visited.
func (c *crowd) tick(passed time.Duration) int {
	if c.now.IsZero() {
		c.now = time.Now()
	}
	c.now = c.now.Add(passed)
	before := c.loop.ticks.visits
	c.loop.Tick(c.now)
	return int(c.loop.ticks.visits - before)
}

func TestTickDoesNotVisitIdleConnections(t *testing.T) {
	for _, timeout := range []string{"0", "3600"} {
		for _, idle := range []int{50, 500, 5000} {
			e := newEngine(t, Options{}, onShards(2))
			set(t, e, "timeout", timeout)
			c := newCrowd(t, e)
			for i := range idle {
				switch p := c.connect(); i % 50 {
				case 0:
					p.send("WAIT", "1", "0")
				case 1:
					p.feed("*2\r\n$3\r\nGET\r\n$100\r\n" + strings.Repeat("k", 50))
				case 2:
					p.ask("+OK\r\n", "MULTI")
				default:
					p.ask("$-1\r\n", "GET", "a")
				}
			}
			active := c.connect()
			c.tick(2 * inputIdle)
			for range 20 {
				active.ask("$-1\r\n", "GET", "a")
				if visits := c.tick(100 * time.Millisecond); visits != 1 {
					t.Fatalf("timeout %s, one active and %d idle connections: a tick visits %d", timeout, idle, visits)
				}
			}
		}
	}
}

// The timeout is set when the clients are no longer visited, and counts from the last command of each.
func TestTimeoutOfConnectionsThatAreNotVisited(t *testing.T) {
	e := newEngine(t, Options{}, onShards(1))
	c := newCrowd(t, e)
	early, late, blocked, mover := c.connect(), c.connect(), c.connect(), c.connect()
	blocked.send("WAIT", "1", "0")
	c.tick(0)
	c.tick(600 * time.Second)
	late.session.info.lastActive.Store(c.loop.now) // a command would read the machine's clock
	other := newCrowd(t, e)
	other.now = c.now
	if !mover.session.Leave(other.loop) {
		t.Fatal("an idle session does not move")
	}
	other.loop.Arrive(mover.session, 9)
	defer mover.session.Closed(nil)
	set(t, e, "timeout", "1000")
	f := func(passed time.Duration, wantEarly, wantLate bool) {
		t.Helper()
		c.tick(passed)
		other.tick(passed)
		if early.closed != wantEarly || mover.closed != wantEarly || late.closed != wantLate || blocked.closed {
			t.Fatalf("closed: early %v, moved %v, late %v, blocked %v", early.closed, mover.closed, late.closed, blocked.closed)
		}
	}
	f(0, false, false)
	f(401*time.Second, true, false)
	f(598*time.Second, true, false)
	f(2*time.Second, true, true)
}

// outboxPeer has a connection that keeps replies back for a while, as netio does until a sync.
type outboxPeer struct {
	*peer
	inOutbox int
}

func (p *outboxPeer) Waiting() int { return p.inOutbox + p.unread }

func TestOutputIsWatchedUntilItHasLeft(t *testing.T) {
	c := newCrowd(t, newEngine(t, Options{}, onShards(1)))
	p := &outboxPeer{peer: c.connect()}
	p.session.out = p
	p.ask("$-1\r\n", "GET", "a")
	f := func(inOutbox, unread, wantVisits int) {
		t.Helper()
		p.inOutbox, p.unread = inOutbox, unread
		c.tick(time.Second)
		if visits, shown := c.tick(time.Second), p.session.Info().OutputBytes; visits != wantVisits || shown != int64(unread) {
			t.Errorf("%d bytes in the outbox, %d unread: %d visits, and %d bytes are shown", inOutbox, unread, visits, shown)
		}
	}
	f(5, 0, 1)
	f(0, 5, 1)
	f(0, 0, 0)
}

func TestNewClientMemoryLimitReachesIdleConnections(t *testing.T) {
	e := newEngine(t, Options{}, onShards(1))
	c := newCrowd(t, e)
	p := c.connect()
	p.session.SetName(strings.Repeat("n", 1<<20))
	c.tick(time.Second)
	c.tick(time.Second)
	set(t, e, "maxmemory-clients", "200kb")
	if c.tick(time.Second); !p.session.Killed() {
		t.Error("an idle client keeps more than maxmemory-clients")
	}
}
