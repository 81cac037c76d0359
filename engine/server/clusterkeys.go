package server

import (
	"bytes"
	"maps"
	"math"
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/slot"
	"hyperkv/resp"
	"hyperkv/shard"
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

// flushedSlot is the Command.Slot of CLUSTER FLUSHSLOT. It checks the other arguments too.
func flushedSlot(args [][]byte) (int, error) {
	if len(args) > 4 {
		return 0, resp.SubcommandSyntax("cluster", args[1])
	}
	at, ok := resp.ParseInt(args[2])
	switch {
	case !ok || at < 0 || at >= slot.Count:
		return 0, resp.ErrSlotRange
	case len(args) == 4 && !resp.WordIs(args[3], "ASYNC") && !resp.WordIs(args[3], "SYNC"):
		return 0, resp.ErrSyntax
	}
	return int(at), nil
}

// CLUSTER FLUSHSLOT slot [ASYNC | SYNC]
//
// The command runs at the leader of the slot, and is atomic. Followers, other sites and subscribers see a DEL of each key.
func clusterFlushSlot(c *shard.Call) error {
	router := c.Set().Router
	if !router.Clustered() {
		return resp.ErrNoCluster
	}
	at, err := flushedSlot(c.Args)
	if err != nil {
		return err
	}
	s := c.Set().Shards[router.Layout().Slots[at]]
	for number := range c.Databases() {
		var keys [][]byte
		for cursor, more := uint64(0), true; more; more = cursor != 0 {
			cursor = s.ScanSlots(number, cursor, slot.Range{First: at, Last: at}, func(key []byte) { keys = append(keys, bytes.Clone(key)) })
		}
		deleteKeys(c, number, keys)
	}
	return c.Reply.OK()
}

// deleteKeys deletes keys of one database as DEL does.
func deleteKeys(c *shard.Call, database int, keys [][]byte) {
	db, del := c.DBAt(database), []byte("DEL")
	for _, key := range keys {
		if e := db.Shallow().Peek(key); e.Exists() {
			db.Delete(key, e)
			c.EffectIn(database, del, key)
			c.EventIn(database, shard.EventGeneric, "del", key)
		}
	}
}

// keysIn are at most so many keys that the node has in a slot, of those to which the user has some access.
func (r *request) keysIn(at int, most int64) map[string]struct{} {
	set, keys := r.engine.Shards, map[string]struct{}{}
	s := set.Shards[set.Router.Layout().Slots[at]]
	for cursor, more := uint64(0), true; more; more = cursor != 0 && int64(len(keys)) < most {
		s.DoLong(func() {
			cursor = s.ScanSlots(r.database, cursor, slot.Range{First: at, Last: at}, func(key []byte) {
				if int64(len(keys)) < most && r.user.MayAccess(r.database, key, users.AnyAccess) {
					keys[string(key)] = struct{}{}
				}
			})
		})
	}
	return keys
}
