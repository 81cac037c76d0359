package peer_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/cluster/peer"
	"hyperkv/internal/testkit"
)

// pipes is a listener in memory, on which time can pass without waiting.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	dials  atomic.Int64
	// meddle sees what callers write, on their nth connection.
	meddle func(n int64, p []byte) (lost bool)
}

func (l *pipes) Addr() net.Addr { return &net.UnixAddr{} }
func (l *pipes) Close() error   { close(l.closed); return nil }

func (l *pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipes) dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	l.conns <- far
	return meddled{near, l, l.dials.Add(1)}, nil
}

type meddled struct {
	net.Conn
	pipes  *pipes
	number int64
}

func (c meddled) Write(p []byte) (int, error) {
	if p = bytes.Clone(p); c.pipes.meddle != nil && c.pipes.meddle(c.number, p) {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func handle(ctx context.Context, from string, request []byte) ([]byte, error) {
	switch string(request) {
	case "fail":
		return nil, errors.New("as asked")
	case "hang":
		<-ctx.Done()
	}
	return fmt.Appendf(nil, "%s: %s", from, request), nil
}

func start(t *testing.T, o peer.Options) *peer.Network {
	n := peer.New(o)
	t.Cleanup(n.Close)
	return n
}

// withNodes runs a test with a node a that can call a node b.
func withNodes(t *testing.T, test func(t *testing.T, a *peer.Network, ln *pipes)) {
	testkit.Simulate(t, func(t *testing.T) {
		ln := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
		start(t, peer.Options{ID: "b", Cluster: "shop", Password: "secret", Handle: handle}).Serve(ln)
		test(t, start(t, peer.Options{ID: "a", Cluster: "shop", Password: "secret", Dial: ln.dial}), ln)
	})
}

func expect(t *testing.T, n *peer.Network, to string, bulk bool, request, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 700*time.Millisecond)
	defer cancel()
	got, err := n.Call(ctx, to, bulk, []byte(request))
	if err != nil {
		got = []byte(err.Error())
	}
	if !strings.Contains(string(got), want) {
		t.Errorf("%.20q is answered with %.200q, want %.200q", request, got, want)
	}
}

func TestCallsShareTwoConnections(t *testing.T) {
	withNodes(t, func(t *testing.T, a *peer.Network, ln *pipes) {
		ln.meddle = func(_ int64, p []byte) bool { return bytes.Contains(p, []byte("secret")) }
		var calls sync.WaitGroup
		calls.Go(func() { expect(t, a, "b", false, "hang", "deadline exceeded") })
		for i := range 300 {
			request := strings.Repeat(fmt.Sprint(i, ","), i*i%50_000)
			calls.Go(func() { expect(t, a, "b", i%2 == 0, request, "a: "+request) })
		}
		expect(t, a, "b", false, "fail", "call node b: as asked")
		expect(t, a, "b", true, strings.Repeat("x", 16<<20), "more than 16777216 bytes") // the answer has
		expect(t, a, "b", true, strings.Repeat("x", 17<<20), "more than 16777216 bytes")
		if calls.Wait(); ln.dials.Load() != 2 {
			t.Errorf("%d connections", ln.dials.Load())
		}
		a.Close()
		expect(t, a, "b", false, "late", "closed")
	})
}

func TestWrongNodesAreToldWhy(t *testing.T) {
	withNodes(t, func(t *testing.T, _ *peer.Network, ln *pipes) {
		f := func(id, cluster, password, to, want string) {
			t.Helper()
			expect(t, start(t, peer.Options{ID: id, Cluster: cluster, Password: password, Dial: ln.dial}), to, false, "hello", want)
		}
		f("a", "test", "secret", "b", `node "a" belongs to cluster "test", and node "b" to "shop"`)
		f("a", "shop", "Secret", "b", "different passwords")
		f("a", "shop", "", "b", "different passwords")
		f("a", "shop", "secret", "c", `node "b" is at the address of node "c"`)
		f("b", "shop", "secret", "b", `two nodes have the ID "b"`)
	})
}

func note(text string) string {
	return string(binary.LittleEndian.AppendUint16([]byte("HKVNODE\r\n"), uint16(len(text)))) + text
}

func TestCalleeMustProveItself(t *testing.T) {
	const greeting = `{"oldest":%d,"newest":3,"cluster":"shop","from":"b","to":"a"}`
	for says, want := range map[string]string{
		"-ERR unknown command 'HKVNODE'\r\n":        "no node of a HyperKV cluster",
		note("{"):                                   "no node of a HyperKV cluster",
		note(fmt.Sprintf(greeting, 2)):              "speaks versions 2 to 3",
		note(fmt.Sprintf(greeting, 1)) + note("{}"): "different passwords",
	} {
		testkit.Simulate(t, func(t *testing.T) {
			expect(t, start(t, peer.Options{ID: "a", Cluster: "shop", Dial: func(context.Context, string) (net.Conn, error) {
				near, far := net.Pipe()
				go io.Copy(io.Discard, far)
				go io.WriteString(far, says)
				return near, nil
			}}), "b", false, "hello", want)
		})
	}
}

func TestStrangersAreBounded(t *testing.T) {
	withNodes(t, func(t *testing.T, a *peer.Network, ln *pipes) {
		var open atomic.Int64
		for range 300 {
			conn, _ := ln.dial(t.Context(), "b")
			open.Add(1)
			go func() {
				_, _ = io.Copy(io.Discard, conn)
				open.Add(-1)
			}()
		}
		for _, want := range []int64{256, 0} {
			if time.Sleep(3 * time.Second); open.Load() != want {
				t.Errorf("%d connections are open, want %d", open.Load(), want)
			}
		}
		expect(t, a, "b", false, "hello", "a: hello")
	})
}

func TestSilentConnectionIsReplaced(t *testing.T) {
	withNodes(t, func(t *testing.T, a *peer.Network, ln *pipes) {
		ln.meddle = func(n int64, p []byte) bool { return n == 1 && bytes.Contains(p, []byte("hello")) }
		for range 3 {
			expect(t, a, "b", true, "hello", "deadline exceeded")
			expect(t, a, "b", false, "hello", "a: hello")
		}
		time.Sleep(50 * time.Millisecond)
		expect(t, a, "b", true, "hello", "a: hello")
	})
}

func TestSilenceEndsBulkCallsToo(t *testing.T) {
	withNodes(t, func(t *testing.T, a *peer.Network, _ *pipes) {
		go func() {
			for range 3 {
				expect(t, a, "b", false, "hang", "deadline exceeded")
			}
		}()
		if _, err := a.Call(t.Context(), "b", true, []byte("hang")); !strings.Contains(fmt.Sprint(err), "no answer for 1s") {
			t.Errorf("it ends with %v", err)
		}
	})
}

func TestGarbledRequestIsNotHandled(t *testing.T) {
	for at := range 17 + len("hello") {
		withNodes(t, func(t *testing.T, a *peer.Network, ln *pipes) {
			ln.meddle = func(_ int64, p []byte) bool {
				if bytes.HasSuffix(p, []byte("hello")) {
					p[at] ^= 4
				}
				return false
			}
			expect(t, a, "b", false, "hello", "call node b: ")
		})
	}
}
