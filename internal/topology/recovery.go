package topology

import (
	"errors"
	"maps"
	"slices"

	"hyperkv/internal/slot"
)

// A Recovery is an operator's decision to go on without nodes that had the majority of some groups. It takes these steps,
// each of which ends with a topology, so the survivors go on after any crash:
//
//  1. PlanRecovery chooses, for each group without a majority, the surviving replica with the newest log.
//  2. Recover drops the lost nodes, and makes each chosen replica the only voter of its group. The recovery is Pending: such
//     groups serve nothing, no slots or replicas move, and the other replicas of these groups are stopped but kept.
//  3. FinishRecovery gives each slot to the group that has its keys (see AssignSlots), and groups serve again.
//  4. A group that has keys of other groups' slots first saves and deletes them: see Group.Tidy.
//
// The cluster keeps its ID. Nodes tell the recovered cluster from the lost nodes by its Lineage.
type Recovery struct {
	ID       string `json:"id"`
	Epoch    uint64 `json:"epoch"` // of the topology of step 2
	AtMillis int64  `json:"at_ms"`
	// Lost are the IDs of the lost nodes, and Addresses their cluster addresses.
	Lost      []string `json:"lost"`
	Addresses []string `json:"addresses"`
	// MetaLost reports whether the meta group had no majority, so that the newest topology may be lost.
	MetaLost bool `json:"meta_lost,omitempty"`
	Pending  bool `json:"pending,omitempty"`

	// The outcome of step 3. Reassigned slots have gone to another group than the topology named. Incomplete slots were
	// being copied or deleted where the log of their group ends. Keyless groups were recovered and have no key at all.
	// Groups with Strays have had keys of other groups' slots.
	Reassigned []slot.Range `json:"reassigned,omitempty"`
	Incomplete []slot.Range `json:"incomplete,omitempty"`
	Keyless    []int        `json:"keyless,omitempty"`
	Strays     []int        `json:"strays,omitempty"`
}

// Recovered says which replica becomes the only voter of a group during a pending Recovery.
type Recovered struct {
	Epoch uint64 `json:"epoch"`
	Node  string `json:"node"`
	// Empty reports whether the replica is new, and bootstraps the group again.
	Empty bool `json:"empty,omitempty"`
}

// epochJump is added to the epoch when the newest topology may be lost. Fences, import receipts and incarnations that
// lost topologies have left in surviving logs must all be below the epochs to come.
const epochJump = 1 << 24

// ErrRecovering refuses what has to wait for the end of a recovery.
var ErrRecovering = errors.New("the cluster is recovering from the loss of a majority")

// LastRecovery is nil if there has been none.
func (t *Topology) LastRecovery() *Recovery {
	if len(t.Recoveries) == 0 {
		return nil
	}
	return &t.Recoveries[len(t.Recoveries)-1]
}

// RecoveryPending reports whether a Recovery is between its steps 2 and 3.
func (t *Topology) RecoveryPending() bool { return len(t.Recoveries) > 0 && t.LastRecovery().Pending }

// Recovering reports whether any step of a Recovery is left.
func (t *Topology) Recovering() bool {
	return t.RecoveryPending() || slices.ContainsFunc(t.Groups, func(g Group) bool { return g.Tidy != 0 })
}

// Holds reports whether a group must serve nothing, because a pending recovery has yet to say which slots it owns.
func (t *Topology) Holds(group int) bool {
	return t.Groups[group].Recovered.Epoch != 0 || slices.ContainsFunc(t.Recoveries, func(r Recovery) bool { return r.Pending && r.MetaLost })
}

// MetaEpoch is the epoch of the topology with which the log of the meta group begins.
func (t *Topology) MetaEpoch() uint64 {
	for _, r := range slices.Backward(t.Recoveries) {
		if r.MetaLost {
			return r.Epoch
		}
	}
	return 1
}

// A Lineage is the IDs of a cluster's recoveries, the oldest first.
type Lineage []string

// Lineage returns that of the topology.
func (t *Topology) Lineage() (l Lineage) {
	for _, r := range t.Recoveries {
		l = append(l, r.ID)
	}
	return l
}

// Continues reports whether the lineage is another one, or that one with further recoveries. Two sides of a cluster that
// were both recovered do not continue each other.
func (l Lineage) Continues(other Lineage) bool {
	return len(l) >= len(other) && slices.Equal(l[:len(other)], other)
}

// Recover is step 2 of a Recovery, on a copy that Next has made of the plan's base.
func (t *Topology) Recover(p *RecoveryPlan, id string, atMillis int64) error {
	if p.MetaLost {
		t.Epoch += epochJump
	}
	r := Recovery{ID: id, Epoch: t.Epoch, AtMillis: atMillis, MetaLost: p.MetaLost, Pending: true}
	for _, n := range p.Lost {
		r.Lost, r.Addresses = append(r.Lost, n.ID), append(r.Addresses, n.Address)
	}
	t.Nodes, t.Intakes, t.Recoveries = slices.Clone(p.Survivors), nil, append(t.Recoveries, r)
	for number := range t.Groups {
		g := &t.Groups[number]
		g.Replicas, g.Retiring = slices.DeleteFunc(slices.Concat(g.Replicas, g.Retiring), func(id string) bool { return t.Node(id) == nil }), nil
	}
	for _, chosen := range p.Groups {
		g, incarnation := &t.Groups[chosen.Group], chosen.Incarnation
		if chosen.Empty {
			incarnation = t.Epoch
		}
		g.Replicas, g.Added = []string{chosen.Node}, map[string]uint64{chosen.Node: incarnation}
		g.Recovered = Recovered{Epoch: t.Epoch, Node: chosen.Node, Empty: chosen.Empty}
	}
	for number := range t.Groups {
		g := &t.Groups[number]
		if maps.DeleteFunc(g.Added, func(id string, _ uint64) bool { return !g.Hosts(id) }); !g.Hosts(g.Pinned) {
			g.Pinned = ""
		}
	}
	return t.RaiseLevel(LevelFloor)
}

