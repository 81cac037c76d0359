package migrate

import (
	"bufio"
	"errors"
	"net"
	"strings"
	"testing"
	"time"
)

// linesFrom is a server that answers each line that begins a command as reply says, and an
// empty reply by silence. accepted counts its connections.
func linesFrom(t *testing.T, reply func(connection int) string) (port int) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for n := 1; ; n++ {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { conn.Close() })
			go func() {
				for in := bufio.NewReader(conn); ; {
					line, err := in.ReadString('\n')
					if err != nil {
						return
					}
					if strings.HasPrefix(line, "*") {
						conn.Write([]byte(reply(n)))
					}
				}
			}()
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port
}

// A connection that was given back is taken again by the same login, and by no other.
func TestPeersAreKept(t *testing.T) {
	port := linesFrom(t, func(n int) string { return ":" + string(rune('0'+n)) + "\r\n" })
	p := NewPeers()
	defer p.Close()
	f := func(login string, reusable, wantKnown bool, want string) {
		t.Helper()
		peer, known, err := p.Dial("127.0.0.1", port, nil, login, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		if known != wantKnown {
			t.Errorf("login %q: known %v", login, known)
		}
		if err := peer.Send([]byte("PING"), make([]byte, 3*writeBytes)); err != nil {
			t.Fatal(err)
		}
		if line, err := peer.Receive(); string(line) != want || err != nil {
			t.Errorf("login %q: %q, %v", login, line, err)
		}
		peer.Done(reusable)
	}
	f("", true, false, ":1")
	f("", true, true, ":1")
	f("secret", true, false, ":2")
	f("", false, true, ":1")
	f("", true, false, ":3")
	f("secret", true, true, ":2")
	if n := p.Kept(); n != 2 {
		t.Errorf("%d connections are kept", n)
	}
}

// Neither a silent server nor one that talks without end keeps anybody, and Close ends those
// who wait.
func TestPeersLosePatience(t *testing.T) {
	silent := linesFrom(t, func(int) string { return "" })
	endless := linesFrom(t, func(int) string { return strings.Repeat("+", 2*peerLineMax) })
	array := linesFrom(t, func(int) string { return "*1\r\n" })
	p := NewPeers()
	ask := func(port int, patience time.Duration) error {
		peer, _, err := p.Dial("127.0.0.1", port, nil, "", patience)
		if err != nil {
			return err
		}
		defer peer.Done(false)
		if err := peer.Send([]byte("PING")); err != nil {
			return err
		}
		_, err = peer.Receive()
		return err
	}
	var late net.Error
	if err := ask(silent, 10*time.Millisecond); !errors.As(err, &late) || !late.Timeout() {
		t.Errorf("silent: %v", err)
	}
	if err := ask(endless, time.Minute); !errors.Is(err, bufio.ErrBufferFull) {
		t.Errorf("endless: %v", err)
	}
	if err := ask(array, time.Minute); !errors.Is(err, errLongReply) {
		t.Errorf("array: %v", err)
	}

	asked, over := make(chan struct{}), make(chan error)
	go func() {
		over <- p.Errand(func(<-chan struct{}) error {
			close(asked)
			return ask(silent, time.Hour)
		})
	}()
	<-asked
	go p.Close()
	if err := <-over; err == nil {
		t.Error("the errand has ended well")
	}
	p.Close()
	if err := p.Errand(func(<-chan struct{}) error { return nil }); !errors.Is(err, errPeersClosed) {
		t.Errorf("after the end: %v", err)
	}
}
