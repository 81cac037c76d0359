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

// Shortage says in words that Copies is below replication_factor. It is empty otherwise.
func (t *Topology) Shortage() string {
	copies, noun := t.Copies(), "copies"
	if copies == t.Rules.Replicas {
		return ""
	} else if copies == 1 {
		noun = "copy"
	}
	return fmt.Sprintf("each key has %d %s of %d (replication_factor)", copies, noun, t.Rules.Replicas)
}

// ShortageRemedy says how a Shortage ends.
func (t *Topology) ShortageRemedy() string {
	member := t.Nodes[max(slices.IndexFunc(t.Nodes, func(n Node) bool { return !n.Leaving }), 0)]
	if missing := t.Rules.Replicas - t.Copies(); missing > 1 {
		return fmt.Sprintf("start %d more nodes with --join %s", missing, member.ClusterAddress())
	}
	return "start 1 more node with --join " + member.ClusterAddress()
}

// ReadyCopies is how many Ready replicas the group with keys has that has the fewest.
func (s *Status) ReadyCopies() int {
	t := s.Topology
	if t == nil {
		return 0
	}
	fewest := t.Rules.Replicas
	for number, g := range t.Groups[:t.Meta()] {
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
