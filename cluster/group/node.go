package group

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// A Network brings a request to the Handle of another node, and its answer back. It may lose, delay and
// repeat requests, and does not change them. Others do not wait behind those that are bulk. Safe for
// concurrent use.
type Network interface {
	Call(ctx context.Context, to string, bulk bool, request []byte) (answer []byte, err error)
}

// NodeOptions describe a node.
type NodeOptions struct {
	// ID names the node together with its files: one that has lost them must take another.
	ID      string
	Network Network
	// Timeout is how long a leader may be silent before another is elected; default 300 ms. It may differ
	// between nodes: see Options.BaseTimeout. A vote takes two syncs, so nobody is elected where one takes half of it.
	Timeout time.Duration
	Logger  *slog.Logger
}

// A Node is what the replicas of one process share. Safe for concurrent use.
type Node struct {
	o           NodeOptions
	replicas    sync.Map     // *Replica by the number of its group
	remotes     sync.Map     // *remote by node
	recentBytes atomic.Int64 // see recent.nodeBytes
	gathering   gathering
	// One replica at a time takes a snapshot, and one is rebuilt.
	snapshotting, rebuilding latch
}

// NewNode makes a node without replicas.
func NewNode(o NodeOptions) *Node {
	o.Timeout = cmp.Or(o.Timeout, 300*time.Millisecond)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return &Node{o: o, snapshotting: newLatch(), rebuilding: newLatch()}
}

// ticksPerTimeout is how often a replica sends heartbeats, and looks at what nobody tells it.
const ticksPerTimeout = 3

// untilTick is the time to the next. All groups have the same ticks, so that an idle node is woken once for all, and
// their heartbeats share a write.
func (r *Replica) untilTick() time.Duration {
	every := r.baseTimeout / ticksPerTimeout
	return every - time.Duration(time.Now().UnixNano())%every
}

// Handle answers a request of another node, and keeps its bytes.
func (n *Node) Handle(ctx context.Context, from string, bytes []byte) ([]byte, error) {
	q, err := decodeRequest(bytes)
	if err != nil {
		return nil, err
	}
	r, ok := n.replicas.Load(q.group)
	if !ok || r.(*Replica).o.Incarnation != q.to {
		return nil, fmt.Errorf("node %s has no such replica of group %d", n.o.ID, q.group)
	}
	if q.from < r.(*Replica).forced.Load() {
		return nil, fmt.Errorf("group %d was recovered without the sender", q.group)
	}
	a, err := r.(*Replica).receive(ctx, MemberID(from, q.from), &q)
	if err != nil {
		return nil, err
	}
	return a.encode(), nil
}