// NeedsKeyCounts reports whether FinishRecovery needs Holdings.Keys, for which each group has to walk all its keys. It does
// not if no slot has ever moved, as far as the topology and the logs know.
func (t *Topology) NeedsKeyCounts(holdings []Holdings) bool {
	if t.Rules.CrossSlot {
		return false
	}
	return t.Move != nil || t.MetaLog != 0 || *t.Table() != *Found(t.ID, t.Rules, t.Nodes).Table() ||
		slices.ContainsFunc(holdings, func(h Holdings) bool { return h.FenceEpoch != 0 || h.Site.Since > t.Site.Since })
}

// FinishRecovery is step 3 of a Recovery, on a copy that Next has made. The holdings are those of the groups' leaders.
func (t *Topology) FinishRecovery(holdings []Holdings) {
	holdings = slices.Clone(holdings)
	for number, h := range holdings {
		if holdings[number].Current = !t.Holds(number); h.Site.Since > t.Site.Since {
			t.Site = h.Site
		}
	}
	r, before, table := t.LastRecovery(), t.Table(), t.AssignSlots(holdings)
	t.Slots, t.Move = make([][]slot.Range, len(t.Slots)), nil
	for run, shard := range table.Runs() {
		t.Slots[shard] = append(t.Slots[shard], run)
	}
	if r.Reassigned = slot.RangesOf(func(at int) bool { return table[at] != before[at] }); len(r.Reassigned) > 0 {
		t.Handovers++
	}
	r.Incomplete = slot.RangesOf(func(at int) bool {
		return !t.Rules.CrossSlot && !holdings[table[at]].Current && holdings[table[at]].seals(at)
	})
	for number, h := range holdings {
		g, strays := &t.Groups[number], false
		for at := range h.Keys {
			strays = strays || at >= 0 && at < slot.Count && int(table[at]) != number
		}
		if strays {
			r.Strays = append(r.Strays, number)
		}
		if strays || h.Sealed != nil {
			g.Tidy = t.Epoch
		}
		if g.Recovered.Epoch != 0 && h.Keyless && len(t.SlotsOf(number)) > 0 {
			r.Keyless = append(r.Keyless, number)
		}
	}
	for number := range t.Groups {
		t.Groups[number].Recovered = Recovered{}
	}
	for i := range t.Recoveries {
		t.Recoveries[i].Pending = false
	}
}

// Farewell is a topology that makes a node stop which the recoveries have left behind. The node is no member of it, and the
// epoch is above the node's own. The level is the first, because a lost node may have missed any number of upgrades.
// Farewell returns nil if the node's rules make no sense, or if there has been no recovery.
func (t *Topology) Farewell(sender Node, rules Rules, epoch uint64) *Topology {
	if !rules.valid() || len(t.Recoveries) == 0 {
		return nil
	}
	sender.Site, sender.Brings = 0, false
	farewell := Found(t.ID, rules, []Node{sender})
	farewell.Epoch = max(t.Epoch, epoch) + 1
	if rules.Shards == t.Rules.Shards {
		farewell.Slots = t.Slots
	}
	farewell.Level, farewell.Shared, farewell.Recoveries = LevelFirst, t.Shared, slices.Clone(t.Recoveries)
	last := farewell.LastRecovery()
	last.Pending, last.MetaLost = true, true // which Holds all groups while the node shuts down
	return farewell
}

func (t *Topology) validRecoveries() bool {
	return !slices.ContainsFunc(t.Groups, func(g Group) bool {
		return g.Recovered.Epoch != 0 && (!t.RecoveryPending() || !g.Hosts(g.Recovered.Node))
	})
}

const (
	// MismatchRemedy says what to do about a node that is Mismatched.
	MismatchRemedy = "give all nodes the same cluster_password, cluster_name and tls_cluster, and valid certificates; a first password needs cluster_securing"
	// NotLostRemedy says what to do about a node that is out of reach, and still answers.
	NotLostRemedy = "It may be taking writes that a recovery would drop: mend the network, and " + MismatchRemedy +
		". To give it up all the same, stop the server at that address first"
)

// LostMajority returns the names of the nodes that are silent, if a group has no leader because no majority of its replicas
// answers. It returns nil otherwise.
func (s *Status) LostMajority() (names []string) {
	down := func(id string) bool { return !s.Reports[id].Reachable && !s.Reports[id].Mismatched }
	lost := false
	for number, g := range s.Topology.Groups {
		lost = lost || s.Leaders[number] == "" && 2*len(slices.DeleteFunc(slices.Clone(g.Replicas), down)) <= len(g.Replicas)
	}
	for _, n := range s.Topology.Nodes {
		if lost && down(n.ID) && !slices.Contains(names, Name(n.ID)) {
			names = append(names, Name(n.ID))
		}
	}
	slices.Sort(names)
	return names
}
