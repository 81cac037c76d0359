package sentinel

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"
	"time"

	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// The commands with which a client sets up its connection, and finds out what it is connected to.

const (
	errNoPassword resp.Error = "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"
	errClientName resp.Error = "ERR Client names cannot contain spaces, newlines or special characters."
)

var clientCommands = map[string]command{
	"id":       {arity: 2, run: func(c *client, _ [][]byte) error { return c.reply.Int(c.id) }},
	"getname":  {arity: 2, run: (*client).getName},
	"setname":  {arity: 3, run: (*client).setName},
	"setinfo":  {arity: 4, run: (*client).setInfo},
	"tracking": {arity: -3, run: (*client).acceptSwitch},
	"no-evict": {arity: 3, run: (*client).acceptSwitch},
	"help":     {arity: 2, run: help("CLIENT", "GETNAME", "ID", "NO-EVICT (ON|OFF)", "SETINFO <option> <value>", "SETNAME <name>", "TRACKING (ON|OFF) [<option> ...]")},
}

// AUTH [username] password
func (c *client) auth(args [][]byte) error {
	user := []byte("default")
	switch {
	case len(args) > 3:
		return resp.ErrSyntax
	case len(args) == 3:
		user = args[1]
	case c.server.o.Password == "":
		return errNoPassword
	}
	if err := c.login(user, args[len(args)-1]); err != nil {
		return err
	}
	return c.reply.OK()
}

func (c *client) login(user, password []byte) error {
	o := &c.server.o
	given, wanted := sha256.Sum256(password), sha256.Sum256([]byte(o.Password))
	if string(user) != o.User || o.Password != "" && subtle.ConstantTimeCompare(given[:], wanted[:]) != 1 {
		return resp.ErrWrongPass
	}
	c.authenticated = true
	return nil
}

// HELLO [protover [AUTH username password] [SETNAME clientname]]
func (c *client) hello(args [][]byte) error {
	proto, name := int64(c.reply.Proto), c.name
	if len(args) > 1 {
		var ok bool
		if proto, ok = resp.ParseInt(args[1]); !ok {
			return resp.Error("ERR Protocol version is not an integer or out of range")
		} else if proto != 2 && proto != 3 {
			return resp.ErrNoProto
		}
	}
	for options := args[min(2, len(args)):]; len(options) > 0; {
		switch {
		case resp.WordIs(options[0], "AUTH") && len(options) >= 3:
			if err := c.login(options[1], options[2]); err != nil {
				return err
			}
			options = options[3:]
		case resp.WordIs(options[0], "SETNAME") && len(options) >= 2:
			if !isClientName(options[1]) {
				return errClientName
			}
			name, options = string(options[1]), options[2:]
		default:
			return resp.Error(fmt.Sprintf("ERR Syntax error in HELLO option '%.128s'", options[0]))
		}
	}
	if !c.authenticated {
		return resp.ErrNoAuthHello
	}
	w := &c.reply
	w.Proto, c.name = int(proto), name
	w.Map(6)
	c.bulks("server", "redis", "version", c.server.o.RedisVersion, "proto")
	w.Int(proto)
	c.bulks("id")
	w.Int(c.id)
	c.bulks("mode", "sentinel", "modules")
	return w.Array(0)
}

// bulks writes strings without a header.
func (c *client) bulks(texts ...string) {
	for _, text := range texts {
		c.reply.BulkString(text)
	}
}

func isClientName(name []byte) bool {
	return !bytes.ContainsFunc(name, func(r rune) bool { return r < '!' || r > '~' })
}

// CLIENT SETNAME name
func (c *client) setName(args [][]byte) error {
	if !isClientName(args[2]) {
		return errClientName
	}
	c.name = string(args[2])
	return c.reply.OK()
}

// CLIENT GETNAME
func (c *client) getName([][]byte) error {
	if c.name == "" {
		return c.reply.Null()
	}
	return c.reply.BulkString(c.name)
}

// CLIENT TRACKING ON|OFF [option ...]
// CLIENT NO-EVICT ON|OFF
//
// The port has no keys to track, and evicts no client. rueidis sends TRACKING on every connection, NO-EVICT only with
// its option ClientNoEvict, and gives up at an error.
func (c *client) acceptSwitch(args [][]byte) error {
	if !resp.WordIs(args[2], "ON") && !resp.WordIs(args[2], "OFF") {
		return resp.ErrSyntax
	}
	return c.reply.OK()
}

// QUIT
func (c *client) quit([][]byte) error {
	c.closing = true
	return c.reply.OK()
}

// PING [message]
func (c *client) ping(args [][]byte) error {
	switch {
	case len(args) > 2:
		return resp.WrongArity("ping")
	case c.onlyListens():
		return c.reply.BulkStrings("pong", string(bytes.Join(args[1:], nil)))
	case len(args) == 2:
		return c.reply.Bulk(args[1])
	}
	return c.reply.Simple("PONG")
}

// ROLE
func (c *client) role([][]byte) error {
	c.reply.Array(2)
	c.bulks("sentinel")
	return c.reply.BulkStrings(c.server.o.MasterName)
}

// INFO [section ...]
func (c *client) info(args [][]byte) error {
	s := c.server
	v, status := c.currentView(), "ok"
	if v.masterDown {
		status = "odown"
	}
	host, port := v.address(v.master)
	sections := []struct{ name, text string }{
		{"Server", fmt.Sprintf("redis_version:%s\nserver_name:hyperkv\nredis_mode:sentinel\nrun_id:%s\ntcp_port:%d\nuptime_in_seconds:%d\n",
			s.o.RedisVersion, topology.Hex(v.Self.ID), v.Reports[v.Self.ID].ForClients.SentinelPort, time.Since(s.started)/time.Second)},
		{"Clients", fmt.Sprintf("connected_clients:%d\n", s.clientCount())},
		{"Sentinel", fmt.Sprintf("sentinel_masters:1\nsentinel_tilt:0\nsentinel_tilt_since_seconds:-1\nsentinel_total_tilt:0\n"+
			"sentinel_running_scripts:0\nsentinel_scripts_queue_length:0\nsentinel_simulate_failure_flags:0\n"+
			"master0:name=%s,status=%s,address=%s:%s,slaves=%d,sentinels=%d\n",
			s.o.MasterName, status, host, port, len(v.replicas()), len(v.otherSentinels())+1)},
	}
	var shown []string
	for _, section := range sections {
		wanted := func(word []byte) bool {
			return slices.Contains([]string{strings.ToLower(section.name), "all", "default", "everything"}, strings.ToLower(string(word)))
		}
		if len(args) == 1 || slices.ContainsFunc(args[1:], wanted) {
			shown = append(shown, "# "+section.name+"\n"+section.text)
		}
	}
	return c.reply.BulkString(strings.ReplaceAll(strings.Join(shown, "\n"), "\n", "\r\n"))
}

// help is the handler of a command's HELP.
func help(name string, forms ...string) func(*client, [][]byte) error {
	return func(c *client, _ [][]byte) error {
		c.reply.Array(1 + len(forms))
		c.reply.Simple(name + " <subcommand> [<arg> ...]. Subcommands are:")
		for _, form := range forms {
			c.reply.Simple(form)
		}
		return nil
	}
}
