//go:build linux && poll_opt

package netio_test

import (
	"io"
	"net"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

func TestDirectUntilItIsBusy(t *testing.T) {
	long := strings.Repeat("0123456789", 2<<20)
	backend := &toy{feed: func(s *toySession, data []byte) {
		if string(data) == "long" {
			data = []byte(long)
		}
		s.c.Write(data)
	}}
	s := serve(t, backend, netio.Options{})
	direct := func(want int, when string) {
		t.Helper()
		testkit.Eventually(t, "direct connections "+when, func() bool { return s.DirectConns() == want })
	}
	chatty, greedy := dial(t, s), dial(t, s)
	direct(2, "that are silent")
	for range netio.DirectReads - 1 {
		ask(t, chatty, "x", "x")
	}
	s.AwaitEnrolled()
	direct(2, "after a few commands")
	ask(t, chatty, "x", "x")
	direct(1, "after many")
	// The client reads only afterwards. While it reads, the kernel may take the whole reply in one call, and nothing is staged.
	ask(t, greedy, "long", "")
	direct(0, "after a long reply")
	ask(t, greedy, "", long)
	ask(t, chatty, "y", "y")
	ask(t, greedy, "y", "y")
}

// A duplicate that stayed open would keep the end of the stream from the client.
func TestDirectWhileItsDuplicateIsOnTheWay(t *testing.T) {
	for name, meanwhile := range map[string]func(*netio.Conn){
		"closed":      (*netio.Conn).Close,
		"dropped":     (*netio.Conn).CloseNow,
		"paused":      (*netio.Conn).PauseReading,
		"half-closed": func(*netio.Conn) {},
	} {
		t.Run(name, func(t *testing.T) {
			fed := make(chan *netio.Conn, 1)
			backend := &toy{feed: func(s *toySession, data []byte) {
				s.c.Enroll()
				s.c.Write(data)
				meanwhile(s.c)
				fed <- s.c
			}}
			s := serve(t, backend, netio.Options{})
			client := dial(t, s).(*net.TCPConn)
			if _, err := client.Write([]byte("x")); err != nil || client.CloseWrite() != nil {
				t.Fatal(err)
			}
			c := <-fed
			s.AwaitEnrolled()
			on(t, s, 0, c.ResumeReading)
			if all, err := io.ReadAll(client); err != nil || string(all) != "x" {
				t.Errorf("%q, %v", all, err)
			}
			testkit.Eventually(t, "the session ends", func() bool { return backend.closed.Load() == 1 && s.Connections() == 0 })
		})
	}
}

func TestDirectAddressesOfIPv6(t *testing.T) {
	if ln, err := net.Listen("tcp6", "[::1]:0"); err != nil || ln.Close() != nil {
		t.Skip(err)
	}
	s := serve(t, &toy{feed: func(s *toySession, _ []byte) { s.c.Write([]byte(s.c.RemoteAddr() + s.c.LocalAddr())) }}, netio.Options{Hosts: []string{"::1"}})
	c := dial(t, s)
	ask(t, c, "x", c.LocalAddr().String()+c.RemoteAddr().String())
}
