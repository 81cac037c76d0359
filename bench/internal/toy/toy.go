package toy

import (
	"net"
	"sync"
	"testing"

	"hyperkv/resp"
)

// An Answer is called for each request and returns the reply; drop closes the connection after the reply.
// Each connection calls it from a goroutine of its own.
type Answer func(request []byte) (reply string, drop bool)

// Start listens on a loopback port until the test ends, and returns the address.
func Start(t testing.TB, answer Answer) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	var mu sync.Mutex // guards conns: the acceptor adds, the cleanup closes
	var conns []net.Conn
	group.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			mu.Lock()
			conns = append(conns, c)
			mu.Unlock()
			group.Go(func() { Serve(c, answer) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		mu.Lock()
		for _, c := range conns {
			c.Close()
		}
		mu.Unlock()
		group.Wait()
	})
	return l.Addr().String()
}

// Serve answers the requests of one connection, and closes it.
func Serve(c net.Conn, answer Answer) {
	defer c.Close()
	var pending []byte
	chunk := make([]byte, 64<<10)
	for {
		n, err := c.Read(chunk)
		if err != nil {
			return
		}
		pending = append(pending, chunk[:n]...)
		var out []byte
		for {
			n, err := resp.SkipValue(pending)
			if err != nil {
				return
			}
			if n == 0 {
				break
			}
			reply, drop := answer(pending[:n])
			out = append(out, reply...)
			pending = pending[n:]
			if drop {
				c.Write(out)
				return
			}
		}
		if _, err := c.Write(out); err != nil {
			return
		}
	}
}
