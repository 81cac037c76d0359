package replicated

import (
	"errors"
	"slices"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// host is a Dataset as its node sees it.
type host struct{ *Dataset }

func (h host) State(number int) group.State { return h.states[number] }

func (h host) Changed() {
	h.engine.ClusterChanged()
	if h.engine.ChannelCount(engine.ShardChannel) > 0 {
		select {
		case h.changed <- struct{}{}:
		default:
		}
	}
}

func (h host) Fail(err error) {
	if errors.Is(err, node.ErrRemoved) { // as an operator has wished
		h.log.Warn("the node stops", "reason", err)
		h.engine.RequestShutdown()
	} else if h.failure.CompareAndSwap(nil, &err) {
		h.log.Error("the node stops", "err", err)
		h.engine.RequestShutdown()
	}
}

// Adopt ends the tenures of the groups whose slots change, and begins new ones with the new layout.
func (h host) Adopt(t *topology.Topology) error {
	if h.topology.Load() == nil {
		if err := h.checkInheritance(t); err != nil {
			return err
		}
	}
	if err := t.AdmitsSite(int(h.o.Params.Int("site_id"))); err != nil {
		return err
	}
	if err := h.files.keep(t); err != nil {
		return err
	}
	h.sharing.adopt(t.Shared) // first: it says who may use the data
	if h.Freshness() != topology.Current {
		h.engine.ReviewLogins()
	}
	old, shards := h.topology.Load(), h.engine.Shards
	if old == nil {
		for group := range slices.Chunk(shards.Shards[:t.Rules.Shards], t.Rules.Shards/t.Meta()) {
			h.states = append(h.states, newState(h.Dataset, len(h.states), group))
		}
	}
	concerned := slices.DeleteFunc(slices.Clone(h.states), func(s *state) bool {
		return old != nil && moves(old, s.group) == moves(t, s.group) && slices.Equal(old.SlotsOf(s.group), t.SlotsOf(s.group))
	})
	for _, s := range concerned {
		s.suspend()
	}
	if len(concerned) > 0 {
		shards.Router.SetLayout(&shard.Layout{Slots: *t.Table(), Partitioned: !t.Rules.CrossSlot})
	}
	h.holdExpiry(old, t)
	h.tellOfSite(old, t)
	h.topology.Store(t)
	for _, s := range concerned {
		s.resume()
	}
	most := 0
	for _, n := range t.Nodes {
		most = max(most, t.Load(n.ID))
	}
	shards.Hosted.Store(int64(most * len(h.states[0].shards)))
	for _, s := range h.states {
		s.catchUp()
	}
	h.engine.ReviewShardChannels()
	return nil
}

// moves says that slots come to a group, or leave it.
func moves(t *topology.Topology, group int) bool {
	return t.Move != nil && (t.Move.From == group || t.Move.To == group)
}
