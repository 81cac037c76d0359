package replicated

import (
	"errors"
	"math"
	"slices"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/internal/accounts"
	"hyperkv/internal/slot"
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
	} else if !h.restartForRoom(err) && h.failure.CompareAndSwap(nil, &err) {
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
	if t.Rules.Shards > h.shards {
		return nil // the node stops, and its next start makes room
	}
	h.sharing.adopt(t.Shared) // first: it says who may use the data
	if h.Freshness() != topology.Current {
		h.engine.ReviewLogins()
	}
	old, shards := h.topology.Load(), h.engine.Shards
	if old == nil {
		h.makeStates(t)
	}
	concerned := slices.DeleteFunc(slices.Clone(h.states), func(s *state) bool {
		return old != nil && moves(old, s.group) == moves(t, s.group) && slices.Equal(old.SlotsOf(s.group), t.SlotsOf(s.group)) &&
			!beginsHold(old, t, s.group)
	})
	for _, s := range concerned {
		s.suspend()
	}
	if len(concerned) > 0 || old.Handovers != t.Handovers {
		shards.Router.SetLayout(&shard.Layout{Slots: *t.Table(), Partitioned: !t.Rules.CrossSlot, Handovers: t.Handovers})
	}
	h.holdExpiry(old, t)
	h.tellOfSite(old, t)
	h.logRecovery(old, t)
	h.topology.Store(t)
	for _, s := range concerned {
		s.resume()
	}
	h.shareMemory(t)
	for _, s := range h.states {
		s.catchUp()
	}
	h.engine.ReviewShardChannels()
	return nil
}

// makeStates makes a state for each group that the engine has room for, so that a reshard can add groups while others read
// the states without a lock.
func (h host) makeStates(t *topology.Topology) {
	shards := h.engine.Shards.Shards
	groups := slices.Chunk(shards, 1)
	if t.Rules.CrossSlot {
		groups = slices.Chunk(shards[:t.Rules.Shards], t.Rules.Shards)
	}
	for group := range groups {
		s := newState(h.Dataset, len(h.states), group)
		for _, sh := range group {
			sh.LoadsWhile(s.isLoading)
		}
		h.states = append(h.states, s)
	}
}

// shareMemory tells the shards which part of the memory limit each has.
func (h host) shareMemory(t *topology.Topology) {
	for _, s := range h.states[:t.Meta()] {
		for _, sh := range s.shards {
			sh.SetWeight(t.MemoryWeight(s.group))
		}
	}
	set, perGroup := h.engine.Shards, len(h.states[0].shards)
	set.SetSurplus(0) // which was of another placement
	set.Hosted.Store(int64(t.HostedMax() * perGroup))
	set.Moving.Store(int64((t.HeldMax() - t.HostedMax()) * perGroup))
}

// surplusEvery is how often the shards learn what the other nodes have reported.
const surplusEvery = 200 * time.Millisecond

// watchSurplus runs until the dataset is closed.
func (d *Dataset) watchSurplus() {
	for node.Tick(d.ctx, surplusEvery, nil) {
		var bytes int64
		if d.engine.MaxMemory() > 0 || d.engine.IsDiskCache() {
			if s := d.node.Status(); s.Topology != nil {
				bytes = s.Surplus()
			}
		}
		d.engine.Shards.SetSurplus(bytes)
	}
}

// memory is node.Options.Memory.
func (d *Dataset) memory() (dataBytes, maxBytes int64) {
	dataBytes, limited := d.engine.Shards.UsedByShare()
	if maxBytes = d.o.Params.Int("maxmemory"); !limited || maxBytes == 0 {
		return 0, 0
	}
	return dataBytes, maxBytes
}

// usage is node.Options.Usage.
func (d *Dataset) usage() (u topology.Usage) {
	shards := d.engine.Shards
	hosted := shards.Hosted.Load()
	dataBytes, limited := shards.UsedByShare()
	if !limited {
		u.Backend = d.backendUsage()
	}
	if hosted == 0 {
		return u
	}
	hosted = min(hosted, shards.Hosted.Load()) // if a topology has come in between, too much is safer than too little
	u.KeyspaceBytes = int64(float64(dataBytes) * float64(slot.Count*len(d.states[0].shards)) / float64(hosted))
	if !limited {
		if d.o.Params.String("maxmemory-policy") != "noeviction" {
			u.EvictablePercent = d.evictablePercent()
		}
		return u
	}
	u.ByBytes = true
	if u.LimitBytes, u.OverheadBytes = shards.EvictionThreshold(); u.LimitBytes == 0 {
		u.LimitBytes = d.o.Params.Int("maxmemory")
	} else {
		u.EvictablePercent = d.evictablePercent()
	}
	return u
}

func (d *Dataset) backendUsage() topology.BackendUsage {
	b := d.engine.Shards.Balances()
	u := topology.BackendUsage{MaxMemory: d.engine.MaxMemory(), KeyBytes: b[accounts.Keys] + b[accounts.Indexes] + b[accounts.Metadata]}
	for _, s := range d.engine.Shards.Shards {
		u.DataBytes += s.DataBytes()
	}
	return u
}

// evictablePercent is for a node that evicts. Under a volatile policy, it takes the keys of a database for equally large.
func (d *Dataset) evictablePercent() int64 {
	if !d.engine.Shards.Rules().Volatile {
		return 100
	}
	var all, kept float64
	for _, db := range d.engine.Stats().Databases {
		if db.Keys > 0 {
			all += float64(db.Bytes)
			kept += float64(db.Bytes) * float64(db.Keys-db.Volatile) / float64(db.Keys)
		}
	}
	return 100 - int64(math.Round(100*kept/max(all, 1)))
}

// shardBytes is node.Options.ShardBytes. A single group is as full as the whole keyspace, which usage tells.
func (d *Dataset) shardBytes() (bytes []int64) {
	if t := d.topology.Load(); t != nil && !t.Rules.CrossSlot {
		for _, s := range d.engine.Shards.Shards[:t.Meta()] {
			bytes = append(bytes, s.DataBytes())
		}
	}
	return bytes
}

// moves says that slots come to a group, or leave it.
func moves(t *topology.Topology, group int) bool {
	return t.Move != nil && (t.Move.From == group || t.Move.To == group)
}
