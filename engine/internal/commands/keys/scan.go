package keys

import (
	"bytes"
	"math"
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/glob"
	"hyperkv/internal/scancursor"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// These commands name only the keys to which the client's user has some access.
var finding = []engine.Command{{
	Name: "RANDOMKEY", Arity: 1, Run: randomKey,
	Scope: engine.ScopeAll, Flags: engine.Read | engine.Long, Quick: knowsEveryKey,
	Tips:    []string{"request_policy:all_shards", "response_policy:special", "nondeterministic_output"},
	Summary: "Names some key of the database, each about equally likely.",
	Since:   "1.0.0", Complexity: "O(1)",
}, {
	Name: "KEYS", Arity: 2, Run: keys,
	Scope: engine.ScopeAll, Merge: engine.MergeConcat,
	Flags:   engine.Read | engine.Long | engine.Dangerous,
	Tips:    []string{"request_policy:all_shards", "nondeterministic_output_order"},
	Summary: "Names all keys that fit a pattern.",
	Since:   "1.0.0", Complexity: "O(N) with the number of keys in the database",
	Syntax: "pattern",
}, {
	Name: "SCAN", Arity: -2, Run: scan,
	Scope: engine.ScopeCursor, Flags: engine.Read,
	Tips:    []string{"nondeterministic_output", "request_policy:special", "response_policy:special"},
	Summary: "Names the keys of the database, a few with each call.",
	Since:   "2.8.0", Complexity: "O(1) per call, O(N) for all N keys",
	Syntax:  "cursor [MATCH pattern] [COUNT count] [TYPE type]",
	History: []string{"6.0.0: The option TYPE."},
}}

func knowsEveryKey(c *shard.Call) bool { return engine.UserOf(c).KnowsEveryKey(c.DB.Number) }

// A viewer is the user of a call, with the database whose keys the call names.
type viewer struct {
	user     *users.User
	database int
}

func viewerOf(c *shard.Call) viewer { return viewer{engine.UserOf(c), c.DB.Number} }

func (v viewer) sees(key []byte) bool { return v.user.MayAccess(v.database, key, users.AnyAccess) }

// randomDrawsMax is how many keys RANDOMKEY draws for a user with few keys, before it looks at all keys.
const randomDrawsMax = 1000

// RANDOMKEY
func randomKey(c *shard.Call) error {
	viewer := viewerOf(c)
	for range min(randomDrawsMax, c.DB.Len()) {
		if e := c.DB.Random(); !e.Exists() {
			return c.Reply.Null()
		} else if viewer.sees(e.Key()) {
			return c.Reply.Bulk(e.Key())
		}
	}
	var chosen []byte
	visible := uint64(0)
	c.DB.Each(func(e keyspace.Entry) {
		if !viewer.sees(e.Key()) {
			return
		}
		if visible++; c.Random()%visible == 0 {
			chosen = append(chosen[:0], e.Key()...)
		}
	})
	if visible == 0 {
		return c.Reply.Null()
	}
	return c.Reply.Bulk(chosen)
}

// KEYS pattern
func keys(c *shard.Call) error {
	pattern := c.Args[1]
	if glob.IsLiteral(pattern) {
		return keyIfThere(c, pattern)
	}
	all, viewer := glob.IsAll(pattern), viewerOf(c)
	at, n := c.Reply.Deferred(), 0
	c.DB.Each(func(e keyspace.Entry) {
		if key := e.Key(); (all || glob.Match(pattern, key)) && viewer.sees(key) {
			c.Reply.Bulk(key)
			n++
		}
	})
	c.Reply.SetArray(at, n)
	return nil
}

// keyIfThere is KEYS for the one key that a pattern without special bytes names.
// The call may be the part of a shard that does not own the key.
func keyIfThere(c *shard.Call, key []byte) error {
	owner := c.Set().Of(key, shard.Hash(key))
	if !slices.Contains(c.Shards(), owner) || !viewerOf(c).sees(key) || !c.DB.Shallow().Peek(key).Exists() {
		return c.Reply.Array(0)
	}
	return c.Reply.Bulks(key)
}

const (
	// scanGroupsPerCount bounds the groups visited per key asked for, so that a
	// database that is nearly empty after having been full does not hold up others.
	scanGroupsPerCount = 10
	// scanPageBytes is how long a reply may be and still go on: long names are many bytes
	// also where COUNT is modest.
	scanPageBytes = 16 << 20
)

// scanOptions is what a SCAN asks for.
type scanOptions struct {
	shard.ScanOptions
	viewer
	typed bool // only keys of this kind
	kind  object.Type
}

func parseScanOptions(args [][]byte) (o scanOptions, err error) {
	o.ScanOptions, err = shard.ParseScan(args, func(args [][]byte) (used int, err error) {
		if len(args) == 1 || !resp.WordIs(args[0], "TYPE") {
			return 0, nil
		}
		// For a type that does not exist, Redis 7 answers that nothing was found, and Redis 8 an error.
		o.typed, o.kind = true, object.TypeNamed(args[1])
		return 2, nil
	})
	return o, err
}

func (o *scanOptions) wants(e keyspace.Entry) bool {
	return (!o.typed || e.Type() == o.kind) && o.Matches(e.Key()) && o.sees(e.Key())
}

// SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]
//
// The filters apply to what COUNT has let it look at. Keys that have expired are removed in
// passing, as far as they pass the filters, as in Redis.
func scan(c *shard.Call) error {
	cursor, ok := shard.ParseCursor(c.Args[1])
	if !ok {
		return resp.ErrInvalidCursor
	}
	options, err := parseScanOptions(c.Args[2:])
	if err != nil {
		return err
	}
	options.viewer = viewerOf(c)
	p := c.Page
	if p == nil {
		p = &shard.Page{Cursor: scancursor.Lengthen(cursor), Start: c.Reply.Deferred(), Allowance: math.MaxInt}
	}
	if p.More = fillPage(c, p, &options); p.More {
		return nil
	}
	if p.Forwarded {
		return c.ReplyScan(p.Start, p.Elements, p.Cursor)
	}
	return c.ReplyScan(p.Start, p.Elements, scancursor.Shorten(p.Cursor))
}

// fillPage goes on with a page as far as the call's shards and the allowance reach, and says
// whether there is more to come. A full page looks for the next key, so that it is the last one if
// there is none.
func fillPage(c *shard.Call, p *shard.Page, o *scanOptions) (more bool) {
	shards := c.Set().Shards
	for {
		index, inner := shard.DecodeCursor(p.Cursor)
		if index >= len(shards) {
			p.Cursor = 0 // it is from elsewhere
			return false
		}
		s := shards[index]
		switch {
		case !slices.Contains(c.Shards(), s):
			return c.Set().SpansShards() // otherwise the next shard may have another leader
		case c.DB.EmptyOn(s):
			inner = 0
		case isFull(c, p, o):
			return false
		case p.Allowance <= 0:
			return true
		default:
			inner = scanShard(c, s, inner, p, o)
		}
		if p.Cursor = shard.NextCursor(index, inner, len(shards)); p.Cursor == 0 {
			return false
		}
	}
}

func isFull(c *shard.Call, p *shard.Page, o *scanOptions) bool {
	return p.Keys >= o.Count || p.Groups >= o.Count*scanGroupsPerCount || len(c.Reply.Buf)-p.Start >= scanPageBytes
}

// scanShard adds keys of one shard to a page from the shard's cursor inner on, and returns
// the cursor to continue with, 0 after the last.
func scanShard(c *shard.Call, s *shard.Shard, inner uint64, p *shard.Page, o *scanOptions) (next uint64) {
	var expired [][]byte
	visit := func(e keyspace.Entry, isExpired bool) {
		p.Keys++
		switch {
		case !o.wants(e):
		case isExpired:
			expired = append(expired, bytes.Clone(e.Key()))
		default:
			c.Reply.Bulk(e.Key())
			p.Elements++
		}
	}
	for next = inner; ; {
		next = c.DB.ScanAll(s, next, visit)
		p.Groups++
		p.Allowance--
		if next == 0 || p.Allowance <= 0 || isFull(c, p, o) {
			break
		}
	}
	for _, key := range expired {
		c.DB.Shallow().Peek(key) // removes it
	}
	return next
}
