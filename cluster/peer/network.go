package peer

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"
)

// Options describe a node.
type Options struct {
	ID, Cluster, Password string
	// PreviousPassword, if set, is accepted too, and is tried with a node that refuses the Password.
	PreviousPassword string
	// PasswordOptional does the same for no password at all.
	PasswordOptional bool
	// Lock, if set, returns the port's Lock at present, or nil.
	Lock func() *Lock
	// Key, if set, signs each handshake. KeyOf, if set, returns the key that admits a node in place of a password, or nil.
	Key   ed25519.PrivateKey
	KeyOf func(id string) ed25519.PublicKey
	// Dial connects to where a node is at present.
	Dial func(ctx context.Context, id string) (net.Conn, error)
	// Handle answers a request, whose bytes it may keep. Many run at once; ctx ends with the connection.
	Handle func(ctx context.Context, from string, request []byte) ([]byte, error)
	Logger *slog.Logger
	// Misdirected, if set, is called when a node of a cluster of this name asks for another node at this address.
	Misdirected func()
	// Refused, if set, is called when a caller that has named itself is turned away. The caller has not proved its ID.
	Refused func(from string, address net.Addr, why error)
	// Instance, if set, tells apart two that have the same ID. The handshake only carries it.
	Instance string
}

// A Network is a node's connections to the others. Safe for concurrent use.
type Network struct {
	o      Options
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu      sync.Mutex // guards links and retries, and adding to running from outside
	links   map[lane]*link
	retries map[lane]*retry
	running sync.WaitGroup
}

type lane struct {
	to   string
	bulk bool
}

// New makes a network, which connects when it is called.
func New(o Options) *Network {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	n := &Network{o: o, links: map[lane]*link{}, retries: map[lane]*retry{}}
	n.ctx, n.cancel = context.WithCancelCause(context.Background())
	return n
}

// Call returns a node's answer to a request, which is not to be changed any more. After an error the request may
// have been handled, or may still be.
func (n *Network) Call(ctx context.Context, to string, bulk bool, request []byte) (answer []byte, err error) {
	if len(request) > payloadBytesMax {
		err = errTooLong
	} else if l := n.link(lane{to, bulk}); l == nil {
		err = net.ErrClosed
	} else {
		answer, err = l.call(ctx, request)
	}
	if err != nil {
		return nil, fmt.Errorf("call node %s: %w", to, err)
	}
	return answer, nil
}

// link returns the link for a lane's calls, or nil if the network is closed.
func (n *Network) link(to lane) *link {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.links[to] == nil && n.ctx.Err() == nil {
		l := &link{wire: newWire(n.ctx), waiting: map[uint64]chan frame{}}
		n.links[to] = l
		r, standIn := n.retryOf(to), n.standInFor(to)
		n.running.Go(func() {
			began := time.Now()
			opened, err := n.connect(l, to.to)
			if opened.IsZero() && standIn.isOpen() && !standIn.carriesBulk.Swap(true) {
				n.o.Logger.Warn("a second connection to a node cannot be made: large messages share the first with heartbeats", "node", to.to, "err", err)
			}
			l.fail(err)
			n.awaitRetry(r, began, opened) // calls fail at once meanwhile
			n.mu.Lock()
			defer n.mu.Unlock()
			delete(n.links, to)
			// Bulk calls are patient, and would find out much later.
			if bulk := n.links[lane{to.to, true}]; bulk != nil && context.Cause(l.ctx) == errSilent {
				bulk.fail(errSilent)
			}
		})
	}
	if standIn := n.standInFor(to); standIn != nil && standIn.carriesBulk.Load() {
		return standIn
	}
	return n.links[to]
}

// standInFor returns the node's open link for other calls, if the lane is for bulk and has no open link. Without a stand-in,
// heartbeats would keep a leader in office that can commit nothing. It needs mu.
func (n *Network) standInFor(to lane) *link {
	if !to.bulk || n.links[to].isOpen() {
		return nil
	}
	if other := n.links[lane{to.to, false}]; other.isOpen() {
		return other
	}
	return nil
}

// Close ends all connections and listeners, and returns when no handler runs any more.
func (n *Network) Close() {
	n.mu.Lock()
	n.cancel(net.ErrClosed)
	n.mu.Unlock()
	n.running.Wait()
}
