package client

import (
	"context"
	"crypto/tls"
	"net"
	"strconv"
	"strings"
	"syscall"
	"time"

	"hyperkv/internal/openfiles"
	"hyperkv/internal/tlsconfig"
)

// Options say which server is connected to, and as whom.
type Options struct {
	Network, Address string      // as net.Dial takes them
	TLS              *tls.Config // nil without
	Source           net.Addr    // the local address; nil for any
	// Through puts something between TLS and the socket, if both are there.
	Through func(socket net.Conn) net.Conn

	// User and Password log in if there is a password; without a user it is the default one.
	User, Password string
	// PasswordOptional goes on without a login if the server says that it has no password.
	PasswordOptional bool
	// EmptyPassword logs in also with an empty Password.
	EmptyPassword bool
	// Protocol is the version of RESP that is asked for; 0 leaves it at what the server begins with.
	Protocol int
	Database int

	// Patience is how long the server may be silent: before it accepts the connection, takes
	// what is sent, or goes on with a reply. 0 is for ever.
	Patience time.Duration
	// ReplyBytesMax bounds a reply, if it is not 0.
	ReplyBytesMax int
	// Silence, unless 0, ends a TCP connection when the server's machine has acknowledged nothing for about so long. A server
	// that is only busy is not concerned.
	Silence time.Duration
}

// Dial connects to a server and introduces itself. When ctx is over, now or later, whoever waits
// for the server gets an error, as if it had been silent for too long.
func Dial(ctx context.Context, o Options) (*Conn, error) {
	dialer := net.Dialer{Timeout: o.Patience, LocalAddr: o.Source}
	if o.Silence > 0 {
		dialer.KeepAliveConfig = net.KeepAliveConfig{Enable: true, Idle: o.Silence, Interval: time.Second, Count: 2}
	}
	dialer.Control = func(_, _ string, socket syscall.RawConn) error {
		if err := openfiles.CheckSocket(socket); err != nil || o.Silence <= 0 {
			return err
		}
		return boundRetransmission(socket, o.Silence)
	}
	socket, err := dialer.DialContext(ctx, o.Network, o.Address)
	if err != nil {
		return nil, err
	}
	if o.TLS != nil {
		if socket, err = shakeHands(ctx, socket, o); err != nil {
			return nil, err
		}
	}
	c := newConn(ctx, socket)
	c.patience, c.replyBytesMax = o.Patience, o.ReplyBytesMax
	if err := c.introduce(o); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// shakeHands begins to speak TLS on a socket, which it closes if that is not possible.
func shakeHands(ctx context.Context, socket net.Conn, o Options) (net.Conn, error) {
	if o.Patience > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Patience)
		defer cancel()
	}
	if o.Through != nil {
		socket = o.Through(socket)
	}
	secure := tls.Client(socket, o.TLS)
	if err := secure.HandshakeContext(ctx); err != nil {
		socket.Close()
		return nil, tlsconfig.OfServer(err)
	}
	return secure, nil
}

// An IntroductionError says which command of the introduction failed. What the server answered,
// if it did, is a resp.Error in it.
type IntroductionError struct {
	Command string // without what is secret
	Err     error
}

func (e *IntroductionError) Error() string { return e.Command + ": " + e.Err.Error() }
func (e *IntroductionError) Unwrap() error { return e.Err }

// hasNoPassword reports whether AUTH was refused because the server needs none, in the words of Redis 6 or before.
func hasNoPassword(err error) bool {
	return strings.Contains(err.Error(), "without any password configured") || strings.Contains(err.Error(), "no password is set")
}

func (c *Conn) introduce(o Options) error {
	if o.Password != "" || o.EmptyPassword {
		login := []string{"AUTH", o.Password}
		if o.User != "" {
			login = []string{"AUTH", o.User, o.Password}
		}
		if _, err := c.Do(login...); err != nil && !(o.PasswordOptional && hasNoPassword(err)) {
			return &IntroductionError{"AUTH", err}
		}
	}
	if o.Protocol != 0 {
		if _, err := c.Do("HELLO", strconv.Itoa(o.Protocol)); err != nil {
			return &IntroductionError{"HELLO " + strconv.Itoa(o.Protocol), err}
		}
	}
	if o.Database != 0 {
		if _, err := c.Do("SELECT", strconv.Itoa(o.Database)); err != nil {
			return &IntroductionError{"SELECT " + strconv.Itoa(o.Database), err}
		}
	}
	return nil
}
