package topology

import "hyperkv/internal/slot"

// Projected is the topology once the replicas are where they belong, as far as they can get there now.
func (s *Status) Projected() *Topology { return s.Topology.projectReplicas(s.Conditions()) }

// projectReplicas places replicas on a copy, as if the leaders followed each step at once.
func (t *Topology) projectReplicas(c Conditions) *Topology {
	projected := t.Next()
	for steps := (len(t.Groups) + 1) * len(t.Nodes); steps > 0; steps-- {
		for number := range projected.Groups {
			projected.Groups[number].ForgetRetiring()
		}
		if !projected.Place(c) {
			break
		}
	}
	return projected
}

// project is projectReplicas that moves slots too. peak is the highest HostedMax on the way.
func (t *Topology) project(c Conditions) (projected *Topology, peak int) {
	projected = t.projectReplicas(c)
	for range slot.Count { // each step moves at least one slot to its place
		if m := projected.Move; m != nil && !m.Handed {
			peak = max(peak, projected.HostedMax())
			projected.HandOver()
		}
		projected.Move, peak = nil, max(peak, projected.HostedMax())
		projected = projected.projectReplicas(c)
		if projected.ContinueReshardUnder(c) != nil || projected.Move == nil {
			break
		}
	}
	return projected, max(peak, projected.HostedMax())
}
