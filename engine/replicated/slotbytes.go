package replicated

import (
	"cmp"
	"context"
	"maps"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/internal/slot"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

// A slotBytesQuestion asks the leader of a group how much memory the keys of some of its slots take.
type slotBytesQuestion struct {
	Group int        `json:"group"`
	Slots slot.Range `json:"slots"`
}

// SlotBytes implements engine.Cluster.
func (d *Dataset) SlotBytes(ctx context.Context, group int, slots slot.Range) (int64, error) {
	leader, _, err := d.Leader(group)
	if leader == nil {
		return 0, cmp.Or(err, node.ErrNoLeader)
	}
	ctx, cancel := context.WithTimeout(ctx, stepPatience)
	defer cancel()
	return node.Ask[int64](ctx, d.node, leader.ID, "slot bytes", slotBytesQuestion{group, slots})
}

func (d *Dataset) answerSlotBytes(ctx context.Context, q slotBytesQuestion) (bytes int64, err error) {
	if t := d.topology.Load(); t == nil || q.Group < 0 || q.Group >= t.Meta() {
		return 0, errMalformed
	}
	s := d.states[q.Group]
	l := s.lead.Load()
	if l == nil {
		return 0, group.ErrNotLeader
	}
	var db *keyspace.DB // of the keys at hand, while the turn is held
	err = s.scanKeys(l, q.Slots, func(database int, key []byte) {
		if db == nil {
			db = maps.Collect(s.shards[0].AllDatabases)[database]
		}
		e := db.Find(shard.Hash(key), key)
		if bytes += int64(e.MemoryBytes()); e.IsStub() { // as in Shard.DataBytes
			bytes += int64(e.ValueBytes())
		}
	}, func() error {
		db = nil
		return ctx.Err()
	})
	return bytes, err
}
