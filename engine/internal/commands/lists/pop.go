package lists

import (
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

var (
	wordLPop = []byte("LPOP")
	wordRPop = []byte("RPOP")
)

func (s side) popWord() []byte {
	if s == left {
		return wordLPop
	}
	return wordRPop
}

func (s side) popEvent() string {
	if s == left {
		return "lpop"
	}
	return "rpop"
}

func (s side) pushEvent() string {
	if s == left {
		return "lpush"
	}
	return "rpush"
}

// ends is the range of the n elements at one end of a list.
func (s side) ends(n, length int) (from, to int) {
	if s == left {
		return 0, n
	}
	return length - n, length
}

// taken removes n elements from one end of a list, which were answered already,
// and says so; the key goes with the last element.
func taken(c *shard.Call, v *shard.Collection, l *object.ListView, from side, n int) {
	at, _ := from.ends(n, l.Len())
	all := n == l.Len()
	if !all {
		l.Remove(at, n)
	}
	removed(c, v, from.popEvent(), all)
	c.CountChanges(n)
}

// popOne answers the element at one end of a list and removes it.
func popOne(c *shard.Call, v *shard.Collection, l *object.ListView, from side) {
	at, _ := from.ends(1, l.Len())
	l.Index(at).Reply(c.Reply)
	taken(c, v, l, from, 1)
}

// popMany answers up to count elements from one end of a list and removes them. It
// returns how many there were.
func popMany(c *shard.Call, v *shard.Collection, l *object.ListView, from side, count int64) (n int) {
	n = int(min(count, int64(l.Len())))
	at, to := from.ends(n, l.Len())
	l.Reply(c.Reply, at, to, from == right)
	taken(c, v, l, from, n)
	return n
}

// LPOP key [count]
func lpop(c *shard.Call) error { return pop(c, left) }

// RPOP key [count]
func rpop(c *shard.Call) error { return pop(c, right) }

func pop(c *shard.Call, from side) error {
	var count int64
	counted := len(c.Args) == 3
	if counted {
		var ok bool
		if count, ok = resp.ParseInt(c.Args[2]); !ok || count < 0 {
			return resp.ErrNotPositive
		}
	} else if len(c.Args) > 3 {
		return resp.WrongArity(from.popEvent())
	}
	v, err := c.DB.OpenForWrite(c.Args[1], object.List)
	switch {
	case err != nil:
		return err
	case v == nil && counted:
		return c.Reply.NullArray()
	case v == nil:
		return c.Reply.Null()
	case counted && count == 0:
		return c.Reply.Array(0)
	}
	l := object.ListOf(v, c.Limits())
	if counted {
		popMany(c, v, &l, from, count)
	} else {
		popOne(c, v, &l, from)
	}
	return nil
}

// BLPOP key [key ...] timeout
func blpop(c *shard.Call) error { return blockingPop(c, left) }

// BRPOP key [key ...] timeout
func brpop(c *shard.Call) error { return blockingPop(c, right) }

func blockingPop(c *shard.Call, from side) error {
	last := len(c.Args) - 1
	until, err := c.BlockUntil(c.Args[last])
	if err != nil {
		return err
	}
	keys := c.Args[1:last]
	v, err := c.DB.OpenFirst(keys, object.List)
	switch {
	case err != nil:
		return err
	case v == nil:
		return c.BlockFor(keys, object.List, until)
	}
	c.Effect(from.popWord(), v.Key())
	c.Reply.Array(2)
	c.Reply.Bulk(v.Key())
	l := object.ListOf(v, c.Limits())
	popOne(c, v, &l, from)
	return nil
}

// LMPOP numkeys key [key ...] <LEFT | RIGHT> [COUNT count]
func lmpop(c *shard.Call) error {
	r, err := shard.ParsePop(c.Args[1:], "LEFT", "RIGHT")
	if err != nil {
		return err
	}
	v, err := c.DB.OpenFirst(r.Keys, object.List)
	switch {
	case err != nil:
		return err
	case v == nil:
		return c.Reply.NullArray()
	}
	mpop(c, v, side(r.First), r.Count)
	return nil
}

// BLMPOP timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]
func blmpop(c *shard.Call) error {
	r, err := shard.ParsePop(c.Args[2:], "LEFT", "RIGHT")
	if err != nil {
		return err
	}
	until, err := c.BlockUntil(c.Args[1])
	if err != nil {
		return err
	}
	v, err := c.DB.OpenFirst(r.Keys, object.List)
	switch {
	case err != nil:
		return err
	case v == nil:
		return c.BlockFor(r.Keys, object.List, until)
	}
	mpop(c, v, side(r.First), r.Count)
	return nil
}

// mpop answers the key of a list and what is removed from it.
func mpop(c *shard.Call, v *shard.Collection, from side, count int64) {
	c.Reply.Array(2)
	c.Reply.Bulk(v.Key())
	key := v.Key()
	l := object.ListOf(v, c.Limits())
	n := popMany(c, v, &l, from, count)
	c.Effect(from.popWord(), key, c.Int(int64(n)))
}
