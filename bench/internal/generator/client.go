package generator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"hyperkv/internal/client"
)

// ReplyBytesMax bounds a reply to what is asked beside the load; INFO is the longest one.
const ReplyBytesMax = 16 << 20

// Dial opens a plain connection, for handshakes and everything else around the load.
func Dial(ctx context.Context, t Target, patience time.Duration) (*client.Conn, error) {
	return dialThrough(ctx, t, patience, nil)
}

// dialThrough is dial with something between TLS, if it is spoken, and the socket.
func dialThrough(ctx context.Context, t Target, patience time.Duration, through func(net.Conn) net.Conn) (*client.Conn, error) {
	c, err := client.Dial(ctx, client.Options{
		TLS: t.TLS, Through: through,
		Network: t.Network, Address: t.Address, User: t.Username, Password: t.Password, PasswordOptional: t.PasswordOptional, Protocol: t.Protocol, Database: t.DB,
		Patience: patience, ReplyBytesMax: ReplyBytesMax,
	})
	var failed *client.IntroductionError
	var unreadable *client.UnreadableError
	if errors.As(err, &failed) && errors.As(err, &unreadable) {
		err = fmt.Errorf("%s: unreadable reply: %w", failed.Command, unreadable)
	}
	return c, err
}
