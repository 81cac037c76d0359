package netio_test

import (
	"io"
	"net"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

func onBothEngines(t *testing.T, f func(t *testing.T, e netio.Engine)) {
	t.Run("epoll", func(t *testing.T) { f(t, netio.Epoll) })
	t.Run("uring", func(t *testing.T) {
		testkit.NeedUring(t)
		f(t, netio.Uring)
	})
}

func speakers(t *testing.T, s *netio.Server, e netio.Engine, n int) (conns []net.Conn) {
	if e == netio.Uring {
		return dialMembers(t, s, n)
	}
	for range n {
		c := dial(t, s)
		ask(t, c, "a", "a")
		conns = append(conns, c)
	}
	return conns
}

// A waiter has gone before another client pushes: its session should know first.
func TestEndIsNotOvertaken(t *testing.T) {
	onBothEngines(t, func(t *testing.T, e netio.Engine) {
		var ended, overtaken atomic.Int64
		backend := &toy{
			feed: func(s *toySession, data []byte) {
				if data[0] == 'p' && ended.Swap(0) == 0 {
					overtaken.Add(1)
				}
				s.c.Write(data)
			},
			ended: func(s *toySession) { ended.Add(1); s.c.Close() },
		}
		s := serve(t, backend, netio.Options{Engine: e})
		s.ShareProcessors(2, 1)
		const rounds = 20
		for i := range rounds {
			conns := speakers(t, s, e, 2)
			on(t, s, 0, func() { ended.Store(0) })
			time.Sleep(2 * time.Millisecond)
			on(t, s, 0, func() { // a loop that sleeps would lose its ring
				conns[0].Close()
				_, _ = io.WriteString(conns[1], "p")
			})
			ask(t, conns[1], "", "p")
			conns[1].Close()
			testkit.Eventually(t, "closed", func() bool { return backend.closed.Load() == int64(2*i+2) })
		}
		if n := overtaken.Load(); n > 0 {
			t.Errorf("the end was overtaken in %d of %d rounds", n, rounds)
		}
	})
}

// All members that are ready should be served between two turns of a loop's other work.
func TestMembersGetTheirTurn(t *testing.T) {
	onBothEngines(t, func(t *testing.T, e netio.Engine) {
		var fed int
		var turns []int
		backend := &toy{feed: func(s *toySession, data []byte) {
			switch data[0] {
			case 'm':
				fed++
			case 'B': // stays with gnet, and always has more
				if fed > 0 {
					turns = append(turns, fed)
				}
				fed = 0
				for begin := time.Now(); time.Since(begin) < 2*time.Millisecond; {
				}
				return
			}
			s.c.Write(data)
		}}
		s := serve(t, backend, netio.Options{Engine: e})
		s.ShareProcessors(2, 1)
		conns := speakers(t, s, e, 400)
		bulk, done := dial(t, s), make(chan bool)
		go func() {
			defer close(done)
			for much := slices.Repeat([]byte{'B'}, 1<<20); ; {
				if _, err := bulk.Write(much); err != nil {
					return
				}
			}
		}()
		time.Sleep(50 * time.Millisecond)
		for _, c := range conns {
			ask(t, c, "a", "")
		}
		for _, c := range conns { // again, if the ring was lost meanwhile
			ask(t, c, "", "a")
		}
		on(t, s, 0, func() {
			for _, c := range conns {
				_, _ = io.WriteString(c, "m")
			}
		})
		begin := time.Now()
		for _, c := range conns {
			ask(t, c, "", "m")
		}
		took := time.Since(begin)
		_ = bulk.(socket).SetLinger(0)
		bulk.Close()
		<-done
		on(t, s, 0, func() {
			if t.Logf("%v, lost %d, served per turn: %v", took, s.RingCounts().Lost, turns); len(turns) > 5 {
				t.Errorf("400 ready connections needed %d turns", len(turns))
			}
		})
	})
}

// The last bytes and the end come before the loop looks, and no reply is written.
func TestEndWithData(t *testing.T) {
	testkit.NeedUring(t)
	for _, how := range []string{"fin", "reset", "unix close", "unix half"} {
		t.Run(how, func(t *testing.T) {
			backend := &toy{feed: func(s *toySession, data []byte) {
				if data[0] == 'a' {
					s.c.Write(data)
				}
			}}
			path := filepath.Join(t.TempDir(), "s")
			s := serve(t, backend, netio.Options{Engine: netio.Uring, Port: -1, UnixSocket: path})
			s.ShareProcessors(2, 1)
			for i := range int64(20) {
				network, addr := "tcp", s.Addr()[0]
				if how[0] == 'u' {
					network, addr = "unix", path
				}
				c, err := net.Dial(network, addr)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				testkit.Eventually(t, "it has joined, if it may", func() bool {
					ask(t, c, "a", "a")
					ask(t, c, "a", "a")
					return network == "unix" || s.RingMembers() == 1
				})
				on(t, s, 0, func() {
					_, _ = io.WriteString(c, "w")
					switch how {
					case "unix half":
						_ = c.(*net.UnixConn).CloseWrite()
					case "reset":
						_ = c.(socket).SetLinger(0)
						fallthrough
					default:
						c.Close()
					}
				})
				for begin := time.Now(); backend.closed.Load() <= i; time.Sleep(time.Millisecond) {
					if time.Since(begin) > 8*time.Second { // before it would leave for its silence
						t.Fatalf("round %d: the end is not noticed", i)
					}
				}
			}
		})
	}
}

// A write fails inside gnet while the last promise is delivered, and later replies are held.
func TestFailureInLastPromise(t *testing.T) {
	onBothEngines(t, func(t *testing.T, e netio.Engine) {
		var conns []*netio.Conn
		ticket := netio.Now
		backend := &toy{
			open:      func(_ *toyLoop, c *netio.Conn) error { conns = append(conns, c); return nil },
			commit:    func(*toyLoop, bool) netio.Ticket { return ticket },
			committed: func(*toyLoop, netio.Ticket) netio.Ticket { return ticket },
		}
		s := serve(t, backend, netio.Options{Engine: e})
		first := dial(t, s)
		ask(t, first, "a", "a")
		second := dial(t, s)
		ask(t, second, "a", "a")
		s.HoldReplies()
		on(t, s, 0, func() { ticket = 7; conns[1].Write([]byte("0")) })
		time.Sleep(10 * time.Millisecond)
		on(t, s, 0, func() {
			conns[1].Write([]byte("1"))
			conns[0].Write(make([]byte, 32<<20))
			conns[1].Write([]byte("2"))
		})
		time.Sleep(10 * time.Millisecond)
		on(t, s, 0, func() {
			conns[1].Write([]byte("3"))
			conns[0].Unwatch()
			ticket = netio.Now
			conns[0].Deliver()
		})
		got := make([]byte, 4)
		if _, err := io.ReadFull(second, got); err != nil || string(got) != "0123" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
