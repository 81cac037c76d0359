package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"hyperkv/internal/client"
	"hyperkv/resp"
)

// replyBytesMax is the longest reply that is waited for.
const replyBytesMax = 1 << 20

// A Login is who a command is for the server. Without a name it is the default user, and without a
// password nobody logs in.
type Login struct {
	User, Password string
	// Optional says that a server without a password is used all the same, as for a password from the environment.
	Optional bool
	// EmptyPassword logs User in although Password is empty, as for a user with nopass.
	EmptyPassword bool
}

// A Server is where one is reached, as net.Dial takes it, and how TLS is spoken there, if it is.
type Server struct {
	Network, Address string
	TLS              *tls.Config
}

// Dial connects to a running server, and logs in if there is a password.
func Dial(ctx context.Context, s Server, who Login, patience time.Duration) (*client.Conn, error) {
	c, err := client.Dial(ctx, client.Options{
		Network: s.Network, Address: s.Address, TLS: s.TLS, User: who.User, Password: who.Password, PasswordOptional: who.Optional,
		EmptyPassword: who.EmptyPassword, Patience: patience, ReplyBytesMax: replyBytesMax,
	})
	var failed *client.IntroductionError
	if !errors.As(err, &failed) {
		return c, err
	}
	var refused resp.Error
	if errors.As(err, &refused) {
		return nil, fmt.Errorf("%s was answered with %q", failed.Command, "-"+string(refused))
	}
	return nil, fmt.Errorf("no reply to %s: %w", failed.Command, failed.Err)
}

// Ask sends a command and waits for its reply, which is valid until the next. Errors of the
// server are replies.
func Ask(c *client.Conn, words ...string) (resp.Value, error) {
	if err := c.Send(words...); err != nil {
		return resp.Value{}, err
	}
	v, err := c.Receive()
	if err != nil {
		err = fmt.Errorf("no reply to %s: %w", words[0], err)
	}
	return v, err
}

// Line is a reply of one line as the server has sent it.
func Line(v resp.Value) string { return string(v.Kind) + v.Text() }

// Ping logs in when there is a password, waits for PONG, and says how long all of it took.
func Ping(ctx context.Context, s Server, who Login, timeout time.Duration) (time.Duration, error) {
	start := time.Now()
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	c, err := Dial(ctx, s, who, timeout)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	reply, err := Ask(c, "PING")
	if s.TLS == nil && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)) {
		err = fmt.Errorf("%w: if clients speak TLS there, use --tls", err)
	}
	if err != nil {
		return 0, err
	}
	if Line(reply) != "+PONG" {
		return 0, fmt.Errorf("PING was answered with %q", Line(reply))
	}
	return time.Since(start), nil
}
