package topology

import (
	"fmt"
	"slices"
)

// Copies is how many replicas each group is to have: replication_factor, or fewer while a cluster that began with one
// node has too few nodes.
func (t *Topology) Copies() int {
	nodes := 0
	for _, n := range t.Nodes {
		if !n.Leaving {
			nodes++
		}
	}
	return max(min(nodes, t.Rules.Replicas), 1)
}

// replicasMax is the highest replication_factor.
const replicasMax = 99

// SetReplicationFactor changes how many replicas each group is to have. Place then adds or removes replicas.
func (t *Topology) SetReplicationFactor(copies int) error {
	switch {
	case copies < 1 || copies > replicasMax:
		return fmt.Errorf("the replication factor is a number from 1 to %d", replicasMax)
	case copies == t.Rules.Replicas:
		return nil
	case t.Recovering(): // no replica is placed meanwhile, so Vet could not tell what the change needs
		return ErrRecovering
	}
	t.Rules.Replicas = copies
	return nil
}

// Shortage says in words that Copies is below replication_factor. It is empty otherwise.
func (t *Topology) Shortage() string {
	copies, noun := t.Copies(), "copies"
	if copies == t.Rules.Replicas {
		return ""
	}
	subject := "each key has"
	for number, g := range t.Groups[:t.Meta()] {
		if len(g.Replicas) < copies && !t.Idle(number) { // the others wait for room
			subject, copies = "some keys have", len(g.Replicas)
		}
	}
	if copies == 1 {
		noun = "copy"
	}
	return fmt.Sprintf("%s %d %s of %d (replication_factor)", subject, copies, noun, t.Rules.Replicas)
}

// ShortageRemedy says how a Shortage ends.
func (t *Topology) ShortageRemedy() string {
	member := t.Nodes[max(slices.IndexFunc(t.Nodes, func(n Node) bool { return !n.Leaving }), 0)]
	if missing := t.Rules.Replicas - t.Copies(); missing > 1 {
		return fmt.Sprintf("start %d more nodes with --join %s", missing, member.ClusterAddress())
	}
	return "start 1 more node with --join " + member.ClusterAddress()
}

// ReplicationFactor is the cluster's, or the node's own setting while the node belongs to no cluster.
func (s *Status) ReplicationFactor(setting int) int {
	if s.Topology == nil {
		return setting
	}
	return s.Topology.Rules.Replicas
}

// ReadyCopies is how many Ready replicas the group with keys has that has the fewest.
func (s *Status) ReadyCopies() int {
	t := s.Topology
	if t == nil {
		return 0
	}
	fewest := t.Rules.Replicas
	for number, g := range t.Groups[:t.Meta()] {
		if t.Idle(number) {
			continue
		}
		ready := 0
		for _, id := range slices.Concat(g.Replicas, g.Retiring) {
			if s.Ready(id, number) {
				ready++
			}
		}
		fewest = min(fewest, ready)
	}
	return fewest
}
