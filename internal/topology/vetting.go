package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

const orForce = "If you force the change, nodes evict keys or refuse writes"

// Vet returns an error if an operator's change, from before to after, could not come to its end with the nodes as they are now.
// With force, memory is no obstacle, and after records that. So it is for a cache that can make the room by eviction, which is
// what its owner has asked for. Vet judges only what the change adds, so the same command passes when it is given again.
func (s *Status) Vet(before, after *Topology, force bool) error {
	unlimited := Conditions{Health: s.Health}
	from, _ := before.project(unlimited)
	to, peak := after.project(unlimited)
	if err := cmp.Or(s.needMajority(before, before.Meta()), s.vetPins(before, after), s.vetMajorities(before, from, to), s.vetRemovals(before, to)); err != nil {
		return err
	}
	limited := Conditions{Health: s.Health, capacity: s.capacity()}
	if len(limited.capacity.limits) == 0 {
		return nil
	} else if force {
		after.ForcedSlots = peak
		return nil
	}
	waiting, err := vetRoom(before, after, to, limited)
	// Copies may have waited before the change, as those of a lost node do. The removal of that node needs their room too.
	needsRoom := err != nil || waiting && !slices.Equal(before.Nodes, after.Nodes)
	if evicted, evicts := limited.capacity.afterEviction(); evicts && needsRoom {
		if waiting, err := vetRoom(before, after, to, Conditions{Health: s.Health, capacity: evicted}); err == nil && !waiting {
			after.ForcedSlots = peak
			return nil
		}
	}
	return err
}

// vetRoom returns an error if a change, which leads to a topology where memory is no obstacle, lacks room. waiting reports
// whether anything waits for room at the end, by this change or an earlier one.
func vetRoom(before, after, to *Topology, limited Conditions) (waiting bool, err error) {
	unforced := after.Next()
	unforced.ForcedSlots = 0 // which was given for another change
	limitedTo, _ := unforced.project(limited)
	unforced = before.Next()
	unforced.ForcedSlots = 0
	limitedFrom, _ := unforced.project(limited)
	waits := limitedTo.waits(limited)
	if waiting = len(waits) > 0; len(waits) <= len(limitedFrom.waits(limited)) {
		waits = nil
	}
	if m, p := after.Move, unforced.placement(limited); m != nil && before.Move == nil {
		if id := p.room.withoutRoomFor(before, *m); id != "" {
			waits = Waits{p.waitAt(id, m.Slots.Len(), -1, "")}
		}
	}
	switch {
	case waits != nil:
		worst := slices.MaxFunc(waits, func(a, b Wait) int { return cmp.Compare(a.maxMemory, b.maxMemory) })
		return true, fmt.Errorf("%s: first %s. %s", worst.Why, waits.Remedy(), orForce)
	case limitedTo.zoneMajorities() > max(to.zoneMajorities(), limitedFrom.zoneMajorities()):
		return true, fmt.Errorf("the nodes of some zone lack the memory for their copies, so another zone would hold a majority of some shards: "+
			"first add a node, or raise max_memory. %s", orForce)
	}
	return waiting, nil
}

// vetPins refuses to give leaderships to a node that is down.
func (s *Status) vetPins(before, after *Topology) error {
	for number := 0; number < len(after.Groups) && len(after.Groups) == len(before.Groups); number++ {
		switch id := after.Groups[number].Pinned; {
		case id == "" || id == before.Groups[number].Pinned:
		case s.Health(id) != Up:
			return fmt.Errorf("node %s is down, and cannot lead: start it first", Name(id))
		default:
			if err := s.needMajority(before, number); err != nil {
				return err
			}
		}
	}
	return nil
}

// vetMajorities refuses to change the replicas or slots of a group that can commit nothing.
func (s *Status) vetMajorities(before, from, to *Topology) error {
	for number := range before.Meta() {
		if slices.Equal(from.Groups[number].Replicas, to.Groups[number].Replicas) && slices.Equal(from.SlotsOf(number), to.SlotsOf(number)) {
			continue
		}
		if err := s.needMajority(before, number); err != nil {
			return err
		}
	}
	return nil
}

func (s *Status) needMajority(t *Topology, number int) error {
	g := &t.Groups[number]
	if members := slices.Concat(g.Replicas, g.Retiring); !majorityUp(g.Replicas, s.Health) && !majorityUp(members, s.Health) {
		return fmt.Errorf("group %s has no majority while %s down: start the nodes that are down, or see \"hyperkv cluster status\"", t.GroupName(number), s.namesDown(members))
	}
	return nil
}

// vetRemovals refuses to remove a node whose replicas only nodes could take that are down.
func (s *Status) vetRemovals(before, to *Topology) error {
	var staying []string
	for _, n := range to.Nodes {
		if !n.Draining {
			staying = append(staying, n.ID)
		}
	}
	for _, n := range to.Nodes {
		if down := s.namesDown(staying); n.Leaving && !before.Node(n.ID).Leaving && down != "" {
			return fmt.Errorf("no node can take the replicas of %s while %s down: first start or remove the nodes that are down, or add one", Name(n.ID), down)
		}
	}
	return nil
}

// namesDown is the beginning of a sentence about those of some nodes that are down, such as "nodes b, c are"; "" if all are up.
func (s *Status) namesDown(ids []string) string {
	var names []string
	for _, id := range ids {
		if s.Health(id) != Up {
			names = append(names, Name(id))
		}
	}
	switch slices.Sort(names); len(names) {
	case 0:
		return ""
	case 1:
		return "node " + names[0] + " is"
	}
	return "nodes " + strings.Join(names, ", ") + " are"
}

// ForceIsOver reports whether ForcedSlots is set, and nothing is left to do with it.
func (s *Status) ForceIsOver() bool {
	t := s.Topology
	return t.ForcedSlots != 0 && t.Resharding == 0 && t.Move == nil && !slices.ContainsFunc(t.Groups, func(g Group) bool { return len(g.Retiring) > 0 }) &&
		!t.Next().Place(s.Conditions())
}
