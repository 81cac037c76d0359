package sites

import (
	"hyperkv/engine"
	"hyperkv/engine/internal/commands/hyperloglog"
	"hyperkv/engine/internal/datatype"
	"hyperkv/engine/merging"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

const since = "HyperKV 0.1.0"

// Family is the table of all commands of this package.
var Family = engine.Family{Name: "crdt", Commands: []engine.Command{{
	Name: "CRDT.SET", Arity: -4, Run: set, Keys: engine.OneKey("OW update"),
	Flags: engine.Write | engine.DenyOOM, Categories: "-crdt keyspace",
	Summary: "Replaces a key by a value that merges as is named: a string, a set or an integer.",
	Since:   since, Complexity: "O(N) with the members",
	Syntax: "key type(LWW value | ORSET member [member ...] | COUNTER number:integer)",
}, {
	Name: "CRDT.TYPE", Arity: 2, Run: typeOf, Keys: engine.OneKey("RO"),
	Flags: engine.Read | engine.Fast, Categories: "-crdt keyspace",
	Summary: "Answers how a key merges: lww, counter, orset, ormap, scoredset, sequence, stream, hyperloglog or none.",
	Since:   since, Complexity: "O(1)", Syntax: "key",
}, {
	Name: "CRDT.STATUS", Arity: 1, Session: status,
	Flags: engine.Admin | engine.Loading | engine.Stale, Categories: "-crdt",
	Summary: "Returns the state of this site and of its replication with each other site.",
	Since:   since, Complexity: "O(N) with the sites",
}, {
	Name: "CRDT.PAUSE", Arity: 2, Session: pause(true),
	Flags: engine.Admin | engine.NoScript | engine.Loading | engine.Stale, Categories: "-crdt",
	Summary: "Pauses replication with another site until CRDT.RESUME or a restart.",
	Since:   since, Complexity: "O(1)", Syntax: "site:integer",
}, {
	Name: "CRDT.RESUME", Arity: 2, Session: pause(false),
	Flags: engine.Admin | engine.NoScript | engine.Loading | engine.Stale, Categories: "-crdt",
	Summary: "Resumes replication with another site.",
	Since:   since, Complexity: "O(1)", Syntax: "site:integer",
}, {
	Name: "CRDT.DIGEST", Arity: -1, Start: startDigest, Run: digest, Scope: engine.ScopeAll, Merge: engine.MergeSum,
	Check: func(args [][]byte) error { _, err := partitionsOf(args); return err },
	Flags: engine.Admin | engine.Read | engine.Long | engine.NoScript, Categories: "-crdt",
	Summary: "Returns a checksum of all keys or of one partition, which is equal at sites that have converged.",
	Since:   since, Complexity: "O(N) with the dataset", Syntax: "[partition:integer]",
}, {
	Name: "CRDT.DEBUG", Arity: 2, Run: debug, Keys: engine.OneKey("RO access"),
	Flags: engine.Admin | engine.Read | engine.NoScript, Categories: "-crdt",
	Summary: "Returns the CRDT metadata of a key as readable lines.",
	Since:   since, Complexity: "O(N) with the members", Syntax: "key",
}, merging.ClearCommand}}

const (
	errNoSite    resp.Error = "ERR this server is no site: set site_id"
	errFollows   resp.Error = "ERR only the leader of a shard reads its ledger"
	errPartition resp.Error = "ERR a partition is a number from 0 to 1023"
	errType      resp.Error = "ERR the type is LWW with a value, ORSET with members, or COUNTER with an integer"
)

var wordSet, wordDel, wordSAdd = []byte("SET"), []byte("DEL"), []byte("SADD")

// CRDT.SET key LWW value | ORSET member [member ...] | COUNTER number
func set(c *shard.Call) error {
	key, kind, values := c.Key(), c.Args[2], c.Args[3:]
	switch counter := resp.WordIs(kind, "COUNTER"); {
	case resp.WordIs(kind, "ORSET"):
		encoding, root, others := object.NewSet(c.Limits(), values)
		c.DB.Shallow().LookupWrite(key) // which may have expired
		s := object.SetOf(c.DB.Create(key, object.Set, encoding, root, 0), c.Limits(), c.Now)
		s.Expect(len(values))
		for _, member := range others {
			s.Add(member)
		}
		c.Effect(wordDel, key)
		c.Effect(append([][]byte{wordSAdd, key}, values...)...)
		c.Event(shard.EventSet, "sadd", key)
	case len(values) > 1 || !counter && !resp.WordIs(kind, "LWW"):
		return errType
	default:
		if _, ok := resp.ParseInt(values[0]); counter && !ok {
			return resp.ErrNotInteger
		}
		c.DB.Shallow().LookupWrite(key)
		c.DB.BeforeOverwrite(key, object.String)
		c.DB.Set(key, values[0], 0)
		c.Effect(wordSet, key, values[0])
		c.Event(shard.EventString, "set", key)
	}
	return c.Reply.OK()
}

// CRDT.TYPE key
func typeOf(c *shard.Call) error {
	e := c.DB.Peek(c.Key())
	if !e.Exists() {
		return c.Reply.Simple("none")
	}
	if e.IsString() {
		_, stored := e.Int()
		if _, written := resp.ParseInt(e.Bytes()); stored || written {
			return c.Reply.Simple("counter")
		} else if hyperloglog.IsSketch(e.Bytes()) {
			return c.Reply.Simple("hyperloglog")
		}
	}
	return c.Reply.Simple(datatype.Of(e.Type()).Members.Name)
}

// CRDT.STATUS
func status(c *engine.Context) error {
	sites := c.Engine.Sites()
	if sites == nil {
		return errNoSite
	}
	s, w := sites.Status(), c.Reply
	begin := func(site int, facts []engine.Fact, more int) {
		w.Map(1 + len(facts) + more)
		w.BulkString("site")
		w.Int(int64(site))
		for _, f := range facts {
			w.BulkString(f.Name)
			w.Int(f.Value)
		}
	}
	begin(s.Site, s.Facts, 1)
	w.BulkString("peers")
	w.Array(len(s.Peers))
	for _, p := range s.Peers {
		begin(p.Site, p.Facts, 2)
		for _, text := range []string{"state", p.State, "trouble", p.Trouble} {
			w.BulkString(text)
		}
	}
	return nil
}

// CRDT.PAUSE site, CRDT.RESUME site
func pause(paused bool) func(*engine.Context) error {
	return func(c *engine.Context) error {
		sites := c.Engine.Sites()
		site, ok := resp.ParseInt(c.Args[1])
		switch {
		case sites == nil:
			return errNoSite
		case !ok:
			return resp.ErrNotInteger
		}
		if err := sites.Pause(int(site), paused); err != nil {
			return resp.Error("ERR " + err.Error())
		}
		return c.Reply.OK()
	}
}

// isSite says that the server has a site_id, or leads for a cluster that is a site all the same.
func isSite(set *shard.Set) bool { return set.Router.ByPartition() || set.Scribed() }

// CRDT.DEBUG key
func debug(c *shard.Call) error {
	if !isSite(c.Set()) {
		return errNoSite
	}
	b, leads := c.Set().Of(c.Key(), shard.Hash(c.Key())).Scribe().(*merging.Book)
	if !leads || !b.Covers(c.Key()) {
		return errFollows
	}
	return c.Reply.BulkStrings(b.Describe(c.DB.Number, c.Key())...)
}
