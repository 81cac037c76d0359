package server

import (
	"bytes"

	"hyperkv/internal/slot"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A cluster node of Redis 8.4 or Valkey 9 deletes whole slots by one command, and writes that command to its replicas
// and to its AOF. The handlers in this file are the Command.Applied of those commands. The keys of a slot may lie on any
// shard, so each command walks the whole keyspace. This server's own AOF and subscribers see a DEL of each key.

// TRIMSLOTS RANGES numranges startslot endslot [startslot endslot ...]
func applyTrimSlots(c *shard.Call) error {
	bounds := c.Args[3:]
	if count, ok := resp.ParseInt(c.Args[2]); !ok || !resp.WordIs(c.Args[1], "RANGES") || len(bounds)%2 != 0 || count != int64(len(bounds)/2) {
		return resp.ErrSyntax
	}
	slots := new(slotSet)
	for ; len(bounds) > 0; bounds = bounds[2:] {
		first, isFirst := resp.ParseInt(bounds[0])
		last, isLast := resp.ParseInt(bounds[1])
		if !isFirst || !isLast || first < 0 || first > last || last >= slot.Count {
			return resp.ErrSlotRange
		}
		for n := first; n <= last; n++ {
			slots[n] = true
		}
	}
	return deleteSlots(c, slots)
}

// CLUSTER FLUSHSLOT slot [ASYNC | SYNC]
func applyFlushSlot(c *shard.Call) error {
	at, err := flushedSlot(c.Args)
	if err != nil {
		return err
	}
	slots := new(slotSet)
	slots[at] = true
	return deleteSlots(c, slots)
}

// deleteSlots deletes the keys of some slots in all databases, expired keys too: the primary sends no DEL for them.
func deleteSlots(c *shard.Call, slots *slotSet) error {
	for number := range c.Databases() {
		var keys [][]byte
		collect := func(key []byte) {
			if slots[slot.Of(key)] {
				keys = append(keys, bytes.Clone(key))
			}
		}
		for _, s := range c.Set().Shards {
			for cursor, more := uint64(0), true; more; more = cursor != 0 {
				cursor = s.ScanSlots(number, cursor, slot.Range{Last: slot.Count - 1}, collect)
			}
		}
		deleteKeys(c, number, keys)
	}
	return c.Reply.OK()
}
