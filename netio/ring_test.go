package netio_test

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

// onRings makes the servers of serve read and send by io_uring.
var onRings bool

func useRings(t *testing.T) {
	testkit.NeedUring(t)
	onRings = true
	t.Cleanup(func() { onRings, overTLS, promiseReplies, scatterConns = false, nil, false, false })
}

// What is true of connections is so on rings, too.
func TestOnRings(t *testing.T) {
	useRings(t)
	testConnections(t)
}

func testConnections(t *testing.T) {
	common := []named{
		{"order", TestOrderUnderPartialWrites}, {"big", TestBigWrite}, {"half close", TestHalfClose},
		{"lost", TestWriteToLostClient}, {"random", TestConnectionsAtRandom}, {"shutdown", TestShutdownFlushes},
		{"echo", testEcho},
	}
	runAll(t, common...)
	runAll(t,
		named{"slow", TestSlowReaderIsBounded}, named{"drained", TestNotifyDrainedAtOnce}, named{"close inside", TestCloseInsideFeed},
		named{"close now", TestCloseNowDropsTheQueue}, named{"close others", TestCloseOthers}, named{"wake", TestWakeIsNeverLost},
		named{"bounded shutdown", TestShutdownIsBounded}, named{"tick", TestTick})
	promiseReplies = true
	t.Run("promised", func(t *testing.T) { runAll(t, append(common, named{"close", TestCloseAfterPromise})...) })
	if testing.Short() {
		return
	}
	overTLS, _ = newEnds(t)
	scatterConns = true
	t.Run("promised and moving over TLS", func(t *testing.T) { runAll(t, common...) })
}

// dialMembers returns connections that have joined a ring.
func dialMembers(t *testing.T, s *netio.Server, n int) []net.Conn {
	conns := make([]net.Conn, n)
	for i := range conns {
		conns[i] = dial(t, s)
	}
	testkit.Eventually(t, "all have joined", func() bool { // again, if the ring is lost meanwhile
		for _, c := range conns {
			ask(t, c, "a", "a")
		}
		return s.RingMembers() == n
	})
	return conns
}

// holdLoop keeps the first loop from its sockets while f runs.
func holdLoop(t *testing.T, s *netio.Server, f func()) {
	held, release := make(chan struct{}), make(chan struct{})
	if err := s.Execute(0, func() { close(held); <-release }); err != nil {
		t.Fatal(err)
	}
	<-held
	defer close(release)
	f()
}

// More connections speak at once than a ring has buffers, or room for completions.
func TestCrowdOnRing(t *testing.T) {
	useRings(t)
	s := serve(t, &toy{}, netio.Options{})
	conns := dialMembers(t, s, 1500)
	text := func(i int) string { return string(bytes.Repeat([]byte{byte(i), byte(i >> 8), 0}, 1+i%7*700)) }
	holdLoop(t, s, func() {
		for i, c := range conns {
			ask(t, c, text(i), "")
		}
	})
	for i, c := range conns {
		ask(t, c, "", text(i))
	}
}

// Nothing is lost, doubled or overtaken when the loop is moved from thread to thread, and a coroutine that
// has begun on the loop may go on elsewhere.
func TestLoopChangesThreads(t *testing.T) {
	useRings(t)
	var feeds atomic.Int64
	var elsewhere sync.WaitGroup
	defer elsewhere.Wait()
	backend := &toy{feed: func(s *toySession, data []byte) {
		if feeds.Add(1)%20 == 0 {
			next, stop := iter.Pull(func(yield func(int) bool) { yield(0) })
			next()
			// It takes this thread, as a rule, and keeps it.
			has := make(chan struct{})
			elsewhere.Go(func() {
				stop()
				runtime.LockOSThread()
				defer runtime.UnlockOSThread()
				close(has)
				time.Sleep(time.Millisecond)
			})
			<-has
		}
		s.c.Write(data)
	}}
	s := serve(t, backend, netio.Options{Loops: 2})
	echoTexts(t, 20, func(int) (network, addr string) { return "tcp", s.Addr()[0] })
	if counts := s.RingCounts(); counts.Lost < 10 || counts.Reads < 200 {
		t.Errorf("%+v proves little", counts)
	}
}

// The kernel's request must not keep open a socket that was closed, nor receive from the next one with its number.
func TestClosingMembers(t *testing.T) {
	useRings(t)
	backend := &toy{feed: func(s *toySession, data []byte) {
		if s.c.Write(data); data[0] == 'q' {
			s.c.Close()
		}
	}}
	s := serve(t, backend, netio.Options{})
	stays := dialMembers(t, s, 1)[0]
	for round := range 200 {
		c := dial(t, s)
		for range round % 3 {
			ask(t, c, "a", "a")
		}
		ask(t, c, "q", "q")
		if _, err := c.Read(make([]byte, 1)); err != io.EOF {
			t.Fatalf("round %d: %v, want the end", round, err)
		}
		c.Close()
		ask(t, stays, "b", "b")
	}
	testkit.Eventually(t, "one member is left", func() bool {
		ask(t, stays, "b", "b")
		return s.RingMembers() == 1
	})

	_ = stays.(socket).SetLinger(0)
	stays.Close()
	testkit.Eventually(t, "a reset is noticed", func() bool { return backend.closed.Load() == 201 })
	if err := backend.reason.Load().(closeReason).err; !errors.Is(err, io.EOF) {
		t.Errorf("closed with %v, want EOF", err)
	}
}

