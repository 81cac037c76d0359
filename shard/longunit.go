package shard

import (
	"hyperkv/internal/effect"
	"hyperkv/internal/invariant"
)

// A unit keeps its effects and its changes until it ends, which takes about 1 KiB for each small key. A unit of very many keys,
// such as the merge of a partition from another site, calls CompactUnit between keys. It then keeps little more than its log record.

const (
	// compactItems is from how many effects or changes on CompactUnit acts.
	compactItems = 1 << 10
	// packedBytesMax bounds what is copied into one packed effect. Longer effects gain little by packing.
	packedBytesMax = compactItems << 10
)

// SetPackedEffects is SetEffects for a sink that reads packed effects, as package internal/effect defines them. Sinks outside this
// module use SetEffects.
func (c *Call) SetPackedEffects(sink EffectSink) {
	c.SetEffects(sink)
	c.set.readsPacked = sink != nil
}

// CompactUnit frees most of the memory that the open unit has taken so far. The effects stay one record, but Observers hear of the
// changes now. The call has one shard, is between two commands, and has not begun an undo.
func (c *Call) CompactUnit() {
	s, b := c.shards[0], &c.effects
	if len(b.list)-b.compacted+len(s.ledger.noted) < compactItems && len(s.unit.changes) < compactItems {
		return
	}
	invariant.Assert(b.units > 0 && len(c.shards) == 1 && c.undo.call == nil, "a unit is compacted that cannot be")
	c.settleLedgers()
	b.compact(c.set.readsPacked)
	s.tellAllButLast()
}

// compact packs the effects since its last call, if that is possible and pays.
func (b *effectBuffer) compact(mayPack bool) {
	if recent := b.list[b.compacted:]; mayPack && len(recent) > 0 && effect.UnitBytes(recent) <= packedBytesMax {
		packed := effect.Pack(recent)
		clear(recent)
		clear(b.kept.args)
		b.list = append(b.list[:b.compacted], packed)
		b.kept.reuse()
	} else {
		b.kept = keptArgs{} // these effects keep their arguments
	}
	b.compacted, b.command, b.permanent = len(b.list), len(b.list), b.permanent[:0]
}

// tellAllButLast calls After for the changes so far, and forgets them. The last change stays, so that the unit has one that is Last.
func (s *Shard) tellAllButLast() {
	u := &s.unit
	if len(u.changes) < 2 {
		return
	}
	s.tellAfterFirst(len(u.changes) - 1)
	last := u.changes[len(u.changes)-1]
	clear(u.changes)
	u.changes, u.names, u.index, last.next = u.changes[:0], u.names[:0], nil, -1
	u.add(last)
	s.indexing.toldChanges = 0
}
