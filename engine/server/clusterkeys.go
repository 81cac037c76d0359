package server

import (
	"maps"
	"math"
	"slices"

	"hyperkv/engine"
	"hyperkv/internal/slot"
	"hyperkv/resp"
)

// Keys are not indexed by slot, which would cost memory for each: who asks for those of a slot walks their shard.

// CLUSTER KEYSLOT key
func clusterKeySlot(c *engine.Context) error { return c.Reply.Int(int64(slot.Of(c.Args[2]))) }

// CLUSTER COUNTKEYSINSLOT slot
func clusterCountKeys(r *request, w *resp.Writer) error {
	at, ok := resp.ParseInt([]byte(r.words[0]))
	switch {
	case !ok:
		return resp.ErrNotInteger
	case at < 0 || at >= slot.Count:
		return resp.Error("ERR Invalid slot")
	}
	return w.Int(int64(len(r.keysIn(int(at), math.MaxInt64))))
}

// CLUSTER GETKEYSINSLOT slot count
func clusterGetKeys(r *request, w *resp.Writer) error {
	at, ok := resp.ParseInt([]byte(r.words[0]))
	count, ok2 := resp.ParseInt([]byte(r.words[1]))
	switch {
	case !ok || !ok2:
		return resp.ErrNotInteger
	case at < 0 || at >= slot.Count || count < 0:
		return resp.Error("ERR Invalid slot or number of keys")
	}
	return w.BulkStrings(slices.Sorted(maps.Keys(r.keysIn(int(at), count)))...)
}

// keysIn are at most so many keys that the node has in a slot.
func (r *request) keysIn(at int, most int64) map[string]struct{} {
	set, keys := r.engine.Shards, map[string]struct{}{}
	s := set.Shards[set.Router.Layout().Slots[at]]
	for cursor, more := uint64(0), true; more; more = cursor != 0 && int64(len(keys)) < most {
		s.DoLong(func() {
			cursor = s.ScanSlots(r.database, cursor, slot.Range{First: at, Last: at}, func(key []byte) {
				if int64(len(keys)) < most {
					keys[string(key)] = struct{}{}
				}
			})
		})
	}
	return keys
}
