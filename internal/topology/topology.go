package topology

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"hyperkv/internal/slot"
)

// A Topology is what the nodes of a cluster have agreed on. Immutable once published.
type Topology struct {
	ID    string `json:"id"`    // tells it from other clusters of its name
	Epoch uint64 `json:"epoch"` // counts its changes
	Level int    `json:"level"` // see RaiseLevel
	Rules Rules  `json:"rules"`
	Site  Site   `json:"site,omitzero"`
	Nodes []Node `json:"nodes"`
	// Groups are by number. The last is the meta group, which replicates the topology itself.
	Groups []Group        `json:"groups"`
	Slots  [][]slot.Range `json:"slots"` // by shard
	Move   *Move          `json:"move,omitempty"`
	// Resharding is over how many shards the slots are being spread, and 0 while no reshard is under way.
	Resharding int `json:"resharding,omitempty"`
	// ForcedSlots is how many slots a node may hold whatever its memory, until an operator's forced change has ended. It needs no
	// feature level: if an older node drops it, that change waits for room.
	ForcedSlots int `json:"forced_slots,omitempty"`
	// MetaLog is the log number of the meta group once groups have been added, and 0 before: see LogOf.
	MetaLog int `json:"meta_log,omitempty"`
	// Handovers counts how often slots have changed their shard, so that SCAN can notice. The count needs no feature level: if an
	// older node drops it, scans restart.
	Handovers uint64 `json:"handovers,omitempty"`
	// Shared are settings, users, libraries of functions and search indexes. Nil stands for one that was deleted.
	Shared map[string][]byte `json:"shared,omitempty"`
	// Heir is the founder that Brings data, until the cluster has it. Intakes are by node.
	Heir    string            `json:"heir,omitempty"`
	Intakes map[string]Intake `json:"intakes,omitempty"`
	// Recoveries are all that the cluster has had, the oldest first.
	Recoveries []Recovery `json:"recoveries,omitempty"`
}

// A Group says where the replicas of a Raft group belong, by the IDs of nodes.
type Group struct {
	Replicas []string `json:"replicas"`
	// Retiring nodes keep their replicas until the group's leader has let them go.
	Retiring []string `json:"retiring,omitempty"`
	// Founders had the first replicas. Added is the epoch of each later one, which tells it from those that its node
	// had before.
	Founders []string          `json:"founders"`
	Added    map[string]uint64 `json:"added,omitempty"`
	Pinned   string            `json:"pinned,omitempty"` // leads it whenever it can
	// Recovered is set while a Recovery of the group is pending.
	Recovered Recovered `json:"recovered,omitzero"`
	// Tidy, unless 0, is the epoch of a fence that the group must set before it serves. First its leader saves and deletes
	// the keys that a Recovery has found there in slots of other groups.
	Tidy uint64 `json:"tidy,omitempty"`
}

// Hosts says that a node has a replica of the group.
func (g *Group) Hosts(id string) bool {
	return slices.Contains(g.Replicas, id) || slices.Contains(g.Retiring, id)
}

// A Move is slots on their way from one shard to another.
type Move struct {
	Slots slot.Range `json:"slots"`
	From  int        `json:"from"`
	To    int        `json:"to"`
	// Attempt is the epoch at which the last one began. No other may hand the slots over.
	Attempt uint64 `json:"attempt,omitempty"`
	// Handed says that To has them, and that From has yet to forget their keys.
	Handed bool `json:"handed,omitempty"`
}

// Found makes the first topology. With fewer nodes than the rules want replicas, each node has a replica of every group.
func Found(id string, rules Rules, nodes []Node) *Topology {
	t := &Topology{ID: id, Epoch: 1, Level: LevelFloor, Rules: rules, Nodes: nodes, Groups: make([]Group, rules.groups()+1)}
	if id, _ := t.WantedSite(); id != 0 {
		t.Site = Site{id, t.Epoch}
	}
	for i := range rules.Shards {
		t.Slots = append(t.Slots, []slot.Range{{First: t.firstSlot(i, rules.Shards), Last: t.firstSlot(i+1, rules.Shards) - 1}})
	}
	for _, n := range nodes {
		if n.Brings {
			t.Heir = n.ID
		}
	}
	t.foundGroups(0, len(t.Groups))
	return t
}

// foundGroups chooses the founders of the new groups from first to before end.
func (t *Topology) foundGroups(first, end int) {
	p := t.placement(Conditions{Health: allUp})
	for number := first; number < end; number++ {
		for p.grow(number) {
		}
		t.Groups[number].Founders, t.Groups[number].Added = slices.Clone(t.Groups[number].Replicas), nil
	}
}

// Meta is the number of the meta group, and so how many others there are.
func (t *Topology) Meta() int { return len(t.Groups) - 1 }

// GroupName is what people call a group.
func (t *Topology) GroupName(number int) string {
	if number == t.Meta() {
		return "meta"
	}
	return strconv.Itoa(number)
}

// FindGroup finds a group by that name.
func (t *Topology) FindGroup(name string) (int, error) {
	for number := range t.Groups {
		if strings.EqualFold(name, t.GroupName(number)) {
			return number, nil
		}
	}
	return 0, fmt.Errorf("there is no group %.32q: they are 0 to %d, and meta", name, t.Meta()-1)
}

