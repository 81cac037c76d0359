package engine

import "hyperkv/resp"

// A Listener subscribes inside the process, without a socket. It is a session like any other,
// whose loop is the goroutine that owns the Listener: that calls Look whenever Woken says so,
// and takes messages with Next. What it does not take is bounded like what a client does not read.
type Listener struct {
	loop    *Loop
	session *Session
	wake    chan struct{}
	queue   []byte // what was not taken
	taken   int    // bytes of queue that were
	closed  bool
}

// NewListener opens a session that subscribes to names. An error is why it can not. Close it
// when done.
func (e *Engine) NewListener(kind ChannelKind, names ...string) (*Listener, error) {
	n := &Listener{wake: make(chan struct{}, 1)}
	n.loop = e.NewLoop(-1, func() {
		select {
		case n.wake <- struct{}{}:
		default:
		}
	})
	s, err := n.loop.Open((*listenerOutlet)(n), ConnInfo{})
	if err != nil {
		n.loop.Close()
		return nil, err
	}
	s.authenticated = true
	s.cluster.confirmLogin()
	s.SetProto(3)
	n.session = s
	for _, name := range names {
		if err := s.Subscribe(kind, []byte(name)); err != nil {
			n.Close()
			return nil, err
		}
	}
	return n, nil
}

// Woken delivers when Look is to be called. Any goroutine may ask for it.
func (n *Listener) Woken() <-chan struct{} { return n.wake }

// Look takes in what was published. It says whether the session is still there: it ends when
// too much was not taken, and when somebody ends it as a client.
func (n *Listener) Look() bool {
	if !n.closed {
		n.loop.Woken()
	}
	return !n.closed
}

// Next takes the next message: its kind, the pattern if it has one, the channel and the text,
// which belong to the caller.
func (n *Listener) Next() (message []resp.Value, ok bool) {
	if n.taken == len(n.queue) {
		return nil, false
	}
	v, size, err := resp.ReadValue(n.queue[n.taken:])
	if err != nil || size == 0 {
		return nil, false
	}
	if n.taken += size; n.taken == len(n.queue) || n.taken > listenerTakenMax && 2*n.taken > len(n.queue) {
		n.queue, n.taken = append([]byte(nil), n.queue[n.taken:]...), 0 // messages borrow from the old one
	}
	return v.Elems, true
}

// listenerTakenMax is how much that was taken may lie before what was not.
const listenerTakenMax = 64 << 10

// Close ends the session.
func (n *Listener) Close() {
	if !n.closed {
		n.closed = true
		n.session.Closed(nil)
	}
	n.loop.Close()
}

// listenerOutlet is the Listener as its session sees it.
type listenerOutlet Listener

func (n *listenerOutlet) Write(p []byte)            { n.queue = append(n.queue, p...) }
func (n *listenerOutlet) WriteAnyway(p []byte)      { n.Write(p) }
func (n *listenerOutlet) Unsent() int               { return len(n.queue) - n.taken }
func (n *listenerOutlet) NotifyDrained(int, func()) {}
func (n *listenerOutlet) Close() {
	if !n.closed {
		n.closed = true
		n.session.Closed(nil)
	}
}
