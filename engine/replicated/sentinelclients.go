package replicated

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/cluster/node"
)

// sentinelClientPatience is how long a client's handshake waits for a silent node, which then counts as not knowing the client.
const sentinelClientPatience = time.Second

// SetSentinelClients gives the node the function that reports whether a host uses the node's own Sentinel port.
func (d *Dataset) SetSentinelClients(has func(host netip.Addr) bool) { d.sentinelClients.Store(&has) }

func (d *Dataset) answerSentinelClient(_ context.Context, host netip.Addr) (bool, error) {
	has := d.sentinelClients.Load()
	return has != nil && (*has)(host), nil
}

// FindSentinelClient finds out whether a host uses the Sentinel port of any node in reach, and calls tell on another goroutine.
// After Close, tell is not called.
func (d *Dataset) FindSentinelClient(host netip.Addr, tell func(found bool)) {
	if d.ctx.Err() != nil {
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(d.ctx, sentinelClientPatience)
		defer cancel()
		var found atomic.Bool
		var asking sync.WaitGroup
		for id, report := range d.node.Status().Reports {
			if report.Trouble != "" { // a node that has not been greeted yet is asked
				continue
			}
			asking.Go(func() {
				if has, _ := node.Ask[bool](ctx, d.node, id, "sentinel client", host); has {
					found.Store(true)
					cancel()
				}
			})
		}
		if asking.Wait(); d.ctx.Err() == nil {
			tell(found.Load())
		}
	}()
}
