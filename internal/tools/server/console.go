package server

import (
	"context"
	"errors"
	"net"
	"strings"

	"hyperkv/engine"
	serverfamily "hyperkv/engine/server"
	"hyperkv/internal/client"
	"hyperkv/internal/slot"
	"hyperkv/internal/tools/console"
	"hyperkv/internal/topology"
	"hyperkv/netio"
	"hyperkv/resp"
	"hyperkv/shard"
)

// consoleHost is the server as its console sees it. Safe for concurrent use, except for Counters.
type consoleHost struct {
	*Server
	// commandStats and latencies are those of the last call of Counters, at which the engine had this activity.
	activity     uint64
	commandStats string
	latencies    []byte
}

var _ console.Server = (*consoleHost)(nil)

// Connect implements console.Server.
func (h *consoleHost) Connect(v console.Visitor) (net.Conn, error) {
	return h.net.Connect(netio.Relay{RemoteAddr: v.RemoteAddr, LocalAddr: v.LocalAddr, Near: v.Near})
}

// Verify implements console.Server.
func (h *consoleHost) Verify(name, password string) (accepted, needsPassword bool) {
	account := h.engine.Accounts.Find(name)
	if account == nil {
		return false, true
	}
	u := account.User()
	return u.Accepts([]byte(password)), !u.NoPassword()
}

// Access implements console.Server.
func (h *consoleHost) Access() console.Access {
	access := console.Access{Free: h.engine.Accounts.Free()}
	if err := h.engine.UsersUnknown(); err != nil {
		access.Closed = strings.TrimPrefix(err.Error(), "CLUSTERDOWN ")
	}
	for _, l := range h.net.Listeners() {
		switch tcp, isTCP := l.Addr.(*net.TCPAddr); {
		case l.TLS && h.engine.Params.String("tls-auth-clients") == "yes":
			access.Certificates = true
		case isTCP && (tcp.IP.IsLoopback() || tcp.IP.IsUnspecified()):
			access.Loopback = true
		}
	}
	return access
}

// Refusal implements console.Server.
func (h *consoleHost) Refusal(user string, words ...string) error {
	account := h.engine.Accounts.Find(user)
	if account == nil {
		return resp.ErrNoAuth
	}
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	command, err := h.engine.Table.Resolve(args)
	if err == nil && h.engine.MayRun(account, command, args) != nil {
		err = resp.Error("NOPERM User " + user + " has no permissions to run the '" + command.FullName() + "' command")
	}
	return err
}

// Databases implements console.Server.
func (h *consoleHost) Databases() int { return h.engine.Config().Databases }

// UserDatabases tells the console where a tenant begins.
func (h *consoleHost) UserDatabases(user string) (databases []int, confined bool) {
	account := h.engine.Accounts.Find(user)
	if account == nil {
		return nil, true
	}
	return account.User().Databases()
}

// Site implements console.Server.
func (h *consoleHost) Site() bool { return h.engine.Sites() != nil }

// Cluster implements console.Server.
func (h *consoleHost) Cluster() *topology.Status {
	if cluster := h.engine.Cluster(); cluster != nil {
		return cluster.Status()
	}
	return nil
}

// Locate implements console.Server.
func (h *consoleHost) Locate(key []byte) (shardIndex, group int) {
	router := h.engine.Shards.Router
	if router.Clustered() {
		group = router.Layout().GroupOf(slot.Of(key))
	}
	return router.IndexOf(key, shard.Hash(key)), group
}

// ConnectNode implements console.Server.
func (h *consoleHost) ConnectNode(ctx context.Context, id, user string, database int) (*client.Conn, error) {
	node, clustered := h.keeping.(*clusterNode)
	if !clustered {
		return nil, errors.New("this server is not a cluster node")
	}
	return node.Connect(ctx, id, engine.Caller{User: user, Database: database, Proto: 2, NoTouch: true})
}

// Counters implements console.Server. Adding up the statistics of all commands is the costly part, so an idle server skips it.
func (h *consoleHost) Counters() (info string, latencies []byte) {
	e := h.engine
	if activity := e.Activity(); activity != h.activity || h.latencies == nil {
		h.activity, h.commandStats, h.latencies = activity, serverfamily.Info(e, "commandstats"), serverfamily.LatencyHistograms(e)
	}
	return serverfamily.Info(e, "clients", "memory", "stats", "cpu", "keyspace") + h.commandStats, h.latencies
}
