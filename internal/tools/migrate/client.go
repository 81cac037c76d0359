package migrate

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"hyperkv/internal/client"
	"hyperkv/resp"
)

// An Address says where a server is, and who asks it.
type Address struct {
	// Host is HOST:PORT, or the path of a Unix socket.
	Host           string
	User, Password string
	TLS            *tls.Config // nil without
	// Patience is how long the server may be silent; 0 for the default.
	Patience time.Duration
	// PasswordOptional says that a server without a password is used all the same.
	PasswordOptional bool
}

// patienceDefault is how long a server may be silent.
const patienceDefault = time.Minute

// dial connects and logs in.
func dial(ctx context.Context, a Address) (*client.Conn, error) {
	network := "tcp"
	if strings.Contains(a.Host, "/") {
		network = "unix"
	} else if _, _, err := net.SplitHostPort(a.Host); err != nil {
		return nil, fmt.Errorf("%q is not HOST:PORT: %w", a.Host, err)
	}
	if a.Patience <= 0 {
		a.Patience = patienceDefault
	}
	c, err := client.Dial(ctx, client.Options{
		Network: network, Address: a.Host, TLS: a.TLS, User: a.User, Password: a.Password, PasswordOptional: a.PasswordOptional, Patience: a.Patience,
	})
	var failed *client.IntroductionError
	if errors.As(err, &failed) {
		err = fmt.Errorf("%s: %s: %w", a.Host, failed.Command, whatServerDid(failed.Err))
	}
	return c, err
}

// runCommand runs a command and returns its reply; an error reply is an error.
func runCommand(c *client.Conn, args ...string) (resp.Value, error) {
	v, err := c.Do(args...)
	for isRateLimit(err) {
		time.Sleep(ratePause)
		v, err = c.Do(args...)
	}
	return v, whatServerDid(err)
}

// whatServerDid says of an error of a connection what the server did, if it is the one to ask.
func whatServerDid(err error) error {
	var late net.Error
	switch {
	case errors.As(err, &late) && late.Timeout():
		return errors.New("the server is silent")
	case err == io.EOF, errors.Is(err, syscall.EPIPE), errors.Is(err, syscall.ECONNRESET):
		return errors.New("the server has closed the connection")
	}
	return err
}
