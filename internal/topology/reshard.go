package topology

import (
	"errors"
	"fmt"
	"slices"

	"hyperkv/internal/slot"
)

// A reshard spreads the slots evenly over the first so many shards:
//
//  1. Reshard appends the groups that are missing, and sets Resharding.
//  2. The leader of the meta group balances replicas and leaders for the layout at the end.
//  3. Whenever ReshardDue, that leader calls ContinueReshard, which begins an ordinary Move from a shard with too many slots
//     to a shard with too few. So only those slots move that have to.
//  4. With no such Move left, ContinueReshard clears Resharding. Shards that were emptied stay, as Idle groups.

// reshardSlotsMax is how many slots move at a time. Their keys take memory in both shards until the Move is over.
// Where memory is short, as few as reshardSlotsMin move.
const reshardSlotsMax, reshardSlotsMin = slot.Count / 16, slot.Count / 128

// Reshard begins a reshard, in the place of one that is under way. reports are the last of each member: more groups than the
// cluster has ever had need room on all of them.
func (t *Topology) Reshard(shards int, reports map[string]Report) error {
	switch {
	case t.Rules.CrossSlot:
		return errors.New("with cluster_allow_cross_slot all slots are in one group, and the number of shards cannot change")
	case shards < 1 || shards > slot.ShardsMax:
		return fmt.Errorf("a cluster has 1 to %d shards", slot.ShardsMax)
	case shards == t.Resharding, t.Resharding == 0 && t.Move == nil && shards <= t.Meta() && t.surplus(shards) == 0:
		return nil
	case t.Recovering():
		return ErrRecovering
	case t.TakesIn() || t.Heir != "":
		return errTakesIn
	}
	if t.Resharding = shards; shards <= t.Meta() {
		return nil
	}
	if err := t.checkRoom(shards, reports); err != nil {
		return err
	}
	t.addGroups(shards)
	return nil
}

// checkRoom returns an error unless all members can begin new groups at once.
func (t *Topology) checkRoom(shards int, reports map[string]Report) error {
	for _, n := range t.Nodes {
		switch r := reports[n.ID]; {
		case !r.Reachable || r.Stopping:
			return fmt.Errorf("node %s is down, and shards are added only while all nodes are up: start it or remove it", Name(n.ID))
		case r.Room < shards:
			return fmt.Errorf("node %s has room for %d shards: restart each node with cluster_shards %d first", Name(n.ID), r.Room, shards)
		}
	}
	if t.staying() == 0 {
		return errors.New("all nodes are drained, and none can take new shards")
	}
	return nil
}

// addGroups inserts empty groups before the meta group, which keeps its log number.
func (t *Topology) addGroups(shards int) {
	first := t.Meta()
	t.MetaLog, t.Rules.Shards = t.LogOf(first), shards
	t.Groups = slices.Insert(t.Groups, first, make([]Group, shards-first)...)
	t.Slots = slices.Concat(t.Slots, make([][]slot.Range, shards-first))
	t.foundGroups(first, shards)
}

// quota is how many slots a shard has when the slots are spread evenly over so many shards.
func (t *Topology) quota(shard, shards int) int {
	if shard >= shards {
		return 0
	}
	return t.firstSlot(shard+1, shards) - t.firstSlot(shard, shards)
}

// firstSlot is where a shard begins in a new cluster of so many shards. A site never splits a partition.
func (t *Topology) firstSlot(shard, shards int) int {
	step := 1
	if t.Site.ID != 0 {
		step = slot.PartitionSlots
	}
	return shard * slot.Count / shards / step * step
}

// surplus is how many slots have to move for an even spread over so many shards.
func (t *Topology) surplus(shards int) (count int) {
	for shard := range t.Meta() {
		count += max(t.SlotCount(shard)-t.quota(shard, shards), 0)
	}
	return count
}

// SlotsToReshard is how many slots the reshard under way has yet to hand over, and 0 without a reshard.
func (t *Topology) SlotsToReshard() int {
	if t.Resharding == 0 {
		return 0
	}
	return t.surplus(t.Resharding)
}

// nextReshardMove finds none without a reshard, during a Move, or if the slots are spread evenly. It prefers the first shards and
// the most slots for which the nodes have room. If nothing fits, it returns the Move that it would prefer.
func (t *Topology) nextReshardMove(c Conditions) (preferred Move, found, fits bool) {
	if t.Resharding == 0 || t.Move != nil {
		return preferred, false, false
	}
	excess, room := make([]int, t.Meta()), c.capacity.under(t)
	for shard := range excess {
		excess[shard] = t.SlotCount(shard) - t.quota(shard, t.Resharding)
	}
	for most := reshardSlotsMax; most >= reshardSlotsMin; most /= 2 {
		for pair := range len(excess) * len(excess) {
			m := Move{From: pair / len(excess), To: pair % len(excess)}
			if excess[m.From] <= 0 || excess[m.To] >= 0 {
				continue
			}
			m.Slots = t.Slots[m.From][len(t.Slots[m.From])-1]
			m.Slots.First = m.Slots.Last + 1 - min(m.Slots.Len(), excess[m.From], -excess[m.To], most)
			if room.withoutRoomFor(t, m) == "" {
				return m, true, true
			} else if !found {
				preferred, found = m, true
			}
		}
	}
	return preferred, found, false
}

// ContinueReshard is ContinueReshardUnder for nodes without a limit on memory.
func (t *Topology) ContinueReshard() error { return t.ContinueReshardUnder(Conditions{}) }

// ContinueReshardUnder takes the next step of a reshard, unless slots are moving, or wait for room.
func (t *Topology) ContinueReshardUnder(c Conditions) error {
	switch m, found, fits := t.nextReshardMove(c); {
	case fits:
		return t.BeginMove(m.Slots, m.To)
	case found || t.Move != nil:
		return nil
	}
	t.Resharding = 0
	return nil
}

// ReshardDue reports whether ContinueReshard has a step to take now. A Move waits until both of its groups have the leaders
// that they are going to keep, since a change of leader makes the Move begin again, and its slots pause for longer.
func (s *Status) ReshardDue() bool {
	t := s.Topology
	if t.Resharding == 0 || t.Move != nil || t.TakesIn() || t.Recovering() {
		return false
	}
	m, found, fits := t.nextReshardMove(s.Conditions())
	transfers := s.Transfers()
	return !found || fits && !slices.ContainsFunc([]int{m.From, m.To}, func(group int) bool {
		return s.Leaders[group] == "" || len(t.Groups[group].Retiring) > 0 ||
			slices.ContainsFunc(transfers, func(transfer Transfer) bool { return transfer.Group == group })
	})
}
