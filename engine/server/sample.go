package server

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/scancursor"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// SAMPLE tells which keys are large and which are busy, without using any: no access time changes, no hit
// is counted, and no value is read from a storage backend. In a cluster it is about what this node has.
var sample = engine.Command{
	Name: "SAMPLE", Arity: -2,
	Summary: "Looks at keys without using them.",
	Since:   "HyperKV 0.1.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "HOT", Arity: 4, Start: sampleHot, Flags: ofSample, Beyond: namesAnyKey, Databases: engine.DatabaseSpec{Every: true},
		Tips:    []string{"nondeterministic_output"},
		Summary: "Watches so many commands, for at most so long, and answers the keys that they named most.",
		Since:   "HyperKV 0.1.0", Complexity: "O(N) with the count",
		Syntax: "milliseconds:integer count:integer",
	}, {
		Name: "KEYS", Arity: 5, Start: sampleKeys, Flags: ofSample, Beyond: namesAnyKey, Databases: engine.DatabaseSpec{At: []int{2}},
		Tips:    []string{"nondeterministic_output"},
		Summary: "Walks over about so many keys of a database, and answers their types, their sizes and the largest.",
		Since:   "HyperKV 0.1.0", Complexity: "O(N) with the count",
		Syntax: "database:integer cursor:integer count:integer",
	}, {
		Name: "NAMES", Arity: 6, Start: sampleNames, Flags: ofSample, Beyond: namesAnyKey, Databases: engine.DatabaseSpec{At: []int{2}},
		Tips:    []string{"nondeterministic_output"},
		Summary: "Scans about so many keys of a database, and lists those that match with their types, sizes and TTLs.",
		Since:   "HyperKV 0.1.0", Complexity: "O(N) with the count",
		Syntax: "database:integer cursor:integer count:integer pattern",
	}, helpRow("", "HyperKV 0.1.0")},
}

const (
	ofSample = engine.Admin | engine.NoScript | engine.NoMulti | engine.Stale

	sampleCountMax  = 100_000
	sampleMillisMax = 10_000
	// sampleNamesMax is how many keys a reply names.
	sampleNamesMax = 32
	// sampleGroupsPerTurn bounds how long a walk keeps a shard from its clients: a group has a few keys.
	sampleGroupsPerTurn = 64

	errSampleCount  resp.Error = "ERR the count is a number from 1 to 100000"
	errSampleMillis resp.Error = "ERR the time is a number of milliseconds from 1 to 10000"
	errSampleDB     resp.Error = "ERR DB index is out of range"
)

func namesAnyKey([][]byte) resp.Error {
	return "NOPERM SAMPLE names any key, and is for users who may read all keys"
}

func numberIn(arg []byte, least, most int) (int, bool) {
	n, ok := resp.ParseInt(arg)
	return int(n), ok && n >= int64(least) && n <= int64(most)
}

// SAMPLE HOT milliseconds count
//
// The reply has the commands that were seen, the microseconds that this took, and the keys as database, name,
// length of the name, reads and writes.
func sampleHot(s *engine.Session, c *engine.Command, args [][]byte) bool {
	millis, timed := numberIn(args[2], 1, sampleMillisMax)
	count, counted := numberIn(args[3], 1, sampleCountMax)
	switch e := s.Engine(); {
	case !timed:
		s.Refuse(c, errSampleMillis)
	case !counted:
		s.Refuse(c, errSampleCount)
	default:
		s.Aside(c, func(w *resp.Writer) error {
			return writeTally(w, e.TallyKeys(time.Duration(millis)*time.Millisecond, count))
		})
	}
	return true
}

func writeTally(w *resp.Writer, t engine.KeyTally) error {
	slices.SortStableFunc(t.Keys, func(a, b engine.TalliedKey) int { return cmp.Compare(b.Reads+b.Writes, a.Reads+a.Writes) })
	keys := t.Keys[:min(len(t.Keys), sampleNamesMax)]
	w.Map(3)
	w.BulkString("commands")
	w.Int(int64(t.Commands))
	w.BulkString("microseconds")
	w.Int(t.Took.Microseconds())
	w.BulkString("keys")
	w.Array(len(keys))
	for _, k := range keys {
		w.Array(5)
		w.Int(int64(k.Database))
		w.BulkString(k.Name)
		w.Int(int64(k.NameBytes))
		w.Int(int64(k.Reads))
		w.Int(int64(k.Writes))
	}
	return nil
}

