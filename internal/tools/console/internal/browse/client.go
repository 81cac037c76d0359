package browse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/quantity"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

const (
	// replyBytesMax bounds a reply. A longer reply ends its connection, with errLongReply.
	replyBytesMax = 16 << 20
	patience      = 10 * time.Second
)

var (
	// ErrConflict wraps the errors of edits that would have overwritten another client's change.
	ErrConflict = errors.New("nothing was changed")
	// ErrRequest wraps the errors of requests that are malformed.
	ErrRequest = errors.New("invalid request")

	errLongReply     = errors.New("the reply is longer than " + quantity.Bytes(replyBytesMax))
	errLeaderChanged = errors.New("the shard's leader has changed: try again")
)

// A Target is a server or a cluster, as one user reaches it.
type Target struct {
	// Cluster is nil for a single server.
	Cluster *topology.Status
	Site    bool
	Locate  func(key []byte) (shard, group int)
	// Allows reports whether the user may run a command. Optional commands are not tried otherwise, to keep the ACL log clean.
	Allows func(args ...string) bool
	// Dial connects to the console's own server, and DialNode to a node of the cluster.
	Dial     func() (*client.Conn, error)
	DialNode func(node string, database int) (*client.Conn, error)
}

// A Client has the connections of one request, which use one database. Owned by the request's goroutine.
type Client struct {
	Target
	ctx      context.Context
	database int
	conns    map[string]*client.Conn // by node; "" is the console's own server
}

// NewClient returns a client whose connections are closed when ctx ends.
func NewClient(ctx context.Context, t Target) *Client {
	return &Client{Target: t, ctx: ctx, conns: map[string]*client.Conn{}}
}

// Local runs a command on the console's own server. The reply is valid until the next command.
func (c *Client) Local(args ...string) (resp.Value, error) { return leader{Client: c}.do(args...) }

// A leader is the server that has the keys of a Raft group, or the single server.
type leader struct {
	*Client
	node string
	// observed, if not nil, gets each command that succeeds.
	observed *observed
}

func (c *Client) leaderOf(group int) (leader, error) {
	switch {
	case c.Cluster == nil:
		return leader{Client: c}, nil
	case group >= len(c.Cluster.Leaders) || c.Cluster.Leaders[group] == "":
		return leader{}, fmt.Errorf("shard %d has no leader", group)
	}
	return leader{Client: c, node: c.Cluster.Leaders[group]}, nil
}

func (l leader) connect() (conn *client.Conn, err error) {
	if conn = l.conns[l.node]; conn != nil {
		return conn, nil
	}
	if l.node == "" {
		conn, err = l.Dial()
	} else {
		conn, err = l.DialNode(l.node, l.database)
	}
	if err != nil {
		return nil, err
	}
	context.AfterFunc(l.ctx, func() { conn.Close() })
	conn.SetPatience(patience)
	conn.SetReplyBytesMax(replyBytesMax + 1<<10) // a value of that size has a header too
	if l.node == "" && l.database != 0 {
		_, err = conn.Do("SELECT", strconv.Itoa(l.database))
	}
	if err == nil && l.node == "" && l.Allows("CLIENT", "NO-TOUCH", "ON") {
		_, _ = conn.Do("CLIENT", "NO-TOUCH", "ON") // without it, looking at a key counts as an access
	}
	if err == nil {
		l.conns[l.node] = conn
	}
	return conn, err
}

// do runs a command. The reply is valid until the next command.
func (l leader) do(args ...string) (v resp.Value, err error) {
	reply, err := l.doRaw(args...)
	if err == nil {
		v, _, err = resp.ReadValue(reply)
	}
	return v, err
}

// doRaw is do for the bytes of a reply that is not an error.
func (l leader) doRaw(args ...string) (reply []byte, err error) {
	conn, err := l.connect()
	if err != nil {
		return nil, err
	}
	if err = conn.Send(args...); err == nil {
		reply, err = conn.ReceiveRaw()
	}
	if err != nil {
		conn.Close()
		delete(l.conns, l.node)
		if _, long := errors.AsType[*client.UnreadableError](err); long {
			return nil, errLongReply
		}
		return nil, fmt.Errorf("no reply to %s, which may or may not have run: %w", args[0], err)
	}
	switch {
	case bytes.HasPrefix(reply, []byte("-ELSEWHERE")): // which has the node's secret token
		return nil, errLeaderChanged
	case reply[0] == '-':
		return nil, resp.Error(bytes.TrimSpace(reply[1:]))
	case l.observed != nil:
		l.observed.add(args, reply)
	}
	return reply, nil
}

// scalars is a reply of which the strings and numbers are read one by one, whatever arrays they are in. Parsing the
// whole reply instead makes a scan spend most of its time on allocation.
type scalars []byte

// next returns the zero value at the end. A string is borrowed from the reply.
func (s *scalars) next() resp.Value {
	for len(*s) > 0 && (*s)[0] == '*' {
		_, *s, _ = bytes.Cut(*s, []byte("\r\n"))
	}
	v, n, err := resp.ReadValue(*s)
	if err != nil || n == 0 {
		n = len(*s)
	}
	*s = (*s)[n:]
	return v
}

// optional runs a command if the user may, and reports whether there is a reply.
func (l leader) optional(args ...string) (resp.Value, bool) {
	if !l.Allows(args...) {
		return resp.Value{}, false
	}
	v, err := l.do(args...)
	return v, err == nil
}

// open returns the leader of a key.
func (c *Client) open(database int, key []byte) (leader, error) {
	if err := c.use(database); err != nil {
		return leader{}, err
	}
	_, group := c.Locate(key)
	return c.leaderOf(group)
}

func (c *Client) use(database int) error {
	if c.database = database; database < 0 {
		return fmt.Errorf("%w: there is no database %d", ErrRequest, database)
	}
	return nil
}

// at returns an element of an array, or the zero value if the array is too short.
func at(v resp.Value, i int) resp.Value {
	if i < len(v.Elems) {
		return v.Elems[i]
	}
	return resp.Value{}
}

// Field returns the value of a name in an array of names and values.
func Field(v resp.Value, name string) resp.Value {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if string(v.Elems[i].Str) == name {
			return v.Elems[i+1]
		}
	}
	return resp.Value{}
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
