package netio_test

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

// scatterConns makes the servers of serve move connections all the time, anywhere.
var scatterConns bool

// What is true of connections is so when they move all the time, too.
func TestMovingConnections(t *testing.T) {
	scatterConns = true
	defer func() { scatterConns, promiseReplies = false, false }()
	for _, promise := range []bool{false, true} {
		promiseReplies = promise
		runAll(t,
			named{"order", TestOrderUnderPartialWrites}, named{"big", TestBigWrite}, named{"half close", TestHalfClose},
			named{"lost", TestWriteToLostClient}, named{"random", TestConnectionsAtRandom}, named{"shutdown", TestShutdownFlushes},
			named{"echo", testEcho})
	}
}

// testEcho has clients of both kinds send pieces of one long text, and read it back.
func testEcho(t *testing.T) {
	backend := &toy{}
	path := filepath.Join(t.TempDir(), "socket")
	s := serve(t, backend, netio.Options{Loops: 5, Port: -1, UnixSocket: path})
	echoTexts(t, 40, func(client int) (network, addr string) {
		if client%4 == 0 {
			return "unix", path
		}
		return "tcp", s.Addr()[0]
	})
	if moved := backend.moved.Load(); scatterConns && moved < 100 {
		t.Errorf("only %d connections moved, which proves little", moved)
	}
}

func echoTexts(t *testing.T, count int, address func(client int) (network, addr string)) {
	var clients sync.WaitGroup
	for i := range count {
		clients.Go(func() {
			c, err := connect(address(i))
			if err != nil {
				t.Error(err)
				return
			}
			defer c.Close()
			_ = c.SetDeadline(time.Now().Add(30 * time.Second))
			r := rand.New(rand.NewPCG(uint64(i), 9))
			sent, read := rand.NewChaCha8([32]byte{byte(i)}), rand.NewChaCha8([32]byte{byte(i)})
			for range testkit.Size(200, 100) {
				p := make([]byte, 1+r.IntN(2000))
				_, _ = sent.Read(p)
				for rest := p; len(rest) > 0; {
					n := 1 + r.IntN(len(rest))
					if _, err := c.Write(rest[:n]); err != nil {
						t.Error(err)
						return
					}
					rest = rest[n:]
				}
				got, want := make([]byte, len(p)), make([]byte, len(p))
				_, _ = read.Read(want)
				if _, err := io.ReadFull(c, got); err != nil || string(got) != string(want) {
					t.Errorf("client %d got something else back: %v", i, err)
					return
				}
			}
		})
	}
	clients.Wait()
}

// talkers are clients that keep asking until they are stopped.
type talkers struct {
	asked []atomic.Int64 // what each has asked, and got an answer to
	over  atomic.Bool
	all   sync.WaitGroup
}

func talk(t *testing.T, conns []net.Conn) *talkers {
	k := &talkers{asked: make([]atomic.Int64, len(conns))}
	for i, c := range conns {
		k.all.Go(func() {
			reply := make([]byte, 5)
			for ; !k.over.Load(); k.asked[i].Add(1) {
				if _, err := io.WriteString(c, "hello"); err != nil {
					t.Error(err)
					return
				}
				if _, err := io.ReadFull(c, reply); err != nil {
					t.Error(err)
					return
				}
				time.Sleep(100 * time.Microsecond)
			}
		})
	}
	return k
}

// round returns when every one has asked something.
func (k *talkers) round(t *testing.T) {
	t.Helper()
	for i := range k.asked {
		before := k.asked[i].Load()
		testkit.Eventually(t, "a question", func() bool { return k.asked[i].Load() >= before+2 }) // one may be under way
	}
}

func (k *talkers) stop() {
	k.over.Store(true)
	k.all.Wait()
}

