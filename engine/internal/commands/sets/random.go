package sets

import (
	"hyperkv/engine"
	"hyperkv/engine/internal/commands/random"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

var picking = []engine.Command{{
	Name: "SPOP", Arity: -2, Run: spop, Portion: drawn,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW access delete"),
	Tips:       []string{"nondeterministic_output"},
	Summary:    "Removes and returns members of a set that chance chooses, and the set with its last member.",
	Since:      "1.0.0",
	Complexity: "Without the count argument O(1), otherwise O(N) where N is the value of the passed count.",
	Syntax:     "key [count]", History: []string{"3.2.0: Added the `count` argument."},
}, {
	Name: "SRANDMEMBER", Arity: -2, Run: srandmember, Portion: drawn,
	Flags: engine.Read, Keys: engine.OneKey("RO access"),
	Tips:       []string{"nondeterministic_output"},
	Summary:    "Returns members of a set that chance chooses.",
	Since:      "1.0.0",
	Complexity: "Without the count argument O(1), otherwise O(N) where N is the absolute value of the passed count.",
	Syntax:     "key [count]", History: []string{"2.6.0: Added the optional `count` argument."},
}}

var wordSRem = []byte("SREM")

// SPOP key [count]
//
// The effect is the SREM of what chance has chosen, or the DEL of the key.
func spop(c *shard.Call) error {
	if len(c.Args) > 3 {
		return resp.ErrSyntax
	}
	many := len(c.Args) == 3
	count := int64(1)
	if many {
		n, ok := resp.ParseInt(c.Args[2])
		if !ok || n < 0 {
			return resp.ErrNotPositive
		}
		count = n
	}
	key := c.Args[1]
	s, v, err := openForWrite(c, key, drawn)
	if err != nil {
		return err
	}
	size := 0
	if v != nil {
		size = s.Len()
	}
	switch {
	case !many && size == 0:
		return c.Reply.Null()
	case size == 0 || count == 0:
		return c.Reply.Set(0)
	}
	if many {
		c.Reply.Set(int(min(count, int64(size))))
	}
	if count >= int64(size) {
		s.Reply(c.Reply)
		c.DB.Drop(v)
		c.CountChanges(size)
		c.Event(shard.EventSet, "spop", key)
		c.Event(shard.EventGeneric, "del", key)
		c.EffectRemoved(key)
		return nil
	}
	if count == 1 {
		var gone []byte
		rank := random.Below(c, size)
		selectRanks(c, v, &s, rank)
		s.TakeAt(rank, func(e object.Element) {
			e.Reply(c.Reply)
			gone = c.Word(e.Append)
		})
		c.Event(shard.EventSet, "spop", key)
		c.Effect(wordSRem, key, gone)
		return nil
	}
	ranks := random.Ranks(c, int(count), size)
	selectRanks(c, v, &s, ranks...)
	// The members are answered, and copied for the effect, before they go.
	gone := make([]byte, 0, 16*len(ranks))
	ends := make([]int, 0, len(ranks))
	s.EachAt(ranks, func(e object.Element) {
		e.Reply(c.Reply)
		gone = e.Append(gone)
		ends = append(ends, len(gone))
	})
	s.RemoveAt(ranks)
	c.CountChanges(len(ranks))
	c.Event(shard.EventSet, "spop", key)
	effectRemoved(c, key, gone, ends)
	return nil
}

// selectRanks prepares a paged set for the removal of the members that chance has chosen.
func selectRanks(c *shard.Call, v *shard.Collection, s *object.SetView, ranks ...int) {
	if !v.IsPaged() {
		return
	}
	v.Select(func(leaves *object.Selector) {
		if at := v.MemberDeadline(); at != 0 && at <= c.Now { // expiry is held, and ranks pass over the members that have expired
			leaves.All()
		}
		for _, rank := range ranks {
			leaves.Remove(rank, rank)
		}
	})
	*s = object.SetOf(v, c.Limits(), c.Now)
}

// removedMax is how many members one SREM removes that stands for a SPOP.
const removedMax = 1024

// effectRemoved says that the effect of the command is that members were removed,
// whose texts end at the given places.
func effectRemoved(c *shard.Call, key, texts []byte, ends []int) {
	start := 0
	for len(ends) > 0 {
		n := min(len(ends), removedMax)
		args := append(make([][]byte, 0, 2+n), wordSRem, key)
		for _, end := range ends[:n] {
			args = append(args, texts[start:end:end])
			start = end
		}
		c.Effect(args...)
		ends = ends[n:]
	}
}

// SRANDMEMBER key [count]
//
// A count below 0 asks for that many, the same ones maybe several times.
func srandmember(c *shard.Call) error {
	request, err := random.Parse(c.Args[2:], "")
	if err != nil {
		return err
	}
	s, ok, err := open(c, c.Args[1], drawn)
	switch {
	case err != nil:
		return err
	case request.Counted && !ok:
		return c.Reply.Array(0)
	case !ok:
		return c.Reply.Null()
	case !request.Counted:
		return s.At(random.Below(c, s.Len())).Reply(c.Reply)
	}
	return request.Reply(c, s.Len(), func(ranks []int) {
		s.EachAt(ranks, func(member object.Element) { member.Reply(c.Reply) })
	})
}
