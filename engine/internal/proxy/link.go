package proxy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"syscall"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/client"
	"hyperkv/internal/longcopy"
	"hyperkv/resp"
)

var (
	errUndecided  = errors.New("the leader has not answered")
	errUnreached  = errors.New("the leader's client port is unreachable")
	errTurnedAway = errors.New("the shard is being loaded, or its slots are being moved")
	errHandedBack = errors.New("the leader has handed the blocked command back")
)

// lookEvery is how often one who waits for a reply looks whether the node still leads.
const lookEvery = 100 * time.Millisecond

// A link is a connection to a node. It belongs to one job, one session, or the pool.
type link struct {
	proxy     *Proxy
	to        Target
	conn      *client.Conn // nil once it is closed
	elsewhere []byte       // the reply that turns an errand away
	caller    engine.Caller
	// clean says that the node has no watch there that is of no use, and turns nothing away because of the past.
	clean     bool
	idleSince time.Time
	// halfClosed reports whether the link has withdrawn a wait, and so can send nothing more.
	halfClosed bool
}

// link takes one from the pool, or makes one.
func (p *Proxy) link(ctx context.Context, to Target) (*link, error) {
	for l := p.pool.take(to); l != nil; l = p.pool.take(to) {
		if l.usable() {
			return l, nil
		}
		l.close()
	}
	l, err := p.dial(ctx, to)
	if err != nil {
		return nil, p.unreached(to, err)
	}
	return l, nil
}

// unreached is called when a node cannot be dialled, or a link to it has fallen silent. The idle links would fare no better.
func (p *Proxy) unreached(to Target, cause error) error {
	for l := p.pool.take(to); l != nil; l = p.pool.take(to) {
		l.close()
	}
	if p.o.Unreached != nil {
		p.o.Unreached()
	}
	return fmt.Errorf("%w: %w", errUnreached, cause)
}

// Reach returns nil if a node's port accepts a connection.
func (p *Proxy) Reach(ctx context.Context, to Target) error {
	l, err := p.dial(ctx, to)
	if err == nil {
		l.close()
	}
	return err
}

// Connect opens a connection to a node that acts for a caller, as a forwarded command does. The connection belongs to
// whoever has asked for it. Its ELSEWHERE errors contain the node's token, and must not be shown to users.
func (p *Proxy) Connect(ctx context.Context, to Target, caller engine.Caller) (*client.Conn, error) {
	l, err := p.dial(ctx, to)
	if err != nil {
		return nil, err
	}
	l.conn.SetPatience(p.patience())
	var reply resp.Value
	if _, err = l.conn.Write(l.introduction(caller)); err == nil {
		reply, err = l.conn.Receive()
	}
	if err = cmp.Or(err, reply.Err()); err != nil {
		l.close()
		return nil, err
	}
	return l.conn, nil
}

func (p *Proxy) dial(ctx context.Context, to Target) (*link, error) {
	o := client.Options{Network: "tcp", Address: to.Address, Patience: p.patience(), Silence: time.Duration(silencePatiences * float64(p.patience()))}
	if p.o.Source != nil {
		o.Source = p.o.Source()
	}
	if to.TLS {
		if o.TLS = p.o.TLS(); o.TLS == nil {
			return nil, fmt.Errorf("%s speaks only TLS, and this node has no certificates", to.Address)
		}
	}
	conn, err := client.Dial(context.WithoutCancel(ctx), o)
	if err != nil {
		return nil, err
	}
	conn.SetPatience(lookEvery)
	return &link{proxy: p, to: to, conn: conn, elsewhere: []byte("-" + engine.Elsewhere(to.Token) + "\r\n")}, nil
}

// usable keeps a write from becoming undecided on a connection that has ended long ago.
func (l *link) usable() bool { return l.conn != nil && l.conn.Quiet() }

func (l *link) close() {
	if l.conn != nil {
		_ = l.conn.Close()
		l.conn = nil
	}
}

// Release implements engine.Pin.
func (l *link) Release() {
	l.clean = false
	l.proxy.pool.put(l)
}

