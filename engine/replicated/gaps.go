package replicated

import (
	"hyperkv/internal/rdb"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

// Gaps say how a copy of a cluster's data falls short of a full backup. Slots are written as in "0-99,200-299". A full
// backup has the zero Gaps.
type Gaps struct {
	// Missing are the slots of whose groups no replica could be read. If such slots have been moving, the copy has
	// those of their keys that were found in another group.
	Missing string `json:"missing_slots,omitempty"`
	// Unconfirmed are the slots that were read from a replica without a leader. They may lack the latest writes, and have
	// writes that were never acknowledged.
	Unconfirmed string `json:"unconfirmed_slots,omitempty"`
}

// auxFields returns the gaps as a piece of an RDB file.
func (g Gaps) auxFields() (piece []byte) {
	if g.Missing != "" {
		piece = rdb.AuxField(rdb.AuxMissingSlots, g.Missing)
	}
	if g.Unconfirmed != "" {
		piece = append(piece, rdb.AuxField(rdb.AuxUnconfirmedSlots, g.Unconfirmed)...)
	}
	return piece
}

// A salvagePlan says what is taken from the copies of groups that have no leader.
type salvagePlan struct {
	slots  map[int]slotSet // by group
	gaps   Gaps
	fields bool // some of the copies have hashes whose fields expire
}

// planOf gives each slot to one group. leaderless has the groups without a leader, each with the summary of its copy
// or with nil if there is no copy. All other groups keep the slots that the topology gives them.
//
// A topology and the logs of its node can be of different steps of a slot migration, so the topology alone does not say
// which copy has a slot's keys: see Topology.AssignSlots.
func planOf(t *topology.Topology, leaderless map[int]*copySummary) salvagePlan {
	p := salvagePlan{slots: map[int]slotSet{}}
	missing, unconfirmed := newSlotSet(), newSlotSet()
	holdings := make([]topology.Holdings, t.Meta())
	for group := range holdings {
		switch summary, is := leaderless[group]; {
		case !is:
			holdings[group].Current = true
		case summary == nil:
			missing.addRanges(t.SlotsOf(group))
		default:
			holdings[group] = summary.Holdings
			unconfirmed.addRanges(t.SlotsOf(group))
		}
	}
	p.gaps = Gaps{Missing: missing.String(), Unconfirmed: unconfirmed.String()}
	owners := t.AssignSlots(holdings)
	for n := range slot.Count {
		group := int(owners[n])
		if t.Rules.CrossSlot { // all shards are in one group
			group = 0
		}
		summary := leaderless[group]
		if summary == nil {
			continue
		}
		if p.slots[group] == nil {
			p.slots[group] = newSlotSet()
		}
		p.slots[group].add(n)
		p.fields = p.fields || summary.Fields
	}
	return p
}
