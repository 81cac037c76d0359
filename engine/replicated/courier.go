package replicated

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/effect"
	"hyperkv/internal/slot"
)

const (
	// courierBytesMax is how much may wait for one node. Further messages are dropped, as are those that it does
	// not take within courierPatience.
	courierBytesMax = 64 << 20
	courierPatience = 10 * time.Second
)

// The courier brings published messages to other nodes, in their order and at most once. They travel as effects, with
// the kind of channel for a database. Safe for concurrent use.
type courier struct {
	*Dataset
	dropped atomic.Uint64

	mu   sync.Mutex
	bags map[string]bag // by node, while a goroutine goes there
}

type bag struct {
	bytes    []byte
	messages uint64
}

func (c *courier) start(d *Dataset) {
	c.Dataset, c.bags = d, map[string]bag{}
	d.node.Handle("publish", c.answer)
}

// Publish implements engine.Cluster.
func (d *Dataset) Publish(kind engine.ChannelKind, channel, message []byte) {
	c, t := &d.courier, d.topology.Load()
	if t == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range t.Nodes {
		id := t.Nodes[i].ID
		if id == d.node.ID() || kind == engine.ShardChannel && !t.Hosts(id, d.engine.Shards.Router.Layout().GroupOf(slot.Of(channel))) {
			continue
		}
		b, underWay := c.bags[id]
		if len(b.bytes) > courierBytesMax {
			c.dropped.Add(1)
			continue
		}
		if c.bags[id] = (bag{effect.Append(b.bytes, int(kind), channel, message), b.messages + 1}); !underWay {
			go c.carry(id)
		}
	}
}

func (c *courier) carry(to string) {
	for b := c.take(to); b.messages > 0; b = c.take(to) {
		ctx, cancel := context.WithTimeout(c.ctx, courierPatience)
		if _, err := c.node.Call(ctx, to, "publish", b.bytes); err != nil {
			c.dropped.Add(b.messages)
		}
		cancel()
	}
}

func (c *courier) take(to string) bag {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.bags[to]
	if c.bags[to] = (bag{}); b.messages == 0 {
		delete(c.bags, to)
	}
	return b
}

func (c *courier) answer(_ context.Context, _ string, p []byte) ([]byte, error) {
	messages, err := decodeBatch(new(effect.Decoder), p)
	for _, m := range messages {
		if len(m.Args) != 2 || m.Database != int(engine.PlainChannel) && m.Database != int(engine.ShardChannel) {
			return nil, errMalformed
		}
		c.engine.Publish(engine.ChannelKind(m.Database), m.Args[0], m.Args[1])
	}
	return nil, err
}