// While replies wait, the connections that are busy are on as many loops as are worth a
// processor, and evenly; idle ones stay where they are. When no reply waits any more, all
// loops are used.
func TestGather(t *testing.T) {
	var waits atomic.Bool
	p := &promiser{stop: make(chan struct{}), stopped: make(chan struct{})}
	backend := &toy{}
	backend.commit = func(l *toyLoop, wait bool) netio.Ticket {
		if !waits.Load() {
			return netio.Now
		}
		return p.commit(l, wait)
	}
	backend.committed = p.committed
	clock := newHandClock()
	s := serve(t, backend, netio.Options{Loops: 4, Clock: clock})
	go p.run(backend.loops)
	defer func() { close(p.stop); <-p.stopped }()
	const idle, busy = 20, 24
	for range idle {
		ask(t, dial(t, s), "hello", "hello")
	}
	var conns []net.Conn
	for range busy {
		conns = append(conns, dial(t, s))
	}
	talking := talk(t, conns)
	defer talking.stop()
	sessions := func(loop int) (n int) {
		on(t, s, loop, func() { n = backend.loops[loop].sessions })
		return n
	}
	pass := func(ticks int) {
		for range ticks {
			talking.round(t)
			clock.tick(t, s, backend.loops)
		}
	}
	// so says that loops have about so many busy connections each, after some ticks at most.
	so := func(what string, want ...int) {
		t.Helper()
		var have []int
		for range 60 {
			pass(1)
			have = have[:0]
			even := true
			for i := range want {
				n := sessions(i) - idle/len(want)
				have = append(have, n)
				even = even && n >= want[i]-2 && n <= want[i]+2 && (want[i] > 0 || n == 0)
			}
			if even {
				return
			}
		}
		t.Fatalf("%s: the loops have %v connections, want about %v", what, have, want)
	}
	so("all loops are used", 6, 6, 6, 6)
	s.ShareProcessors(1, 1)
	pass(5)
	so("nothing waits, so that all still are", 6, 6, 6, 6)
	waits.Store(true)
	so("one loop is used", 24, 0, 0, 0)
	var fresh []net.Conn
	for range 8 {
		c := dial(t, s)
		for range 3 {
			ask(t, c, "hello", "hello")
		}
		fresh = append(fresh, c)
	}
	for loop, gathered := range []int{busy, 0, 0, 0} {
		if n := sessions(loop) - idle/4 - gathered; n != 2 {
			t.Errorf("loop %d of 4 has %d of 8 new connections", loop, n)
		}
	}
	for _, c := range fresh {
		c.Close()
	}
	s.ShareProcessors(4, 3) // of four processors, one is for something else
	so("three loops are used", 8, 8, 8, 0)
	s.ShareProcessors(9, 9)
	so("all are used again", 6, 6, 6, 6)
	s.ShareProcessors(2, 2)
	so("two loops are used", 12, 12, 0, 0)
	waits.Store(false)
	so("all are used when nothing waits any more", 6, 6, 6, 6)
	talking.stop()
	moved := backend.moved.Load()
	for range 3 {
		clock.tick(t, s, backend.loops)
	}
	if n := backend.moved.Load(); n != moved {
		t.Errorf("%d idle connections moved", n-moved)
	}
}

func TestFrequentWaitsForReplicasGather(t *testing.T) {
	clock := newHandClock()
	backend := &toy{feed: func(s *toySession, data []byte) {
		s.c.NoteReplicaWait()
		s.c.Write(data)
	}}
	s := serve(t, backend, netio.Options{Loops: 2, Clock: clock, Engine: netio.Epoll})
	s.ShareProcessors(1, 1)
	c := dial(t, s)
	for _, step := range []struct{ waits, loops int }{{netio.GatherReplicaWaits - 1, 2}, {1, 2}, {netio.GatherReplicaWaits, 1}} {
		for range step.waits {
			ask(t, c, "x", "x")
		}
		clock.tick(t, s, backend.loops) // ends the loop's window
		clock.tick(t, s, backend.loops)
		if got := s.LoopsInUse(); got != step.loops {
			t.Errorf("after %d waits %d loops are in use, want %d", step.waits, got, step.loops)
		}
	}
}

// A loop that has more busy connections than the others shares them, with some patience, and
// then they stay where they are.
func TestUnevenLoops(t *testing.T) {
	backend, clock := &toy{}, newHandClock()
	s := serve(t, backend, netio.Options{Loops: 2, Clock: clock})
	var conns []net.Conn
	for i := range 20 { // they come to the loops 0, 1, 1, 0, ...
		if c := dial(t, s); i%4 == 0 || i%4 == 3 {
			conns = append(conns, c)
		}
	}
	testkit.Eventually(t, "all connections open", func() bool { return backend.opened.Load() == 20 })
	talking := talk(t, conns)
	for i := range 10 * netio.GatherPatience {
		talking.round(t)
		clock.tick(t, s, backend.loops)
		if moved := backend.moved.Load(); moved > 0 && i < netio.GatherPatience-1 {
			t.Errorf("%d connections moved after %d ticks", moved, i+1)
		}
	}
	talking.stop()
	if a, b := backend.loops[0].talking.Load(), backend.loops[1].talking.Load(); min(a, b) < 4 {
		t.Errorf("%d and %d connections talk on the two loops", a, b)
	}
	if moved := backend.moved.Load(); moved < 3 || moved > 7 {
		t.Errorf("%d connections moved", moved)
	}
}

