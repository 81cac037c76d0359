package clustertools

import (
	"errors"
	"fmt"

	"hyperkv/internal/topology"
)

// waiting is the state of "status --wait", after which a script takes down the next node. A status is made of the last
// hellos, which may be a second old, so a node that has just died still looks ready in it. Only hellos count that
// have arrived since the first status.
type waiting struct{ first *topology.Status }

var errUnsettled = errors.New("the cluster has not settled")

// unsettled says what is still to be waited for.
func (w *waiting) unsettled(s *topology.Status) error {
	if w.first == nil {
		w.first = s
	}
	if n := downNode(s); n != nil {
		return fmt.Errorf("%w: node %s is down", errUnsettled, topology.Name(n.ID))
	}
	if t := s.Topology; t.LastRecovery() != nil && t.Shortage() != "" { // the new nodes of a rescue may not have joined yet
		return fmt.Errorf("%w: %s: %s", errUnsettled, t.Shortage(), t.ShortageRemedy())
	}
	if waits := s.Waits(); waits != nil {
		return fmt.Errorf("%w: %s: %s", errUnsettled, waits[0], waits.Remedy())
	}
	if !s.Settled() {
		return errUnsettled
	}
	began := w.first.Reports[w.first.Self.ID].HeardMillis // by the clock of the node
	for _, n := range s.Topology.Nodes {
		if r := s.Reports[n.ID]; n.ID != s.Self.ID && r.Reachable && r.HeardMillis <= began {
			return fmt.Errorf("%w: node %s has not answered since the wait began", errUnsettled, topology.Name(n.ID))
		}
	}
	for number, g := range s.Topology.Groups[:min(len(s.Leaders), len(w.first.Leaders))] {
		committed := w.first.Replica(w.first.Leaders[number], number).Committed
		for _, id := range g.Replicas {
			if id != s.Leaders[number] && s.Replica(id, number).Applied < committed {
				return fmt.Errorf("%w: node %s is catching up with group %s", errUnsettled, topology.Name(id), s.Topology.GroupName(number))
			}
		}
	}
	return nil
}

// downNode is a member that is out of reach though nobody has drained it, or nil.
func downNode(s *topology.Status) *topology.Node {
	for i, n := range s.Topology.Nodes {
		if !n.Draining && !s.Reports[n.ID].Reachable {
			return &s.Topology.Nodes[i]
		}
	}
	return nil
}
