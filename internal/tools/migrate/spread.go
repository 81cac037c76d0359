package migrate

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"time"

	"hyperkv/internal/rdb"
)

// Spread is a server as a Target over several connections, so that it can use several
// cores. Which one a key takes depends on its name: what concerns a key stays in order.
type Spread struct {
	servers []*Server
	seed    maphash.Seed
}

// NewSpread makes so many connections to a server, or one if the server limits those of a tenant. Close it when done.
func NewSpread(ctx context.Context, a Address, o ServerOptions, connections int) (*Spread, error) {
	t := &Spread{seed: maphash.MakeSeed()}
	flush := o.Flush
	o.Flush = false
	for range connections {
		s, err := newLoadedServer(ctx, a, o)
		if err != nil {
			t.Close()
			return nil, err
		}
		if t.servers = append(t.servers, s); s.limitsConnections {
			break
		}
	}
	if flush { // only when the server has taken all connections, and on the one that takes the libraries
		if err := t.servers[0].empty(); err != nil {
			t.Close()
			return nil, fmt.Errorf("%s: %w", a.Host, err)
		}
	}
	return t, nil
}

// newLoadedServer is NewServer that waits, for as long as a server may be silent, while the server loads its data.
func newLoadedServer(ctx context.Context, a Address, o ServerOptions) (*Server, error) {
	for end := time.Now().Add(cmp.Or(max(a.Patience, 0), patienceDefault)); ; time.Sleep(retryMin) {
		if s, err := NewServer(ctx, a, o); replyCode(err) != "LOADING" || time.Now().After(end) {
			return s, err
		}
	}
}

// Close ends the connections.
func (t *Spread) Close() {
	for _, s := range t.servers {
		s.Close()
	}
}

// Key implements Target.
func (t *Spread) Key(k *rdb.Key, raw []byte) error {
	return t.servers[maphash.Bytes(t.seed, k.Name)%uint64(len(t.servers))].Key(k, raw)
}

// Library implements Target.
func (t *Spread) Library(source []byte) error { return t.servers[0].Library(source) }

// End implements Target.
func (t *Spread) End() error {
	for _, s := range t.servers {
		if err := s.End(); err != nil {
			return err
		}
	}
	return nil
}

// Left is Server.Left.
func (t *Spread) Left() []Left { return t.servers[0].Left }

// Unflushed is Server.Unflushed.
func (t *Spread) Unflushed() error { return t.servers[0].Unflushed }
