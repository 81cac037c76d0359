package connection

import (
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/builtin"
	"hyperkv/engine/internal/users"
	"hyperkv/resp"
)

var handshake = []engine.Command{{
	Name: "AUTH", Arity: -2, Session: auth,
	Flags: engine.NoScript | engine.Loading | engine.Stale | engine.Fast | engine.NoAuth | engine.AllowBusy |
		engine.Immediate,
	Redact:  engine.RedactFrom(1),
	Summary: "Proves with a password who the client is.",
	Since:   "1.0.0", Complexity: "O(N) with the number of passwords of the user",
	Syntax:  "[username] password",
	History: []string{"6.0.0: Added the form with a username."},
}, {
	Name: "HELLO", Arity: -1, Session: hello,
	Flags:   engine.NoScript | engine.Loading | engine.Stale | engine.Fast | engine.NoAuth | engine.AllowBusy,
	Redact:  redactHello,
	Summary: "Negotiates the protocol version, and returns information about server and connection.",
	Since:   "6.0.0", Complexity: "O(1)",
	Syntax:  "arguments[protover auth[AUTH username password] [SETNAME clientname]]",
	History: []string{"6.2.0: The protocol version may be left out; the reply then describes the connection as it is."},
}}

const errNoPassword resp.Error = "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"

// AUTH [username] password
func auth(c *engine.Context) error {
	user, password := []byte(users.DefaultName), c.Args[1]
	switch len(c.Args) {
	case 2:
		if c.Engine.Accounts.Default().User().NoPassword() {
			return errNoPassword
		}
	case 3:
		user, password = c.Args[1], c.Args[2]
	default:
		return resp.ErrSyntax
	}
	if err := login(c, user, password); err != nil {
		return err
	}
	return c.Reply.OK()
}

// login makes the client a user, if the password is right, and notes it if it is not.
func login(c *engine.Context, user, password []byte) error {
	account := c.Engine.Accounts.Login(string(user), password)
	if account == nil {
		where := engine.AtTop
		if c.InTransaction {
			where = engine.InMulti
		}
		c.Engine.Refusals.Add(c.Session, &engine.Refusal{Why: users.NoLogin, Object: string(c.Args[0]), User: string(user)}, where)
		return resp.ErrWrongPass
	}
	return c.Session.TryLogin(account)
}

// HELLO [protover [AUTH username password] [SETNAME clientname]]
//
// All arguments are checked before the first of them takes effect.
func hello(c *engine.Context) error {
	proto := c.Session.Proto()
	if len(c.Args) > 1 {
		n, ok := resp.ParseInt(c.Args[1])
		if !ok {
			return resp.Error("ERR Protocol version is not an integer or out of range")
		}
		if n != 2 && n != 3 {
			return resp.ErrNoProto
		}
		proto = int(n)
	}
	var name, user, password []byte
	named, asked := false, false
	for i := 2; i < len(c.Args); i++ {
		more := len(c.Args) - 1 - i
		switch {
		case resp.WordIs(c.Args[i], "AUTH") && more >= 2:
			user, password, asked = c.Args[i+1], c.Args[i+2], true
			i += 2
		case resp.WordIs(c.Args[i], "SETNAME") && more >= 1:
			name, named = c.Args[i+1], true
			if !listable(name) {
				return errClientName
			}
			i++
		default:
			return resp.Error("ERR Syntax error in HELLO option '" + shown(c.Args[i]) + "'")
		}
	}
	if asked {
		if err := login(c, user, password); err != nil {
			return err
		}
	} else if !c.Engine.Accounts.Free() && !c.Session.Authenticated() {
		return resp.ErrNoAuthHello
	}

	s := c.Session
	if named {
		s.SetName(string(name))
	}
	s.SetProto(proto)
	c.Reply.Proto = proto
	return describeServer(c)
}

// describeServer is the reply of HELLO. Clients take the name and the version of
// the server as what it understands, so they are those of Redis.
func describeServer(c *engine.Context) error {
	w, zone := c.Reply, c.Engine.Params.String("availability-zone")
	if zone == "" {
		w.Map(7)
	} else {
		w.Map(8)
	}
	w.BulkString("server")
	w.BulkString("redis")
	w.BulkString("version")
	w.BulkString(c.Engine.Config().RedisVersion)
	w.BulkString("proto")
	w.Int(int64(c.Session.Proto()))
	w.BulkString("id")
	w.Int(c.Session.ID())
	w.BulkString("mode")
	w.BulkString(c.Engine.Mode())
	w.BulkString("role")
	if c.Engine.IsShownAsReplica() {
		w.BulkString("replica")
	} else {
		w.BulkString("master")
	}
	w.BulkString("modules")
	builtin.Reply(w, c.Engine)
	if zone != "" {
		w.BulkString("availability_zone")
		w.BulkString(zone)
	}
	return nil
}

// redactHello hides the two arguments behind every AUTH, even where HELLO would
// take that word for a name: it is better to hide too much.
func redactHello(args [][]byte) [][]byte {
	visible := slices.Clone(args)
	for i := 2; i < len(args); i++ {
		if resp.WordIs(args[i], "AUTH") {
			end := min(i+3, len(args))
			copy(visible[i+1:end], engine.RedactFrom(i + 1)(args)[i+1:end])
		}
	}
	return visible
}
