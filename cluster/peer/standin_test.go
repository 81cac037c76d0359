package peer_test

import (
	"bytes"
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"hyperkv/cluster/peer"
)

func TestBulkCallsNeedNoSecondConnection(t *testing.T) {
	for name, failingDial := range map[string]func(context.Context) (net.Conn, error){
		"the caller has no descriptors": func(context.Context) (net.Conn, error) { return nil, syscall.EMFILE },
		"the callee does not accept":    func(context.Context) (net.Conn, error) { near, _ := net.Pipe(); return near, nil },
		"new connections are dropped":   func(ctx context.Context) (net.Conn, error) { <-ctx.Done(); return nil, ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			withNodes(t, func(t *testing.T, _ *peer.Network, ln *pipes) {
				var failing atomic.Bool
				var carrier atomic.Int64 // the connection of the last bulk call
				ln.meddle = func(n int64, p []byte) bool {
					if bytes.Contains(p, []byte("entries")) {
						carrier.Store(n)
					}
					return false
				}
				a := start(t, peer.Options{ID: "a", Cluster: "shop", Password: "secret", Dial: func(ctx context.Context, id string) (net.Conn, error) {
					if failing.Load() {
						return failingDial(ctx)
					}
					return ln.dial(ctx, id)
				}})
				callsEndOn := func(want int64) {
					t.Helper()
					for range 30 {
						expect(t, a, "b", true, "entries", "a: entries")
						time.Sleep(time.Second)
					}
					if carrier.Load() != want {
						t.Errorf("bulk calls use connection %d, want %d", carrier.Load(), want)
					}
				}
				expect(t, a, "b", false, "heartbeat", "a: heartbeat")

				failing.Store(true)
				if _, err := a.Call(t.Context(), "b", true, []byte("entries")); err == nil {
					t.Fatal("the first bulk call has not tried a connection of its own")
				}
				callsEndOn(1)
				failing.Store(false)
				callsEndOn(2)
			})
		})
	}
}
