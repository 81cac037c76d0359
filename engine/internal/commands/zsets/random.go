package zsets

import (
	"hyperkv/engine"
	"hyperkv/engine/internal/commands/random"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

var samples = []engine.Command{{
	Name: "ZRANDMEMBER", Arity: -2, Run: zrandmember, Portion: drawn,
	Flags: engine.Read, Keys: engine.OneKey("RO access"),
	Summary: "Returns members of a sorted set that are chosen at random.",
	Since:   "6.2.0", Complexity: "O(N) where N is the number of members returned",
	Syntax: "key options[count [WITHSCORES]]",
	Tips:   []string{"nondeterministic_output"},
}, {
	Name: "ZSCAN", Arity: -3, Run: zscan,
	Flags: engine.Read, Keys: engine.OneKey("RO access"),
	Summary: "Returns members and scores of a sorted set, a few with each call.",
	Since:   "2.8.0",
	Complexity: "O(1) for every call. O(N) for a complete iteration, including enough command calls for the cursor to return back to 0. " +
		"N is the number of elements inside the collection.",
	Syntax:  "key cursor:integer [MATCH pattern:pattern] [COUNT count:integer] [NOSCORES]",
	History: []string{"Valkey 9: Added the `NOSCORES` option."},
	Tips:    []string{"nondeterministic_output"},
}}

// ZRANDMEMBER key [count [WITHSCORES]]
func zrandmember(c *shard.Call) error {
	request, err := random.Parse(c.Args[2:], "WITHSCORES")
	if err != nil {
		return err
	}
	z, key, err := open(c, c.Key(), drawn)
	switch {
	case err != nil:
		return err
	case request.Counted && key == nil:
		return c.Reply.Array(0)
	case key == nil:
		return c.Reply.Null()
	case !request.Counted:
		rank := random.Below(c, z.Len())
		z.Reply(c.Reply, rank, rank)
		return nil
	}
	return request.Reply(c, z.Len(), func(ranks []int) {
		eachAt(&z, ranks, func(member object.Element, score float64) {
			pair(c.Reply, member, score, request.Pairs)
		})
	})
}

// eachAtShare is which part of a sorted set is quicker found by going through it than one
// by one.
const eachAtShare = 3

// eachAt visits the members with the given ranks, which ascend; at least one.
func eachAt(z *object.ZSetView, ranks []int, visit func(member object.Element, score float64)) {
	if len(ranks) <= z.Len()/eachAtShare {
		for _, rank := range ranks {
			z.Range(rank, rank, false, func(member object.Element, score float64) bool {
				visit(member, score)
				return true
			})
		}
		return
	}
	rank := ranks[0]
	z.Range(rank, ranks[len(ranks)-1], false, func(member object.Element, score float64) bool {
		if rank == ranks[0] {
			visit(member, score)
			ranks = ranks[1:]
		}
		rank++
		return true
	})
}

// ZSCAN key cursor [MATCH pattern] [COUNT count] [NOSCORES]
func zscan(c *shard.Call) error {
	cursor, ok := shard.ParseCursor(c.Args[2])
	if !ok {
		return resp.ErrInvalidCursor
	}
	z, key, err := open(c, c.Key(), nil)
	if err != nil {
		return err
	}
	w := c.Reply
	start, n := w.Deferred(), 0
	if key == nil {
		return c.ReplyScan(start, 0, 0)
	}
	scores := true
	o, err := shard.ParseScan(c.Args[3:], func(args [][]byte) (used int, err error) {
		if !resp.WordIs(args[0], "NOSCORES") {
			return 0, nil
		}
		scores = false
		return 1, nil
	})
	if err != nil {
		return err
	}
	next := scanPage(c, &z, cursor, o.Count, func(member object.Element, score float64) {
		if !o.MatchesElement(member) {
			return
		}
		member.Reply(w)
		n++
		if scores {
			var digits [32]byte
			w.Bulk(resp.FormatDouble(digits[:0], score))
			n++
		}
	})
	return c.ReplyScan(start, n, next)
}

// scanPage visits the members of one call of ZSCAN, and returns the next cursor.
//
// ZSetView.Scan goes by hashes, and has to read all members that share a score. But while all have one score, as in an index for ZRANGE BYLEX, they
// are in the order of their texts, which no change can disturb. Such a scan goes by that order, from bookmark to bookmark. If its bookmark is
// lost, or the scores have come to differ, it begins again by hashes.
func scanPage(c *shard.Call, z *object.ZSetView, cursor uint64, count int, visit func(object.Element, float64)) (next uint64) {
	from, isFound := c.TakeBookmark(c.Key(), cursor)
	if cursor != 0 && !shard.IsBookmark(cursor) {
		return z.Scan(cursor, count, visit)
	}
	if cursor != 0 && !isFound || !z.HasOneScore() {
		return z.Scan(0, count, visit)
	}
	first, last := z.RanksByLex(object.LexBound{Text: from}, object.LexBound{Infinite: 1})
	z.Range(first, last, false, func(member object.Element, score float64) bool {
		if count--; count < 0 {
			next = c.AddBookmark(c.Key(), member)
			return false
		}
		visit(member, score)
		return true
	})
	return next
}
