package sketch

import (
	"cmp"
	"math"
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/murmur"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

var topKFamily = engine.Family{Name: "topk", Commands: []engine.Command{{
	Name: "TOPK.RESERVE", Arity: -3, Run: topKReserve, Flags: writes | engine.Fast | engine.Long, Keys: createdKey,
	Quick: planner(planTopK).isQuick, ValueBytes: planner(planTopK).bodyBytes,
	Summary: "Creates an empty list of the k most frequent items.",
	Since:   "2.0.0", Complexity: "O(N) with k and the number of buckets", Syntax: "key k:integer sizes[width:integer depth:integer decay:double]",
}, {
	Name: "TOPK.ADD", Arity: -3, Run: topKAdd, Flags: writes, Keys: readAndUpdatedKey,
	Summary: "Counts items once each, and returns the items that leave the top-k list.",
	Since:   "2.0.0", Complexity: "O(D + K) for each item, with the depth and k", Syntax: "key item [item ...]",
}, {
	Name: "TOPK.INCRBY", Arity: -4, Run: topKIncrement, Flags: writes, Keys: readAndUpdatedKey,
	Summary: "Adds to the counts of items, and returns the items that leave the top-k list.",
	Since:   "2.0.0", Complexity: "O(D + K) for each item, with the depth and k", Syntax: "key pair(item increment:integer) [pair(item increment:integer) ...]",
}, {
	Name: "TOPK.QUERY", Arity: -3, Run: topKQuery, Flags: engine.Read, Keys: readKey,
	Summary: "Returns for each item whether it is in a top-k list.",
	Since:   "2.0.0", Complexity: "O(K) for each item", Syntax: "key item [item ...]",
}, {
	Name: "TOPK.COUNT", Arity: -3, Run: topKCount, Flags: engine.Read, Keys: readKey,
	Summary: "Returns the estimated counts of items, which may be far too low for items outside the top-k list.",
	Since:   "2.0.0", Complexity: "O(D + K) for each item, with the depth and k", Syntax: "key item [item ...]",
}, {
	Name: "TOPK.LIST", Arity: -2, Run: topKList, Flags: engine.Read, Keys: readKey,
	Summary: "Returns the items of a top-k list, the most frequent first.",
	Since:   "2.0.0", Complexity: "O(K log K)", Syntax: "key [WITHCOUNT]",
}, {
	Name: "TOPK.INFO", Arity: 2, Run: topKInfo, Flags: reads, Keys: readKey,
	Summary: "Returns the parameters of a top-k list.",
	Since:   "2.0.0", Complexity: "O(1)", Syntax: "key",
}}}

const (
	errNoTopK        resp.Error = "TopK: key does not exist"
	errTopKExists    resp.Error = "TopK: key already exists"
	errDecay         resp.Error = "TopK: invalid decay value. must be '<= 1' & '> 0'"
	errTopKIncrement resp.Error = "TopK: increment must be an integer greater or equal to 0 and smaller or equal to 100,000"
	errNoWithCount   resp.Error = "WITHCOUNT keyword expected"

	topKIncrementMax = 100_000
)

func planTopK(args [][]byte, _ *object.Limits) (blank, error) {
	sizes, decay := [...]int64{0, 8, 7}, 0.9
	for i, name := range []string{"k", "width", "depth"}[:min(len(args)-2, len(sizes))] {
		var ok bool
		if sizes[i], ok = parseBetween(args[2+i], 1, math.MaxUint32); !ok {
			return blank{}, resp.Error("TopK: invalid " + name)
		}
	}
	if len(args) > 2+len(sizes) {
		if decay, _ = resp.ParseFloat(args[2+len(sizes)]); !isDecay(decay) {
			return blank{}, errDecay
		}
	}
	return blankTopK(uint32(sizes[0]), uint32(sizes[1]), uint32(sizes[2]), decay)
}

// TOPK.RESERVE key k [width depth decay]
func topKReserve(c *shard.Call) error {
	if len(c.Args) != 3 && len(c.Args) != 6 {
		return resp.WrongArity("topk.reserve")
	}
	return planner(planTopK).create(c, object.TopK, errTopKExists)
}

// TOPK.ADD key item [item ...]
func topKAdd(c *shard.Call) error {
	return addToTopK(c, 1, func([][]byte) (int64, bool) { return 1, true })
}

// TOPK.INCRBY key item increment [item increment ...]
func topKIncrement(c *shard.Call) error {
	if len(c.Args)%2 != 0 {
		return resp.WrongArity("topk.incrby")
	}
	return addToTopK(c, 2, func(pair [][]byte) (int64, bool) { return parseBetween(pair[1], 0, topKIncrementMax) })
}

// addToTopK adds the items, each of which begins a group of arguments. It ends at a bad increment, with the error as the last element of
// the reply. Redis counts the items before that increment too, and sends such a command to its replicas.
func addToTopK(c *shard.Call, groupArgs int, incrementOf func(group [][]byte) (int64, bool)) error {
	var t topK
	if err := t.edit(c, object.TopK, errNoTopK); err != nil {
		return err
	}
	groups := slices.Chunk(c.Args[2:], groupArgs)
	for group := range groups {
		if len(group[0]) >= bodyBytesMax {
			return errTooLarge
		}
	}
	t.additions = datatype.AdditionsOf(c)
	at, answered := c.Reply.Deferred(), 0
	for group := range groups {
		increment, ok := incrementOf(group)
		if answered++; !ok {
			c.Reply.Error(errTopKIncrement)
			break
		}
		if t.additions != nil {
			t.additions.Bytes = tally{item: group[0], count: uint64(increment)}.append(t.additions.Bytes)
		}
		if !t.add(group[0], uint32(increment), func(expelled []byte) { c.Reply.Bulk(expelled) }) {
			c.Reply.Null()
		}
	}
	c.Reply.SetArray(at, answered)
	return nil
}

// askTopK answers with one element for each item.
func askTopK(c *shard.Call, answer func(t *topK, item []byte)) error {
	var t topK
	if err := t.read(c, c.Key(), object.TopK, errNoTopK); err != nil {
		return err
	}
	c.Reply.Array(len(c.Args) - 2)
	for _, item := range c.Args[2:] {
		answer(&t, item)
	}
	return nil
}

// TOPK.QUERY key item [item ...]
func topKQuery(c *shard.Call) error {
	return askTopK(c, func(t *topK, item []byte) { c.Reply.Bool(t.indexOf(item, murmur.Hash32(item, fingerprintSeed)) >= 0) })
}

// TOPK.COUNT key item [item ...]
func topKCount(c *shard.Call) error {
	return askTopK(c, func(t *topK, item []byte) { c.Reply.Int(int64(t.count(item))) })
}

// TOPK.LIST key [WITHCOUNT]
func topKList(c *shard.Call) error {
	const word = "WITHCOUNT"
	var t topK
	withCounts := len(c.Args) == 3
	if len(c.Args) > 3 {
		return resp.WrongArity("topk.list")
	}
	if withCounts && !resp.WordIs(c.Args[2], word[:min(len(c.Args[2]), len(word))]) { // Redis takes any beginning of the word
		return errNoWithCount
	}
	if err := t.read(c, c.Key(), object.TopK, errNoTopK); err != nil {
		return err
	}
	var listed []entry
	for _, e := range t.entries {
		if e.count > 0 {
			listed = append(listed, e)
		}
	}
	slices.SortStableFunc(listed, func(a, b entry) int { return cmp.Compare(b.count, a.count) })
	c.Reply.Array(len(listed) * (len(c.Args) - 1))
	for _, e := range listed {
		if c.Reply.Bulk(t.textOf(e)); withCounts {
			c.Reply.Int(int64(e.count))
		}
	}
	return nil
}

// TOPK.INFO key
func topKInfo(c *shard.Call) error {
	var t topK
	if err := t.read(c, c.Key(), object.TopK, errNoTopK); err != nil {
		return err
	}
	sizes := []fact{{"k", uint64(t.k())}, {"width", uint64(t.width())}, {"depth", uint64(t.depth())}}
	c.Reply.Map(len(sizes) + 1)
	appendFacts(c.Reply, sizes...)
	c.Reply.Simple("decay")
	return c.Reply.Double(t.header.float64(topKDecayAt))
}