// A reply that may not leave does not leave with the others of its round.
func TestNoReplyBeforeCommitOnRing(t *testing.T) {
	useRings(t)
	const ticket = netio.Ticket(7)
	var verdict atomic.Uint64
	backend := &toy{
		commit:    func(*toyLoop, bool) netio.Ticket { return netio.Ticket(verdict.Load()) },
		committed: func(*toyLoop, netio.Ticket) netio.Ticket { return netio.Ticket(verdict.Load()) },
	}
	s := serve(t, backend, netio.Options{})
	conns := dialMembers(t, s, 4)
	all := func(want error) {
		t.Helper()
		for _, c := range conns {
			_ = c.SetDeadline(time.Now().Add(10 * time.Second))
			if want == os.ErrDeadlineExceeded {
				_ = c.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
			}
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, want) {
				t.Fatalf("read: %v, want %v", err, want)
			}
		}
	}
	for then, want := range []error{nil, io.EOF} {
		verdict.Store(uint64(ticket))
		holdLoop(t, s, func() {
			for _, c := range conns {
				ask(t, c, "x", "")
			}
		})
		all(os.ErrDeadlineExceeded)
		verdict.Store(uint64([]netio.Ticket{netio.Now, netio.Never}[then]))
		backend.loops[0].wake()
		all(want)
	}
}

// Auto uses rings while the server is busy and has the processors for it, and keeps none after that.
func TestAutoFollowsTheLoad(t *testing.T) {
	testkit.NeedUring(t)
	clock, backend := newHandClock(), &toy{}
	s := serve(t, backend, netio.Options{Clock: clock})
	c := dial(t, s)
	f := func(asks, ticks, wanted, members int) {
		t.Helper()
		for range ticks {
			for range asks {
				ask(t, c, "x", "x")
			}
			clock.tick(t, s, backend.loops)
		}
		for range 2 * netio.JoinReads {
			ask(t, c, "x", "x")
		}
		if got := s.ProcessorsWanted(); got != wanted {
			t.Fatalf("%d processors are wanted, not %d", got, wanted)
		}
		// A ring that is lost as it begins is followed by a rest.
		if got := s.RingMembers(); got != members && s.RingCounts().Lost == 0 {
			t.Fatalf("%d members, want %d", got, members)
		}
	}
	f(netio.BusyReads/2, 3, 0, 0)
	f(netio.BusyReads, 1, 2, 0)
	s.ShareProcessors(2, 1)
	f(netio.BusyReads/2, 2, 2, 1)
	f(0, netio.BusyTicks+1, 0, 0)
}

// Auto does without rings while much is pushed to a listener.
func TestAutoMindsListeners(t *testing.T) {
	testkit.NeedUring(t)
	var conns [2]*netio.Conn // by their loops
	clock := newHandClock()
	backend := &toy{open: func(l *toyLoop, c *netio.Conn) error { conns[l.index] = c; return nil }}
	s := serve(t, backend, netio.Options{Loops: 2, Clock: clock})
	speaker := dial(t, s)
	ask(t, speaker, "x", "x")
	listener := dial(t, s)
	ask(t, listener, "x", "x")
	f := func(ticks, pushes, wanted int) {
		t.Helper()
		for range ticks {
			for range netio.BusyReads + netio.JoinReads {
				ask(t, speaker, "x", "x")
			}
			on(t, s, 1, func() {
				for range pushes {
					conns[1].Write([]byte("m"))
				}
			})
			ask(t, listener, "", strings.Repeat("m", pushes))
			clock.tick(t, s, backend.loops)
		}
		if got := s.ProcessorsWanted(); got != wanted {
			t.Fatalf("with %d pushes %d processors are wanted, not %d", pushes, got, wanted)
		}
	}
	const some, many = netio.BusyReads / 100, netio.BusyReads / 4
	f(3, 1, 3) // after which the listener counts as silent
	f(netio.PushTicks, some, 3)
	f(netio.PushTicks-1, many, 3)
	f(1, many, 0)
	f(2, some, 0)
	f(1, 1, 3)
}

// Who is silent for long, or sends much at once, is left to gnet.
func TestMembersLeave(t *testing.T) {
	useRings(t)
	clock, backend := newHandClock(), &toy{}
	s := serve(t, backend, netio.Options{Clock: clock})
	conns := dialMembers(t, s, 3)
	for range 2*netio.SilentTicks + 1 {
		ask(t, conns[0], "x", "x")
		ask(t, conns[1], "x", "x")
		clock.tick(t, s, backend.loops)
	}
	testkit.Eventually(t, "the silent one has left", func() bool {
		ask(t, conns[0], "x", "x")
		ask(t, conns[1], "x", "x")
		return s.RingMembers() == 2
	})
	much := string(make([]byte, 40<<10))
	holdLoop(t, s, func() { ask(t, conns[1], much, "") })
	ask(t, conns[1], "", much)
	testkit.Eventually(t, "the one that sends much has left", func() bool {
		ask(t, conns[0], "x", "x")
		return s.RingMembers() == 1
	})
	ask(t, conns[2], "y", "y")
}
