package replicated

import (
	"context"
	"encoding/binary"
	"slices"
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
	// The answer to a bag has countBytes for each message, up to countsBytesMax. Further messages count as unheard.
	countBytes     = 4
	countsBytesMax = 4 << 20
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
	counted  []countedMessage
}

// A countedMessage is one whose publisher waits to hear how many receivers it has had.
type countedMessage struct {
	index uint64 // in its bag
	count *receiverCount
}

// A receiverCount adds up the receivers of a message on several nodes. Safe for concurrent use.
type receiverCount struct {
	receivers atomic.Int64
	awaited   atomic.Int32 // answers
	tell      func()       // has an effect only once
	timeout   *time.Timer
}

func (r *receiverCount) add(receivers int64) {
	if r.receivers.Add(receivers); r.awaited.Add(-1) == 0 {
		r.timeout.Stop()
		r.tell()
	}
}

func (c *courier) start(d *Dataset) {
	c.Dataset, c.bags = d, map[string]bag{}
	d.node.Handle("publish", c.answer)
}

// Publish implements engine.Cluster.
func (d *Dataset) Publish(kind engine.ChannelKind, channel, message []byte) {
	d.courier.send(kind, channel, message, nil, nil)
}

// PublishCounted implements engine.Cluster.
func (d *Dataset) PublishCounted(kind engine.ChannelKind, channel, message []byte, nodes []string, tell func(receivers int)) {
	count := new(receiverCount)
	count.tell = sync.OnceFunc(func() {
		if d.ctx.Err() == nil {
			tell(int(count.receivers.Load()))
		}
	})
	count.timeout = time.AfterFunc(d.node.Timeout(), count.tell)
	count.awaited.Store(1) // until the message is in all bags
	d.courier.send(kind, channel, message, nodes, count)
	count.add(0)
}

// send puts a message into the bag for each node that may have subscribers. The receivers on the counted nodes go to count.
func (c *courier) send(kind engine.ChannelKind, channel, message []byte, counted []string, count *receiverCount) {
	d, t := c.Dataset, c.topology.Load()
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
		if slices.Contains(counted, id) {
			count.awaited.Add(1)
			b.counted = append(b.counted, countedMessage{b.messages, count})
		}
		if c.bags[id] = (bag{effect.Append(b.bytes, int(kind), channel, message), b.messages + 1, b.counted}); !underWay {
			go c.carry(id)
		}
	}
}

func (c *courier) carry(to string) {
	for b := c.take(to); b.messages > 0; b = c.take(to) {
		ctx, cancel := context.WithTimeout(c.ctx, courierPatience)
		receivers, err := c.node.Call(ctx, to, "publish", b.bytes)
		if cancel(); err != nil {
			c.dropped.Add(b.messages)
		}
		for _, m := range b.counted {
			n := uint32(0)
			if at := countBytes * m.index; at+countBytes <= uint64(len(receivers)) {
				n = binary.LittleEndian.Uint32(receivers[at:])
			}
			m.count.add(int64(n))
		}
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

// answer delivers a bag. A present or former master of Sentinel's clients returns the number of receivers of each message.
func (c *courier) answer(_ context.Context, _ string, p []byte) (receivers []byte, err error) {
	messages, err := decodeBatch(new(effect.Decoder), p)
	counts := c.engine.HasMasterSubscribers()
	for _, m := range messages {
		if len(m.Args) != 2 || m.Database != int(engine.PlainChannel) && m.Database != int(engine.ShardChannel) {
			return nil, errMalformed
		}
		n := c.engine.Publish(engine.ChannelKind(m.Database), m.Args[0], m.Args[1])
		if counts && len(receivers) < countsBytesMax {
			receivers = binary.LittleEndian.AppendUint32(receivers, uint32(n))
		}
	}
	return receivers, err
}