// SlotsOf are the slots of a group. A group that only a newer topology has, has none.
func (t *Topology) SlotsOf(group int) []slot.Range {
	switch {
	case t.Rules.CrossSlot:
		return []slot.Range{{Last: slot.Count - 1}}
	case group >= t.Meta():
		return nil
	}
	return t.Slots[group]
}

// Hosts reports whether a node has a replica of a group with keys. No node has one of a group that only a newer topology has.
func (t *Topology) Hosts(id string, group int) bool {
	return group < t.Meta() && t.Groups[group].Hosts(id)
}

// Table says which shard has each slot.
func (t *Topology) Table() *slot.Table {
	table := new(slot.Table)
	for shard, ranges := range t.Slots {
		for _, r := range ranges {
			table.Give(r, shard)
		}
	}
	return table
}

// BeginMove sends slots of one shard on their way to another.
func (t *Topology) BeginMove(slots slot.Range, to int) error {
	switch {
	case t.Rules.CrossSlot:
		return errors.New("with cluster_allow_cross_slot all slots are in one group, and none can move")
	case t.Recovering():
		return ErrRecovering
	case t.Site.ID != 0 && slots != slots.WholePartitions():
		return fmt.Errorf("the slots of a site move in whole partitions of %d, such as %v", slot.PartitionSlots, slots.WholePartitions())
	case t.Move != nil && t.Move.Slots == slots && t.Move.To == to:
		return nil
	case t.Move != nil:
		return fmt.Errorf("slots %v are still moving", t.Move.Slots)
	case t.TakesIn() || t.Heir != "":
		return errTakesIn
	case to < 0 || to >= t.Rules.Shards:
		return fmt.Errorf("there is no shard %d: they are 0 to %d", to, t.Rules.Shards-1)
	}
	for run, from := range t.Table().Runs() {
		if run.Has(slots.First) && run.Has(slots.Last) {
			if from != to {
				t.Move = &Move{Slots: slots, From: from, To: to}
			}
			return nil
		}
	}
	return fmt.Errorf("slots %v belong to several shards: move those of one at a time", slots)
}

// HandOver gives the slots of the Move to their new shard.
func (t *Topology) HandOver() {
	table := t.Table()
	table.Give(t.Move.Slots, t.Move.To)
	t.Handovers++
	t.Slots, t.Move.Handed = make([][]slot.Range, len(t.Slots)), true
	for run, shard := range table.Runs() {
		t.Slots[shard] = append(t.Slots[shard], run)
	}
}

// Next is a copy to be changed, with the next epoch.
func (t *Topology) Next() *Topology {
	next := *t
	next.Epoch++
	next.Nodes, next.Groups, next.Shared = slices.Clone(t.Nodes), slices.Clone(t.Groups), maps.Clone(t.Shared)
	for i, g := range t.Groups {
		next.Groups[i].Replicas, next.Groups[i].Retiring = slices.Clone(g.Replicas), slices.Clone(g.Retiring)
		next.Groups[i].Added = maps.Clone(g.Added)
	}
	next.Recoveries = slices.Clone(t.Recoveries)
	if t.Move != nil {
		next.Move = new(*t.Move)
	}
	return &next
}

// Encode writes it as JSON.
func (t *Topology) Encode() []byte {
	text, _ := json.Marshal(t) // numbers and texts cannot fail
	return text
}

// Decode reads a topology, and makes sure that all its numbers and names lead somewhere.
func Decode(text []byte) (*Topology, error) { return DecodeOn(text) }

// check returns what is wrong with a topology whose JSON was read with some error, or with none.
func (t *Topology) check(err error) error {
	if t.Level > Level {
		return fmt.Errorf("the cluster is at feature level %d, and this HyperKV knows %d: upgrade it", t.Level, Level)
	}
	if err == nil && !t.valid() {
		err = errors.New("its parts do not fit together")
	}
	if err != nil {
		return fmt.Errorf("the topology is damaged: %w", err)
	}
	return nil
}

func (t *Topology) valid() bool {
	return t.ID != "" && t.Rules.valid() && t.validGroups() && t.validSlots() && t.validSite() && t.validRecoveries()
}

func (t *Topology) validSite() bool {
	if t.Site.ID == 0 {
		return true
	}
	_, split := t.firstSplit()
	return t.Site.ID > 0 && t.Site.ID <= math.MaxUint8 && !split && (t.Move == nil || t.Move.Slots == t.Move.Slots.WholePartitions())
}

func (t *Topology) validGroups() bool {
	unknown := func(id string) bool { return t.Node(id) == nil }
	return t.Meta() == t.Rules.groups() && t.MetaLog >= 0 && t.MetaLog < t.Meta() && !slices.ContainsFunc(t.Groups, func(g Group) bool {
		return len(g.Replicas) == 0 || slices.ContainsFunc(slices.Concat(g.Replicas, g.Retiring), unknown)
	})
}

func (t *Topology) validSlots() bool {
	ranges, next := slices.Concat(t.Slots...), 0
	slices.SortFunc(ranges, func(a, b slot.Range) int { return a.First - b.First })
	for _, r := range ranges {
		if !r.Valid() || r.First != next {
			return false
		}
		next = r.Last + 1
	}
	m := t.Move
	return next == slot.Count && len(t.Slots) == t.Rules.Shards &&
		(t.Resharding == 0 || t.Resharding > 0 && t.Resharding <= t.Meta() && !t.Rules.CrossSlot) &&
		(m == nil || m.Slots.Valid() && m.From != m.To && min(m.From, m.To) >= 0 && max(m.From, m.To) < t.Meta())
}
