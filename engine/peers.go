package engine

import "time"

// Peers are the servers to which MIGRATE moves keys. Safe for concurrent use.
type Peers interface {
	// Errand runs f, which may Dial and use shards: the server does not end before f has returned.
	// When it is about to, it closes ending, and every connection. After that there is only an error.
	Errand(f func(ending <-chan struct{}) error) error
	// Dial connects to a server. A connection that was left to the peers by who used the same
	// login may be taken again: known says so, and that it may have been closed meanwhile.
	// Nothing on it may take longer than patience.
	Dial(host string, port int, login string, patience time.Duration) (p Peer, known bool, err error)
	// Kept is how many connections nobody uses at present.
	Kept() int
}

// A Peer is a connection to another server. It belongs to one goroutine.
type Peer interface {
	// Send sends a command, at the latest with the next Receive.
	Send(args ...[]byte) error
	// Receive returns the next reply, which must be a short one: its line, the first byte of
	// which says what it is. It is borrowed until the next.
	Receive() (line []byte, err error)
	// Done gives the connection back, for others to use if there is nothing left on it.
	Done(reusable bool)
}

// SetPeers says how other servers are reached.
func (e *Engine) SetPeers(p Peers) { e.peers.Store(&p) }

// Peers is how other servers are reached, nil if there is no way.
func (e *Engine) Peers() Peers {
	if p := e.peers.Load(); p != nil {
		return *p
	}
	return nil
}