// SAMPLE KEYS database cursor count
//
// The reply has the cursor to go on with, as SCAN's; the types as name, keys and bytes; how many keys have
// less than 1, 2, 4 and so on bytes; and the largest keys as name, length of the name, type and bytes.
func sampleKeys(s *engine.Session, c *engine.Command, args [][]byte) bool {
	e := s.Engine()
	database, exists := numberIn(args[2], 0, e.Config().Databases-1)
	cursor, readable := shard.ParseCursor(args[3])
	count, counted := numberIn(args[4], 1, sampleCountMax)
	switch {
	case !exists:
		s.Refuse(c, errSampleDB)
	case !readable:
		s.Refuse(c, resp.ErrInvalidCursor)
	case !counted:
		s.Refuse(c, errSampleCount)
	default:
		s.AsideWithShards(c, func(w *resp.Writer) error {
			k := census{database: database, now: e.NowMillis()}
			return k.write(w, k.walk(e, scancursor.Lengthen(cursor), count))
		})
	}
	return true
}

// A census is what a walk has seen. Owned by the goroutine that walks, and lent to the turns of shards.
type census struct {
	database     int
	now          int64
	keys, groups int
	types        [math.MaxUint8 + 1]struct{ keys, bytes int64 } // by object.Type
	sizes        [64]int64
	largest      []largeKey // the largest first
}

type largeKey struct {
	name      string
	nameBytes int
	kind      object.Type
	bytes     int
}

// walk goes on from a cursor for so many keys, or as many groups of keys, and returns the next cursor.
func (k *census) walk(e *engine.Engine, cursor uint64, count int) uint64 {
	shards := e.Shards.Shards
	for {
		index, inner := shard.DecodeCursor(cursor)
		if index >= len(shards) {
			return 0
		}
		shards[index].Do(func() { inner = k.walkShard(shards[index], inner, count) })
		if cursor = shard.NextCursor(index, inner, len(shards)); cursor == 0 || k.keys >= count || k.groups >= count {
			return cursor
		}
	}
}

func (k *census) walkShard(s *shard.Shard, cursor uint64, count int) uint64 {
	for number, db := range s.AllDatabases {
		if number != k.database || db.Len() == 0 {
			continue
		}
		for range sampleGroupsPerTurn {
			k.groups++
			if cursor = db.Scan(cursor, k.add); cursor == 0 || k.keys >= count {
				break
			}
		}
		return cursor
	}
	return 0
}

func (k *census) add(e keyspace.Entry) {
	k.keys++
	if at := e.Deadline(); at != 0 && at <= k.now {
		return
	}
	bytes := sampledBytes(e)
	k.types[e.Type()].keys++
	k.types[e.Type()].bytes += int64(bytes)
	k.sizes[bits.Len(uint(bytes))]++
	at := len(k.largest)
	for at > 0 && k.largest[at-1].bytes < bytes {
		at--
	}
	if at < sampleNamesMax {
		name := e.Key()
		large := largeKey{string(name[:min(len(name), engine.TalliedKeyBytesMax)]), len(name), e.Type(), bytes}
		k.largest = slices.Insert(k.largest[:min(len(k.largest), sampleNamesMax-1)], at, large)
	}
}

// sampledBytes is the memory of a key. A value on disk counts with about what it would take in memory.
func sampledBytes(e keyspace.Entry) int {
	if e.IsStub() {
		return e.MemoryBytes() + e.ValueBytes()
	}
	return e.MemoryBytes() + shard.WholeBytes(e) - e.ValueBytes()
}

func (k *census) write(w *resp.Writer, cursor uint64) error {
	w.Map(4)
	w.BulkString("cursor")
	w.BulkString(strconv.FormatUint(cursor, 10))
	w.BulkString("types")
	types := object.Types()
	w.Array(len(types))
	for _, kind := range types {
		w.Array(3)
		w.BulkString(kind.String())
		w.Int(k.types[kind].keys)
		w.Int(k.types[kind].bytes)
	}
	sizes := k.sizes[:]
	for len(sizes) > 0 && sizes[len(sizes)-1] == 0 {
		sizes = sizes[:len(sizes)-1]
	}
	w.BulkString("sizes")
	w.Array(len(sizes))
	for _, n := range sizes {
		w.Int(n)
	}
	w.BulkString("largest")
	w.Array(len(k.largest))
	for _, key := range k.largest {
		w.Array(4)
		w.BulkString(key.name)
		w.Int(int64(key.nameBytes))
		w.BulkString(key.kind.String())
		w.Int(int64(key.bytes))
	}
	return nil
}