// What cannot leave stays, and goes on: a session with something under way, or one whose
// client does not read.
func TestWhoStays(t *testing.T) {
	scatterConns = true
	defer func() { scatterConns = false }()
	backend := &toy{stay: func(s *toySession) bool { return true }}
	s := serve(t, backend, netio.Options{Loops: 3})
	c := dial(t, s)
	for range 100 {
		ask(t, c, "hello", "hello")
	}
	if n := backend.moved.Load(); n != 0 {
		t.Errorf("%d sessions moved that had to stay", n)
	}

	large := strings.Repeat("x", 8<<20)
	backend = &toy{feed: func(s *toySession, data []byte) {
		if s.data == nil {
			s.c.Write([]byte(large))
			s.data = true
		}
		s.c.Write(data)
	}}
	s = serve(t, backend, netio.Options{Loops: 3})
	c = dial(t, s)
	const pieces = 50
	for range pieces {
		if _, err := io.WriteString(c, "hello"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
	}
	if n := backend.moved.Load(); n > 1 {
		t.Errorf("a session moved %d times with output that its client does not read", n)
	}
	want := large + strings.Repeat("hello", pieces)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || string(got) != want {
		t.Errorf("what was read late is not what was sent: %v", err)
	}
}

// limitFiles sets how many descriptors the process may have, and returns what ends that.
func limitFiles(t *testing.T, most uint64) (restore func()) {
	t.Helper()
	var before unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	set := func(now unix.Rlimit) {
		if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &now); err != nil {
			t.Error(err)
		}
	}
	set(unix.Rlimit{Cur: most, Max: before.Max})
	return func() { set(before) }
}

// Without descriptors to spare nobody moves, and nobody is lost.
func TestNoDescriptorsToMove(t *testing.T) {
	scatterConns = true
	defer func() { scatterConns = false }()
	defer limitFiles(t, netio.DescriptorsSpare)()
	backend := &toy{}
	c := dial(t, serve(t, backend, netio.Options{Loops: 3}))
	for range 100 {
		ask(t, c, "hello", "hello")
	}
	if n := backend.moved.Load(); n > 0 {
		t.Errorf("%d connections moved", n)
	}
}

// A connection that is lost on its way ends, and its session hears of it.
func TestLostOnTheWay(t *testing.T) {
	scatterConns = true
	defer func() { scatterConns = false }()
	restore := func() {}
	defer func() { restore() }()
	backend := &toy{}
	// Nobody gets a descriptor between its last moment on one loop and its first on another.
	backend.left = func(*toyLoop, *toySession) { restore = limitFiles(t, 3) }
	var connections atomic.Int64
	var s *netio.Server
	backend.arrived = func(_ *toyLoop, session *toySession) {
		connections.Store(int64(s.Connections()))
		session.c.Write([]byte("nobody gets this"))
	}
	s = serve(t, backend, netio.Options{Loops: 2})
	c := dial(t, s)
	testkit.Eventually(t, "the end of the session", func() bool {
		_, _ = io.WriteString(c, "hello")
		return backend.closed.Load() == 1
	})
	if r, _ := backend.reason.Load().(closeReason); !errors.Is(r.err, unix.EMFILE) {
		t.Errorf("it was told %v", r.err)
	}
	if n := connections.Load(); n != 1 {
		t.Errorf("%d connections are counted while one is on its way", n)
	}
	if n := s.Connections(); n != 0 {
		t.Errorf("%d connections are counted", n)
	}
	if got, _ := io.ReadAll(c); strings.Contains(string(got), "nobody") {
		t.Errorf("the client got %q", got)
	}
}

// A client that resets its connection while that is about to move leaves no descriptor behind.
func TestResetWhileMoving(t *testing.T) {
	scatterConns = true
	defer func() { scatterConns = false }()
	descriptors := func() int {
		open, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Skip("no /proc here")
		}
		return len(open)
	}
	backend := &toy{}
	s := serve(t, backend, netio.Options{Loops: 3})
	ask(t, dial(t, s), "hello", "hello")
	before := descriptors()
	for range 300 {
		c, err := net.Dial("tcp", s.Addr()[0])
		if err != nil {
			t.Fatal(err)
		}
		ask(t, c, "hello", "hello")
		_, _ = io.WriteString(c, "hello")
		_ = c.(socket).SetLinger(0)
		c.Close()
	}
	testkit.Eventually(t, "all closed", func() bool { return backend.closed.Load() == 300 })
	testkit.Eventually(t, "as many descriptors as before", func() bool { return descriptors() <= before })
}

// What a client had sent when its connection moved is not kept.
func TestMemoryOfMoving(t *testing.T) {
	const clients, bytes, bytesMax = 100, 32 << 10, 8 << 10
	scatterConns = true
	defer func() { scatterConns = false }()
	backend := &toy{feed: func(s *toySession, data []byte) {
		if data[len(data)-1] == '.' {
			s.c.Write([]byte("x"))
		}
	}}
	s := serve(t, backend, netio.Options{Loops: 3})
	var conns []net.Conn
	for range clients {
		c := dial(t, s)
		ask(t, c, ".", "x")
		conns = append(conns, c)
	}
	heap := func() int {
		runtime.GC()
		runtime.GC() // what pools had is gone after the second
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before, moved := heap(), backend.moved.Load()
	long := strings.Repeat("x", bytes-1) + "."
	testkit.Eventually(t, "enough connections that move", func() bool {
		for _, c := range conns {
			ask(t, c, long, "x")
		}
		return backend.moved.Load()-moved >= clients
	})
	if each := (heap() - before) / clients; each > bytesMax {
		t.Errorf("each connection keeps %d bytes more", each)
	}
}