func (l *link) leads(e *engine.Errand) bool {
	leader, _ := l.proxy.o.Leader(groupOf(l.proxy.o.Router.Layout(), e))
	return leader == l.to
}

// exchange sends errands and reads their replies. Those that have none afterwards have not run, or only read,
// unless the error is errUndecided.
func (l *link) exchange(ctx context.Context, caller engine.Caller, errands []*engine.Errand) error {
	conn := l.conn
	watching := context.AfterFunc(ctx, func() { _ = conn.Close() }) // a blocked command must not pop for nobody
	err := l.converse(caller, errands)
	if !watching() || l.halfClosed || err != nil && err != errHandedBack {
		l.close()
	}
	if errors.Is(err, syscall.ETIMEDOUT) {
		err = l.proxy.unreached(l.to, err)
	}
	var refused resp.Error
	if err != nil && err != errHandedBack && !errors.As(err, &refused) && slices.ContainsFunc(errands, func(e *engine.Errand) bool {
		return e.Reply == nil && (e.Kind == engine.ErrandWrite || e.Kind == engine.ErrandExec)
	}) {
		return fmt.Errorf("%w: %w", errUndecided, err)
	}
	return err
}

// converse returns a resp.Error if the node has refused the caller, and so run nothing.
func (l *link) converse(caller engine.Caller, errands []*engine.Errand) error {
	request := l.introduction(caller)
	introduces := request != nil
	for _, e := range errands {
		if e.Wait != nil {
			request = appendWait(request, e.Wait)
		}
		request = longcopy.Append(request, e.Request)
		if e.Epilogue != nil {
			request = append(request, e.Epilogue.Request...)
		}
	}
	l.conn.SetPatience(l.proxy.patience())
	if _, err := l.conn.Write(request); err != nil {
		return err
	}
	l.conn.SetPatience(lookEvery)
	if introduces {
		if reply, err := l.receive(errands[0]); err != nil {
			return err
		} else if reply[0] == '-' {
			return resp.Error(bytes.TrimSpace(reply[1:]))
		}
	}
	for _, e := range errands {
		var reply []byte
		commands := e.Commands
		if e.Wait != nil {
			commands++
		}
		for range commands {
			var err error
			if reply, err = l.receive(e); err != nil {
				return err
			}
		}
		if l.takeBack(e, reply) {
			l.clean = false
			return errHandedBack
		}
		if !bytes.Equal(reply, l.elsewhere) {
			e.Reply = longcopy.Keep(reply)
		}
		l.clean = l.clean && e.Reply != nil && e.Kind != engine.ErrandExec // which may select a database
		if e.Epilogue != nil {
			reply, err := l.receive(e)
			if err != nil {
				return err
			}
			e.Epilogue.Reply, l.clean = bytes.Clone(reply), l.clean && reply[0] != '-'
		}
	}
	return nil
}

// introduction is what the node has to hear first, nil for nothing.
func (l *link) introduction(c engine.Caller) []byte {
	if l.clean && l.caller == c {
		return nil
	}
	word := "AS"
	if !l.clean {
		word = "ANEW"
	}
	l.clean, l.caller = true, c
	return resp.AppendCommandString(nil, "CLUSTER", "PROXY", word, l.to.Token, c.User,
		strconv.Itoa(c.Database), strconv.Itoa(c.Proto), engine.ReadLevels[c.Level], strconv.FormatBool(c.NoTouch))
}

// receive waits for a reply as long as the node leads the errand's group, and for the Patience after that.
func (l *link) receive(e *engine.Errand) ([]byte, error) {
	for deposed := time.Duration(0); ; deposed += lookEvery {
		if err := l.passOnWithdrawal(e); err != nil {
			return nil, err
		}
		reply, err := l.conn.ReceiveRaw()
		if !errors.Is(err, os.ErrDeadlineExceeded) || deposed >= l.proxy.patience() {
			return reply, err
		}
		if l.leads(e) {
			deposed = 0
		}
	}
}
