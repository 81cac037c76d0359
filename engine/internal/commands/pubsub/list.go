package pubsub

import (
	"hyperkv/engine"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/glob"
	"hyperkv/resp"
)

// list is about the subscriptions of all clients. It names only channels that the user may subscribe to.
var list = engine.Command{
	Name: "PUBSUB", Arity: -2,
	Summary: "Tells which channels have subscribers, and how many.",
	Since:   "2.8.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "CHANNELS", Arity: -2, Session: channels(engine.PlainChannel), Flags: ofMessages,
		Summary: "Lists the channels that have subscribers.",
		Since:   "2.8.0", Complexity: "O(N) where N is the number of active channels, and assuming constant time pattern matching (relatively short channels and patterns)",
		Syntax: "[pattern]",
	}, {
		Name: "NUMPAT", Arity: 2, Session: numPat, Flags: ofMessages,
		Summary: "Answers how many different patterns have subscribers.",
		Since:   "2.8.0", Complexity: "O(1)",
	}, {
		Name: "NUMSUB", Arity: -2, Session: numSub(engine.PlainChannel), Flags: ofMessages,
		Summary: "Answers how many subscribers channels have.",
		Since:   "2.8.0", Complexity: "O(N) for the NUMSUB subcommand, where N is the number of requested channels",
		Syntax: "[channel [channel ...]]",
	}, {
		Name: "SHARDCHANNELS", Arity: -2, Session: channels(engine.ShardChannel), Flags: ofMessages,
		Summary: "Lists the shard channels that have subscribers.",
		Since:   "7.0.0", Complexity: "O(N) where N is the number of active shard channels, and assuming constant time pattern matching (relatively short shard channels).",
		Syntax: "[pattern]",
	}, {
		Name: "SHARDNUMSUB", Arity: -2, Session: numSub(engine.ShardChannel), Flags: ofMessages,
		Summary: "Answers how many subscribers shard channels have.",
		Since:   "7.0.0", Complexity: "O(N) for the SHARDNUMSUB subcommand, where N is the number of requested shard channels",
		Syntax: "[shardchannel [shardchannel ...]]",
	}, {
		Name: "HELP", Arity: 2, Session: engine.Help, Flags: engine.Loading | engine.Stale | engine.Immediate,
		Summary: "Prints the subcommands and what they do.",
		Since:   "6.2.0", Complexity: "O(1)",
	}},
}

// PUBSUB CHANNELS [pattern]
func channels(kind engine.ChannelKind) func(c *engine.Context) error {
	return func(c *engine.Context) error {
		if len(c.Args) > 3 {
			return resp.SubcommandSyntax("pubsub", c.Args[1])
		}
		pattern := anyName
		if len(c.Args) == 3 {
			pattern = c.Args[2]
		}
		remote, known := c.RemoteSubscribers(kind, nil, pattern)
		if !known {
			return nil
		}
		at, n, viewer := c.Reply.Deferred(), 0, c.Session.Account().User()
		eachChannel(c, kind, remote, func(name string) {
			if (len(c.Args) == 2 || glob.Match(pattern, []byte(name))) && isVisible(viewer, []byte(name)) {
				c.Reply.BulkString(name)
				n++
			}
		})
		c.Reply.SetArray(at, n)
		return nil
	}
}

var anyName = []byte("*")

// eachChannel visits each name once that has subscribers here, or on other nodes. It changes remote.
func eachChannel(c *engine.Context, kind engine.ChannelKind, remote map[string]int, visit func(name string)) {
	c.Engine.EachChannel(kind, func(name string) {
		delete(remote, name)
		visit(name)
	})
	for name := range remote {
		visit(name)
	}
}

// PUBSUB NUMPAT
func numPat(c *engine.Context) error {
	remote, known := c.RemoteSubscribers(engine.Pattern, nil, anyName)
	if !known {
		return nil
	}
	viewer, n := confinedUser(c), int64(0)
	if viewer == nil && len(remote) == 0 {
		return c.Reply.Int(c.Engine.ChannelCount(engine.Pattern))
	}
	eachChannel(c, engine.Pattern, remote, func(pattern string) {
		if viewer == nil || viewer.MayHear([]byte(pattern), true) {
			n++
		}
	})
	return c.Reply.Int(n)
}

// PUBSUB NUMSUB [channel [channel ...]]
func numSub(kind engine.ChannelKind) func(c *engine.Context) error {
	return func(c *engine.Context) error {
		names, viewer := c.Args[2:], confinedUser(c)
		remote, known := c.RemoteSubscribers(kind, names, nil)
		if !known {
			return nil
		}
		c.Reply.Array(2 * len(names))
		for _, name := range names {
			c.Reply.Bulk(name)
			subscribers := 0
			if isVisible(viewer, name) {
				subscribers = c.Engine.Subscribers(kind, name) + remote[string(name)]
			}
			c.Reply.Int(int64(subscribers))
		}
		return nil
	}
}

// isVisible reports whether a user, who may be nil, may know of a channel.
func isVisible(viewer *users.User, channel []byte) bool {
	return viewer == nil || viewer.MayHear(channel, false)
}

// confinedUser is the client's user if that is confined, and otherwise nil. Only for such a user do counts leave out the channels of others.
func confinedUser(c *engine.Context) *users.User {
	if u := c.Session.Account().User(); u != nil && u.Confined() {
		return u
	}
	return nil
}
