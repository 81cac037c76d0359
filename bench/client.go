package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/client"
)

// replyBytesMax bounds a reply to what is asked beside the load; INFO is the longest one.
const replyBytesMax = 16 << 20

// dialTarget opens a plain connection, for handshakes and everything else around the load.
func dialTarget(ctx context.Context, t Target, patience time.Duration) (*client.Conn, error) {
	return dialThrough(ctx, t, patience, nil)
}

// dialThrough is dialTarget with something between TLS, if it is spoken, and the socket.
func dialThrough(ctx context.Context, t Target, patience time.Duration, through func(net.Conn) net.Conn) (*client.Conn, error) {
	c, err := client.Dial(ctx, client.Options{
		TLS: t.TLS, Through: through,
		Network: t.Network, Address: t.Address, User: t.Username, Password: t.Password, PasswordOptional: t.PasswordOptional, Protocol: t.Protocol, Database: t.DB,
		Patience: patience, ReplyBytesMax: replyBytesMax,
	})
	var failed *client.IntroductionError
	var unreadable *client.UnreadableError
	if errors.As(err, &failed) && errors.As(err, &unreadable) {
		err = fmt.Errorf("%s: unreadable reply: %w", failed.Command, unreadable)
	}
	return c, err
}

// infoFields are those of a section of INFO; what the server does not know is simply absent.
func infoFields(c *client.Conn, section string) (map[string]string, error) {
	reply, err := c.Do("INFO", section)
	if err != nil {
		return nil, fmt.Errorf("INFO %s: %w", section, err)
	}
	fields := map[string]string{}
	for line := range strings.Lines(reply.Text()) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields, nil
}

// infoNumber is a field of INFO that has to be there.
func infoNumber(c *client.Conn, section, name string) (int64, error) {
	fields, err := infoFields(c, section)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(fields[name], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("INFO %s has no number for %s", section, name)
	}
	return n, nil
}
