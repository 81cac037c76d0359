package peer_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hyperkv/cluster/peer"
)

// insist calls b every 10 ms for ten seconds, as Raft does.
func insist(t *testing.T, a *peer.Network, want string) {
	for range 1000 {
		expect(t, a, "b", false, "hello", want)
		time.Sleep(10 * time.Millisecond)
	}
}

func TestLinkThatFailsAgainBacksOff(t *testing.T) {
	f := func(password, want string, meddle func(int64, []byte) bool) {
		withNodes(t, func(t *testing.T, _ *peer.Network, ln *pipes) {
			ln.meddle = meddle
			insist(t, start(t, peer.Options{ID: "a", Cluster: "shop", Password: password, Dial: ln.dial}), want)
			if dials := ln.dials.Load(); dials < 15 || dials > 30 {
				t.Errorf("%s: %d connections in ten seconds", want, dials)
			}
		})
	}
	f("wrong", "different passwords", nil)
	f("secret", "call node b", func(_ int64, p []byte) bool { // the handshake succeeds, and the first call breaks the link
		if bytes.HasSuffix(p, []byte("hello")) {
			p[len(p)-1]++
		}
		return false
	})
}

func TestNodeThatIsBackIsCalledAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		toA, toB := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}, &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
		var back atomic.Bool
		var refusals atomic.Int64
		a := start(t, peer.Options{ID: "a", Cluster: "shop", Handle: handle, Dial: func(ctx context.Context, to string) (net.Conn, error) {
			if !back.Load() {
				refusals.Add(1)
				return nil, errors.New("refused")
			}
			return toB.dial(ctx, to)
		}})
		a.Serve(toA)
		for ; refusals.Load() < 10; time.Sleep(10 * time.Millisecond) { // so that the longest pause has just begun
			expect(t, a, "b", false, "hello", "refused")
		}
		b := start(t, peer.Options{ID: "b", Cluster: "shop", Handle: handle, Dial: toA.dial})
		b.Serve(toB)
		back.Store(true)
		expect(t, b, "a", false, "hello", "b: hello")
		time.Sleep(30 * time.Millisecond)
		expect(t, a, "b", false, "hello", "a: hello")
	})
}
