package topology

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"hyperkv/internal/quantity"
	"hyperkv/internal/slot"
)

// A Risk is a weakness of a cluster that serves, which an operator should know of before a failure.
type Risk struct{ What, Remedy string }

// Risks judges the cluster as it will be when the replicas and slots that can move have moved.
func (s *Status) Risks() []Risk {
	if s.Topology.Recovering() || !s.KnowsMemory() {
		return nil
	}
	c := s.Conditions()
	t, _ := s.Topology.project(c)
	t.ForcedSlots = 0
	return slices.Concat(t.lossRisks(c), t.zoneRisks(), t.spareRisks(c))
}

// lossRisks names the nodes whose replicas the others would have no room for.
func (t *Topology) lossRisks(c Conditions) []Risk {
	if len(c.capacity.limits) == 0 || t.Copies() < 3 || t.waits(c) != nil { // with fewer copies, a loss leaves no majority to repair from
		return nil
	}
	var names []string
	var worst Wait
	for _, n := range t.Nodes {
		without := c
		without.Health = func(id string) Health {
			if id == n.ID {
				return Lost
			}
			return c.Health(id)
		}
		waits := t.projectReplicas(without).waits(without)
		for _, w := range waits {
			worst.maxMemory = max(worst.maxMemory, w.maxMemory)
		}
		if waits != nil {
			names = append(names, Name(n.ID))
		}
	}
	which := "node " + strings.Join(names, " or ")
	if len(names) == len(t.Nodes) {
		which = "any node"
	} else if names == nil {
		return nil
	}
	return []Risk{{"the loss of " + which + " could not be repaired, because the others have no room for its copies", Waits{worst}.Remedy()}}
}

// majorityZone returns the zone without which a group with slots has no majority, or "". With fewer than three copies that is
// true of any node, and says nothing about zones.
func (t *Topology) majorityZone(number int) string {
	replicas, counts := t.Groups[number].Replicas, map[string]int{}
	for _, id := range replicas {
		zone := t.Node(id).Zone
		if counts[zone]++; zone != "" && len(replicas) >= 3 && 2*counts[zone] >= len(replicas) && !t.Idle(number) {
			return zone
		}
	}
	return ""
}

// zoneMajorities counts the groups that have a majorityZone.
func (t *Topology) zoneMajorities() (count int) {
	for number := range t.Meta() {
		if t.majorityZone(number) != "" {
			count++
		}
	}
	return count
}

func (t *Topology) zoneRisks() (risks []Risk) {
	if !slices.ContainsFunc(t.Nodes, func(n Node) bool { return n.Zone != t.Nodes[0].Zone }) {
		return nil // nobody expects such a cluster to outlive its zone
	}
	groups := map[string]uint64{}
	for number := range t.Meta() {
		groups[t.majorityZone(number)]++
	}
	delete(groups, "")
	for _, zone := range slices.Sorted(maps.Keys(groups)) {
		risks = append(risks, Risk{
			fmt.Sprintf("the loss of zone %s would leave %s without a majority", zone, quantity.Of(groups[zone], "shard group")),
			"run an odd number of copies in at least three zones, each with the memory for its copies",
		})
	}
	return risks
}

// spareRisks names the nodes that hold nothing.
func (t *Topology) spareRisks(c Conditions) (risks []Risk) {
	var spares []string
	p, heaviest := t.placement(c), slices.Max(t.balance())
	for _, n := range t.Nodes {
		switch {
		case n.Draining:
		case c.Health(n.ID) != Up:
			return nil // no replica moves for balance meanwhile
		case t.heldBy(n.ID) > 0:
		case p.room.takes(t, n.ID, heaviest, balancePercentMax):
			spares = append(spares, Name(n.ID))
		default:
			risks = append(risks, Risk{fmt.Sprintf("node %s holds no data, because its max_memory is too low", Name(n.ID)), "give all nodes the same max_memory"})
		}
	}
	if spares == nil {
		return risks
	}
	remedy := "spread the nodes evenly over the zones"
	if nodes := t.staying(); t.Rules.CrossSlot {
		remedy = "with cluster_allow_cross_slot only a higher replication factor uses more nodes"
	} else if shards := t.ShardsInUse(); shards*t.Copies() < nodes {
		for shards < slot.ShardsMax && shards*t.Copies()%nodes != 0 {
			shards++
		}
		remedy = fmt.Sprintf("to use all nodes, reshard to %d shards", shards)
	}
	return append(risks, Risk{"these nodes are spares, and hold no data: " + strings.Join(spares, ", "), remedy})
}
