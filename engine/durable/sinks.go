package durable

import (
	"sync/atomic"

	"hyperkv/internal/effect"
	"hyperkv/shard"
)

// effectSinks are those who receive what shards do: the journal and the feed of
// replication, each while there is one. Both read packed effects. Guarded by the turns of all shards.
type effectSinks struct {
	journal, feed shard.EffectSink
	// unchanged, if set, is cleared by the next effect.
	unchanged *atomic.Bool
}

// listen brings a change of the sinks into force. The call has all shards.
func (s *effectSinks) listen(c *shard.Call) {
	sink := both(s.journal, s.feed)
	if unchanged := s.unchanged; unchanged != nil {
		sink = both(sink, func([]*shard.Shard, []effect.Effect) { unchanged.Store(false) })
	}
	c.SetPackedEffects(sink)
}

// unpacking returns a sink that passes plain effects on, of the databases below databasesMax. sink may be nil.
func unpacking(sink shard.EffectSink, databasesMax int) shard.EffectSink {
	if sink == nil {
		return nil
	}
	return func(shards []*shard.Shard, effects []effect.Effect) {
		if effects = effect.Unpack(effects, databasesMax); len(effects) > 0 {
			sink(shards, effects)
		}
	}
}

// both joins two sinks, either of which may be nil.
func both(first, second shard.EffectSink) shard.EffectSink {
	switch {
	case first == nil:
		return second
	case second == nil:
		return first
	}
	return func(shards []*shard.Shard, effects []effect.Effect) {
		first(shards, effects)
		second(shards, effects)
	}
}
