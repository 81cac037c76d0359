package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/config"
	"hyperkv/internal/tools/remote"
	"hyperkv/resp"
)

// replyBytesMax bounds a reply. The longest is CLIENT LIST, with some 400 bytes for each client.
const replyBytesMax = 64 << 20

// A server is what one has said of itself. Immutable once it is part of an exam.
type server struct {
	at    remote.Server
	login remote.Login
	// nearby says that its address is one of this machine.
	nearby bool
	// node is its node_id, if it is part of a cluster.
	node string

	info fields
	// settings are nil if it does not tell them, and untold says why.
	settings *config.Config
	untold   error
	// ahead is by how much its clock is ahead of ours, give or take doubt.
	ahead, doubt time.Duration
}

// reportedSections of INFO hold no words of clients. Errorstats does: scripts make up errors.
var reportedSections = []string{"server", "clients", "memory", "persistence", "stats", "replication", "cpu", "commandstats",
	"cluster", "crdt", "storage", "keyspace", "tls", "hyperkv"}

var errOtherProduct = errors.New("it is not HyperKV")

// askServer learns the state and the settings of a HyperKV.
func (e *exam) askServer(ctx context.Context, at remote.Server, login remote.Login) (*server, error) {
	ctx, cancel := context.WithTimeout(ctx, e.patience())
	defer cancel()
	s, c, err := e.greet(ctx, at, login)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if s.info["server_name"] != "hyperkv" {
		return nil, errOtherProduct
	}
	v, err := c.Do(slices.Concat([]string{"INFO", "errorstats"}, reportedSections)...)
	if err != nil {
		return nil, err
	}
	if s.info = parseFields(v.Text(), "\n", ":"); s.info.is("cluster_enabled") {
		s.node = s.info["node_id"]
	}
	if v, s.untold = c.Do("CONFIG", "GET", "*"); s.untold == nil {
		s.settings = settingsOf(v.Elems)
	}
	return s, nil
}

// settingsOf are those in a reply to CONFIG GET, as far as this version knows them.
func settingsOf(pairs []resp.Value) *config.Config {
	c := config.Default()
	for i := 0; i+1 < len(pairs); i += 2 {
		_ = c.Adjust(pairs[i].Text(), pairs[i+1].Text(), "the server")
	}
	return c
}

// greet learns the version and the time of any server that speaks RESP. The caller closes the connection.
func (e *exam) greet(ctx context.Context, at remote.Server, login remote.Login) (*server, *client.Conn, error) {
	s := &server{at: at, login: login, nearby: true}
	c, err := e.connectFirst(ctx, s)
	if err != nil {
		return nil, nil, err
	}
	asked := e.Machine.Now()
	v, err := c.Do("INFO", "server")
	if err != nil {
		c.Close()
		return nil, nil, err
	}
	s.info, s.doubt = parseFields(v.Text(), "\n", ":"), e.Machine.Now().Sub(asked)/2
	if micros := s.info.number("server_time_usec"); micros > 0 {
		s.ahead = time.UnixMicro(micros).Sub(asked.Add(s.doubt))
	}
	return s, c, nil
}

// connectFirst tries the addresses of a server's name, and leaves it with the one that has answered: all that is asked
// later goes to the same server.
func (e *exam) connectFirst(ctx context.Context, s *server) (c *client.Conn, err error) {
	if s.at.Network != "tcp" {
		return e.connect(ctx, s)
	}
	addresses, err := e.resolve(ctx, s.at.Address)
	for _, address := range addresses {
		s.at.Address, s.nearby = address, e.Machine.has(address)
		var failed error
		if c, failed = e.connect(ctx, s); failed == nil {
			return c, nil
		}
		if err == nil || notConnected(err) { // a refusal of the server says more
			err = failed
		}
	}
	return nil, err
}

func (e *exam) connect(ctx context.Context, s *server) (*client.Conn, error) {
	return client.Dial(ctx, client.Options{Network: s.at.Network, Address: s.at.Address, TLS: s.at.TLS,
		User: s.login.User, Password: s.login.Password, PasswordOptional: s.login.Optional, Patience: e.patience(), ReplyBytesMax: replyBytesMax})
}

// notConnected says that an error is from before there was a connection.
func notConnected(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	_, unresolved := errors.AsType[*net.DNSError](err)
	return ok && op.Op == "dial" || unresolved
}

// resolve turns a host with its port into addresses with that port; at least one, or an error.
func (e *exam) resolve(ctx context.Context, target string) (addresses []string, err error) {
	host, port, err := net.SplitHostPort(target)
	if err != nil {
		return nil, err
	}
	if !isName(host) {
		return []string{target}, nil
	}
	ips, err := e.Resolver.LookupHost(ctx, host)
	if len(ips) == 0 {
		return nil, cmp.Or(err, error(&net.DNSError{Name: host, Err: "no such host"}))
	}
	for _, ip := range ips {
		addresses = append(addresses, net.JoinHostPort(ip, port))
	}
	return addresses, nil
}

func isName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil
}

// version is the product and its version.
func (s *server) version() string {
	for _, product := range []string{"HyperKV", "Valkey", "Dragonfly", "Redis"} {
		if version := s.info[strings.ToLower(product)+"_version"]; version != "" {
			return fmt.Sprintf("%s %.40s", product, version)
		}
	}
	return "an unknown product"
}

// fields are values by name, as in INFO, CLIENT LIST and /proc.
type fields map[string]string

func parseFields(text, between, within string) fields {
	f := fields{}
	for part := range strings.SplitSeq(text, between) {
		if name, value, ok := strings.Cut(part, within); ok {
			f[name] = strings.TrimSpace(value)
		}
	}
	return f
}

// number is 0 where there is none. One that ends with kB is given in bytes.
func (f fields) number(name string) int64 {
	digits, kilo := strings.CutSuffix(f[name], " kB")
	n, _ := strconv.ParseInt(digits, 10, 64)
	if kilo {
		return n << 10
	}
	return n
}

func (f fields) is(name string) bool { return f[name] == "1" }

// numbered returns the values of names such as db0 and db1, which are fields themselves, by their numbers.
func (f fields) numbered(prefix string) map[int]fields {
	all := map[int]fields{}
	for name, value := range f {
		if digits, ok := strings.CutPrefix(name, prefix); ok {
			if n, err := strconv.Atoi(digits); err == nil {
				all[n] = parseFields(value, ",", "=")
			}
		}
	}
	return all
}
