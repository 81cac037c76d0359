package netio_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

// onEachTransport runs a test with each kind of connection. start serves a backend on one loop, and connects to it.
func onEachTransport(t *testing.T, test func(t *testing.T, start func(*toy) (*netio.Server, net.Conn))) {
	byTCP := func(t *testing.T) {
		test(t, func(backend *toy) (*netio.Server, net.Conn) {
			s := serve(t, backend, netio.Options{Loops: 1})
			return s, dial(t, s)
		})
	}
	byTLS := func(t *testing.T) {
		overTLS, _ = newEnds(t)
		defer func() { overTLS = nil }()
		byTCP(t)
	}
	t.Run("poller", byTCP)
	t.Run("TLS", byTLS)
	t.Run("ring", func(t *testing.T) { useRings(t); byTCP(t) })
	t.Run("TLS on a ring", func(t *testing.T) { useRings(t); byTLS(t) })
	t.Run("unix", func(t *testing.T) {
		test(t, func(backend *toy) (*netio.Server, net.Conn) {
			path := filepath.Join(t.TempDir(), "s")
			s := serve(t, backend, netio.Options{Loops: 1, UnixSocket: path})
			c, err := connect("unix", path)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			_ = c.SetDeadline(time.Now().Add(testkit.Patience))
			return s, c
		})
	})
}

func randomBytes(n int) []byte {
	p := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(p)
	return p
}

// A paused connection leaves its input in the kernel, and its output goes on.
func TestPausedReading(t *testing.T) {
	output := randomBytes(16 << 20)
	onEachTransport(t, func(t *testing.T, start func(*toy) (*netio.Server, net.Conn)) {
		var fed atomic.Int64
		_, c := start(&toy{feed: func(s *toySession, data []byte) {
			switch before := fed.Add(int64(len(data))) - int64(len(data)); before {
			case 0: // after which the connection joins a ring
				s.c.Write(data)
			case 1:
				if s.c.TLS() { // then gnet has output when the pause begins
					s.c.Write(output)
					s.c.PauseReading()
				} else {
					s.c.PauseReading()
					s.c.Write(output)
				}
			}
		}})
		ask(t, c, "a", "a")
		stopped := make(chan error)
		go func() {
			_, err := c.Write(make([]byte, 64<<20))
			stopped <- err
		}()
		got := make([]byte, len(output))
		if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, output) {
			t.Errorf("the output differs: %v", err)
		}
		_ = c.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		if err := <-stopped; !errors.Is(err, os.ErrDeadlineExceeded) || fed.Load() > 768<<10 {
			t.Errorf("%d bytes were fed, and the sender has ended with %v", fed.Load(), err)
		}
	})
}

// Pauses at any moment neither lose nor reorder bytes, in either direction, and the end of the input comes last.
func TestPausesKeepOrder(t *testing.T) {
	sent := randomBytes(8 << 20)
	onEachTransport(t, func(t *testing.T, start func(*toy) (*netio.Server, net.Conn)) {
		var conn *netio.Conn // owned by the loop
		_, c := start(&toy{feed: func(s *toySession, data []byte) {
			s.c.Write(data[:len(data)/2])
			if conn = s.c; data[0]%2 == 0 {
				s.c.PauseReading()
				s.wake()
			}
			s.c.Write(data[len(data)/2:])
		}, woken: func(*toyLoop) { conn.ResumeReading() }})
		for i := range 200 {
			ask(t, c, string(sent[i:i+3]), string(sent[i:i+3]))
		}
		if _, err := c.Write(sent); err != nil {
			t.Fatal(err)
		}
		_ = c.(interface{ CloseWrite() error }).CloseWrite()
		if got, err := io.ReadAll(c); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("the echo of %d bytes differs: %v", len(got), err)
		}
	})
}

// A client that reads only when it has sent everything gets the last replies of a connection that is closed while paused.
func TestCloseWhilePaused(t *testing.T) {
	output := randomBytes(16 << 20)
	s := serve(t, &toy{feed: func(s *toySession, _ []byte) {
		s.c.PauseReading()
		s.c.Write(output)
		s.c.WantOrderlyClose()
		s.c.Close()
	}}, netio.Options{Loops: 1, Clock: newHandClock()})
	c := dial(t, s)
	if _, err := c.Write(make([]byte, 64<<20)); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(c); err != nil || !bytes.Equal(got, output) {
		t.Errorf("the output of %d bytes differs: %v", len(got), err)
	}
}
