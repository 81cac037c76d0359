package migrate

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"hyperkv/internal/client"
)

const (
	// peersIdle is how many connections are kept while nobody uses them, each for
	// peerIdleFor at most. What is beyond is closed.
	peersIdle   = 64
	peerIdleFor = 10 * time.Second
	// peerLineMax bounds a reply.
	peerLineMax = 16 << 10
)

// errPeersClosed says that no other server is spoken to any more.
var errPeersClosed = errors.New("the server is ending")

// Peers are connections to other servers, for a server that sends them single keys. They are
// kept for a while: keys rarely go alone. Safe for concurrent use.
type Peers struct {
	ctx     context.Context
	stop    context.CancelFunc
	errands sync.WaitGroup

	mu     sync.Mutex // guards what follows
	closed bool
	idle   []*Peer // the longest idle first
}

// NewPeers has no connection yet. Close it when done.
func NewPeers() *Peers {
	p := &Peers{}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// Errand runs f and returns what it does. Close closes ending, makes the connections of f fail and
// waits for it; after that nothing is run.
func (p *Peers) Errand(f func(ending <-chan struct{}) error) error {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return errPeersClosed
	}
	p.errands.Add(1)
	p.mu.Unlock()
	defer p.errands.Done()
	return f(p.ctx.Done())
}

// Close ends all connections and waits for the errands.
func (p *Peers) Close() {
	p.mu.Lock()
	p.closed = true
	idle := p.idle
	p.idle = nil
	p.mu.Unlock()
	p.stop()
	for _, peer := range idle {
		peer.conn.Close()
	}
	p.errands.Wait()
}

// Dial connects to a server, or takes a connection to it that is idle and was used with the same
// login: known says so. The server may be silent for as long as patience. secure is how TLS is
// spoken with it, nil without.
func (p *Peers) Dial(host string, port int, secure *tls.Config, login string, patience time.Duration) (peer *Peer, known bool, err error) {
	where := peerPlace{net.JoinHostPort(host, strconv.Itoa(port)), secure, login}
	if peer := p.takeIdle(where); peer != nil {
		peer.conn.SetPatience(patience)
		return peer, true, nil
	}
	conn, err := client.Dial(p.ctx, client.Options{Network: "tcp", Address: where.address, TLS: secure, Patience: patience})
	if err != nil {
		return nil, false, err
	}
	peer = &Peer{conn: conn, peers: p, where: where}
	peer.in = bufio.NewReaderSize(conn, peerLineMax)
	peer.out = bufio.NewWriterSize(conn, writeBytes)
	return peer, false, nil
}

// Kept is how many connections nobody uses at present.
func (p *Peers) Kept() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.idle)
}

func (p *Peers) takeIdle(where peerPlace) *Peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := len(p.idle) - 1; i >= 0; i-- {
		if peer := p.idle[i]; peer.where == where {
			p.drop(i)
			peer.timer.Stop()
			return peer
		}
	}
	return nil
}

// drop takes a connection off the idle ones. mu is held.
func (p *Peers) drop(i int) {
	copy(p.idle[i:], p.idle[i+1:])
	p.idle[len(p.idle)-1] = nil
	p.idle = p.idle[:len(p.idle)-1]
}

// keep makes a connection idle.
func (p *Peers) keep(peer *Peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		peer.conn.Close()
		return
	}
	if len(p.idle) == peersIdle {
		p.idle[0].timer.Stop()
		p.idle[0].conn.Close()
		p.drop(0)
	}
	p.idle = append(p.idle, peer)
	peer.timer = time.AfterFunc(peerIdleFor, func() { p.expire(peer) })
}

// expire closes a connection that has been idle for too long, unless somebody has just taken it.
func (p *Peers) expire(peer *Peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, other := range p.idle {
		if other == peer {
			p.drop(i)
			peer.conn.Close()
			return
		}
	}
}

// A peerPlace is where a connection leads, and as whom: with other certificates it is another.
type peerPlace struct {
	address string
	tls     *tls.Config
	login   string
}

// A Peer is a connection to another server. It belongs to one goroutine.
type Peer struct {
	conn    *client.Conn
	peers   *Peers
	where   peerPlace
	in      *bufio.Reader
	out     *bufio.Writer
	command []byte
	timer   *time.Timer // while it is idle
}

// Send sends a command, at the latest with the next Receive. Large arguments are not copied.
func (p *Peer) Send(args ...[]byte) error {
	p.command = header(p.command[:0], '*', len(args))
	for _, arg := range args {
		p.command = header(p.command, '$', len(arg))
		if len(arg) < writeBytes {
			p.command = append(p.command, arg...)
		} else {
			if _, err := p.out.Write(p.command); err != nil {
				return err
			}
			if _, err := p.out.Write(arg); err != nil {
				return err
			}
			p.command = p.command[:0]
		}
		p.command = append(p.command, '\r', '\n')
	}
	_, err := p.out.Write(p.command)
	return err
}

func header(to []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(to, kind), int64(n), 10), '\r', '\n')
}

// errLongReply is about a reply that is no short line.
var errLongReply = errors.New("the server answers something else than a line")

// Receive returns the line of the next reply, borrowed until the next. No command that is sent
// here has a longer one.
func (p *Peer) Receive() (line []byte, err error) {
	if err := p.out.Flush(); err != nil {
		return nil, err
	}
	line, err = p.in.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	if len(line) < 3 || line[len(line)-2] != '\r' || line[0] != '+' && line[0] != '-' && line[0] != ':' {
		return nil, errLongReply
	}
	return line[:len(line)-2], nil
}

// Done gives the connection back, for others to use if there is nothing left on it.
func (p *Peer) Done(reusable bool) {
	if !reusable || p.in.Buffered() > 0 || p.out.Buffered() > 0 {
		p.conn.Close()
		return
	}
	p.peers.keep(p)
}
