package zsets

import (
	"hyperkv/engine"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

var pops = []engine.Command{{
	Name: "ZPOPMIN", Arity: -2, Run: zpopmin, Portion: lowest.popped,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW access delete"),
	Summary: "Removes and returns the members with the lowest scores.",
	Since:   "5.0.0", Complexity: "O(log(N)*M) with N being the number of elements in the sorted set, and M being the number of elements popped.",
	Syntax: "key [count]",
}, {
	Name: "ZPOPMAX", Arity: -2, Run: zpopmax, Portion: highest.popped,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW access delete"),
	Summary: "Removes and returns the members with the highest scores.",
	Since:   "5.0.0", Complexity: "O(log(N)*M) with N being the number of elements in the sorted set, and M being the number of elements popped.",
	Syntax: "key [count]",
}, {
	Name: "ZMPOP", Arity: -4, Run: zmpop, Portion: manyPopped,
	Flags: engine.Write, Keys: engine.CountedKeys(1, "RW access delete"),
	Summary: "Removes and returns members of the first sorted set that is there.",
	Since:   "7.0.0",
	Complexity: "O(K) + O(M*log(N)) where K is the number of provided keys, N being the number of elements in the sorted set, " +
		"and M being the number of elements popped.",
	Syntax: "numkeys key [key ...] where(MIN | MAX) [COUNT count]",
}, {
	Name: "BZPOPMIN", Arity: -3, Run: bzpopmin, Portion: lowest.awaited,
	Flags: engine.Write | engine.Fast | engine.Blocking, Keys: engine.KeyRange(1, -2, 1, "RW access delete"),
	Summary: "Removes and returns the member with the lowest score of the first sorted set that is there, or waits for one.",
	Since:   "5.0.0", Complexity: "O(log(N)) with N being the number of elements in the sorted set.",
	Syntax:  "key [key ...] timeout:double",
	History: []string{"6.0.0: `timeout` is interpreted as a double instead of an integer."},
}, {
	Name: "BZPOPMAX", Arity: -3, Run: bzpopmax, Portion: highest.awaited,
	Flags: engine.Write | engine.Fast | engine.Blocking, Keys: engine.KeyRange(1, -2, 1, "RW access delete"),
	Summary: "Removes and returns the member with the highest score of the first sorted set that is there, or waits for one.",
	Since:   "5.0.0", Complexity: "O(log(N)) with N being the number of elements in the sorted set.",
	Syntax:  "key [key ...] timeout:double",
	History: []string{"6.0.0: `timeout` is interpreted as a double instead of an integer."},
}, {
	Name: "BZMPOP", Arity: -5, Run: bzmpop, Portion: manyAwaited,
	Flags: engine.Write | engine.Blocking, Keys: engine.CountedKeys(2, "RW access delete"),
	Summary: "Removes and returns members of the first sorted set that is there, or waits for one.",
	Since:   "7.0.0",
	Complexity: "O(K) + O(M*log(N)) where K is the number of provided keys, N being the number of elements in the sorted set, " +
		"and M being the number of elements popped.",
	Syntax: "timeout:double numkeys key [key ...] where(MIN | MAX) [COUNT count]",
}}

var (
	wordPopMin = []byte("ZPOPMIN")
	wordPopMax = []byte("ZPOPMAX")
)

// end is the end of a sorted set from which members are taken.
type end struct {
	max   bool
	event string
	word  []byte // the command that takes from there
	// popped is the Portion of that command, and awaited that of the one that blocks.
	popped, awaited *shard.Portion
}

var (
	lowest  = end{false, "zpopmin", wordPopMin, endPopped(false, true), endPopped(false, false)}
	highest = end{true, "zpopmax", wordPopMax, endPopped(true, true), endPopped(true, false)}
)

// take answers count pairs of a sorted set, of which at least as many are there,
// and removes them.
func (e *end) take(c *shard.Call, z *object.ZSetView, key *shard.Collection, count int, pair func(member object.Element, score float64)) {
	from, to := 0, count-1
	if e.max {
		from, to = z.Len()-count, z.Len()-1
	}
	z.Range(from, to, e.max, func(member object.Element, score float64) bool {
		pair(member, score)
		return true
	})
	removeRange(c, z, key, from, to, e.event)
}

// ZPOPMIN key [count]
func zpopmin(c *shard.Call) error { return pop(c, lowest) }

// ZPOPMAX key [count]
func zpopmax(c *shard.Call) error { return pop(c, highest) }

func pop(c *shard.Call, from end) error {
	count := int64(1)
	switch len(c.Args) {
	case 2:
	case 3:
		var ok bool
		if count, ok = resp.ParseInt(c.Args[2]); !ok || count < 0 {
			return resp.ErrNotPositive
		}
	default:
		return resp.ErrSyntax
	}
	z, key, err := openForWrite(c, c.Key(), from.popped)
	if err != nil {
		return err
	}
	if key == nil || count == 0 {
		return c.Reply.Array(0)
	}
	n := int(min(count, int64(z.Len())))
	nested := c.Reply.Proto == 3 && len(c.Args) == 3
	if nested {
		c.Reply.Array(n)
	} else {
		c.Reply.Array(2 * n)
	}
	from.take(c, &z, key, n, func(member object.Element, score float64) {
		if nested {
			c.Reply.Array(2)
		}
		member.Reply(c.Reply)
		c.Reply.Double(score)
	})
	return nil
}

// popMany answers the key of a sorted set and what is removed from it.
func popMany(c *shard.Call, key *shard.Collection, r *shard.PopRequest) error {
	from := highest
	if r.First {
		from = lowest
	}
	name, z := key.Key(), object.ZSetOf(key, c.Limits())
	n := int(min(r.Count, int64(z.Len())))
	c.Reply.Array(2)
	c.Reply.Bulk(name)
	c.Reply.Array(n)
	from.take(c, &z, key, n, func(member object.Element, score float64) {
		c.Reply.Array(2)
		member.Reply(c.Reply)
		c.Reply.Double(score)
	})
	c.Effect(from.word, name, c.Int(int64(n)))
	return nil
}

// ZMPOP numkeys key [key ...] <MIN | MAX> [COUNT count]
func zmpop(c *shard.Call) error {
	r, err := shard.ParsePop(c.Args[1:], "MIN", "MAX")
	if err != nil {
		return err
	}
	key, err := c.DB.OpenFirstPortion(r.Keys, object.ZSet, manyPopped)
	switch {
	case err != nil:
		return err
	case key == nil:
		return c.Reply.NullArray()
	}
	return popMany(c, key, &r)
}

// BZPOPMIN key [key ...] timeout
func bzpopmin(c *shard.Call) error { return popOrWait(c, lowest) }

// BZPOPMAX key [key ...] timeout
func bzpopmax(c *shard.Call) error { return popOrWait(c, highest) }

func popOrWait(c *shard.Call, from end) error {
	last := len(c.Args) - 1
	until, err := c.BlockUntil(c.Args[last])
	if err != nil {
		return err
	}
	keys := c.Args[1:last]
	key, err := c.DB.OpenFirstPortion(keys, object.ZSet, from.awaited)
	switch {
	case err != nil:
		return err
	case key == nil:
		return c.BlockFor(keys, object.ZSet, until)
	}
	name, z := key.Key(), object.ZSetOf(key, c.Limits())
	c.Reply.Array(3)
	c.Reply.Bulk(name)
	from.take(c, &z, key, 1, func(member object.Element, score float64) {
		member.Reply(c.Reply)
		c.Reply.Double(score)
	})
	c.Effect(from.word, name)
	return nil
}

// BZMPOP timeout numkeys key [key ...] <MIN | MAX> [COUNT count]
func bzmpop(c *shard.Call) error {
	r, err := shard.ParsePop(c.Args[2:], "MIN", "MAX")
	if err != nil {
		return err
	}
	until, err := c.BlockUntil(c.Args[1])
	if err != nil {
		return err
	}
	key, err := c.DB.OpenFirstPortion(r.Keys, object.ZSet, manyAwaited)
	switch {
	case err != nil:
		return err
	case key == nil:
		return c.BlockFor(r.Keys, object.ZSet, until)
	}
	return popMany(c, key, &r)
}
