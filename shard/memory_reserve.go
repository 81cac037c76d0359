package shard

import (
	"hyperkv/resp"
	"hyperkv/shard/evict"
	"hyperkv/shard/keyspace"
)

// elementBytes is more than any type adds to what a client has sent of an element.
const elementBytes = 64

// stored is how much memory a command may need that stores its arguments, whatever it makes
// of them.
func stored(args [][]byte) int {
	n := elementBytes * len(args)
	for _, arg := range args {
		n += len(arg)
	}
	return 2 * n
}

// Affords says whether there is memory to store arguments, for a command that is done in
// parts, none of which can be refused.
func Affords(args [][]byte) bool { return AffordsBytes(stored(args)) }

// AffordsBytes says whether the system has memory for n bytes more.
func AffordsBytes(n int) bool {
	held, ok := keyspace.HoldRoom(n)
	if held {
		keyspace.FreeRoom()
	}
	return ok
}

// ReserveArgs is Reserve for a command that stores its arguments.
func (c *Call) ReserveArgs() error { return c.reserveSystem(stored(c.Args)) }

// Reserve makes sure that the system has memory for n bytes more, and holds it until the
// command is over. It is to be called before the first change, by whoever may need more than
// its arguments suggest. It also refuses more bytes than a Quota of the database allows in all.
// What the primary has done cannot be refused.
func (c *Call) Reserve(n int) error {
	if err := c.OversizeRefusal(c.DB.Number, n); err != nil {
		return err
	}
	return c.reserveSystem(n)
}

// uncheckedGrowthBytes is the growth that ReserveGrowth leaves to the check of max_memory before each command.
const uncheckedGrowthBytes = 64 << 10

const errBeyondMaxMemory resp.Error = "OOM the value would not fit into max_memory"

// ReserveGrowth is Reserve for a command whose arguments name a size. The command adds addedBytes to a value, which then has
// valueBytes. So that a few bytes of request cannot evict all keys or overrun a limit, a client is refused:
//
//  1. a value that is larger than max_memory or a quota,
//  2. without eviction, more than max_memory or a quota has left. But a value may grow inside a unit, which must not end halfway
//     because of an item.
func (c *Call) ReserveGrowth(valueBytes, addedBytes int) error {
	if !c.IsRefusable() {
		return nil
	}
	if !c.mayGrowTo(valueBytes) {
		return errOversize
	}
	if err := c.OversizeRefusal(c.DB.Number, valueBytes); err != nil {
		return err
	}
	if addedBytes > uncheckedGrowthBytes {
		l := c.set.limit.Load()
		if l.MaxMemory > 0 && int64(valueBytes) > l.MaxMemory {
			return errBeyondMaxMemory
		}
		if c.effects.units == 0 || addedBytes == valueBytes {
			if l.MaxMemory > 0 || c.obeysQuotas() {
				c.sweepDeleted(nil, int64(addedBytes))
			}
			if err := c.roomRefusal(l, int64(addedBytes)); err != nil {
				return err
			}
		}
	}
	return c.reserveSystem(addedBytes)
}

// roomRefusal returns the reply to a client that adds more bytes than are left, unless eviction or demotion makes room. Deleted
// collections count as freed.
func (c *Call) roomRefusal(l *Limit, bytes int64) error {
	// The unswept bytes are read first, or a sweep between the two reads would count for nothing.
	if l.MaxMemory > 0 && l.Bytes == 0 && bytes-c.unsweptBytes(nil)+c.set.Used() > l.MaxMemory {
		return errBeyondMaxMemory
	}
	if !c.obeysQuotas() || c.set.Rules().Order != evict.None {
		return nil
	}
	for _, q := range c.set.quotasOf(c.DB.Number) {
		unswept := c.unsweptBytes(q.Databases)
		if used, limit := q.Usage(); bytes-unswept+used > limit {
			q.Counts.Refused.Add(1)
			return q.Refusal
		}
	}
	return nil
}

// reserveSystem is Reserve without regard to quotas.
func (c *Call) reserveSystem(n int) error {
	if c.Part || c.Client != nil && c.Client.Primary {
		return nil
	}
	held, ok := keyspace.HoldRoom(n)
	if held {
		c.reserved++
	}
	if !ok {
		return resp.ErrNoMemory
	}
	return nil
}

// unreserve gives back what a command has not used.
func (c *Call) unreserve() {
	for ; c.reserved > 0; c.reserved-- {
		keyspace.FreeRoom()
	}
}

// reserveString makes sure that the string e of key, or a key that is absent when e is, can
// become n bytes long. Other entries of the key are no longer valid.
func (d DB) reserveString(key []byte, e keyspace.Entry, n int) (keyspace.Entry, error) {
	if err := d.call.OversizeRefusal(d.Number, n); err != nil {
		return e, err
	}
	if n > keyspace.ReadyBytes && e.Exists() {
		if grown, can, ok := e.Grow(n); can {
			if !ok && (d.call.Client == nil || !d.call.Client.Primary) {
				return grown, resp.ErrNoMemory
			}
			return grown, nil
		}
	}
	return e, d.call.reserveSystem(n + len(key))
}
