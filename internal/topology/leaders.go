package topology

import (
	"fmt"
	"slices"

	"hyperkv/internal/diskspace"
	"hyperkv/internal/slot"
)

// A Transfer is a lead that is to change hands.
type Transfer struct {
	Group int    `json:"group"` // its position in a Status, and its log number between nodes: see LogOf
	From  string `json:"from"`
	To    string `json:"to"`
}

// Transfers bring leads off nodes that are not to have any or are isolated, to those that they are pinned to, and from nodes
// with many slots to those with few.
func (s *Status) Transfers() (transfers []Transfer) {
	leaders, weights := slices.Clone(s.Leaders), s.Topology.balance()
	for number, from := range s.Leaders {
		if from == "" {
			continue
		}
		if to := s.successor(number, leaders, weights); to != from {
			transfers = append(transfers, Transfer{number, from, to})
			leaders[number] = to
		}
	}
	return transfers
}

// costOfBadLeader is more than any difference between the loads of two nodes.
const costOfBadLeader = 2 * slot.Count

// isolationMax is from which Isolation on nodes count as equally bad.
const isolationMax = 255

// flagsOf is the number that has these bits, the highest first.
func flagsOf(bits ...bool) (number int) {
	for _, bit := range bits {
		if number *= 2; bit {
			number++
		}
	}
	return number
}

// successor is who should lead a group, given the leaders of all groups.
func (s *Status) successor(number int, leaders []string, weights balance) string {
	g, leader := &s.Topology.Groups[number], s.Leaders[number]
	cost := func(id string) int {
		r := s.Reports[id]
		rests := (r.Links != nil && r.Links.Resting || r.Indexing) && id != leader
		cost := flagsOf(r.Stopping, r.ClockOff, r.BackendFails || r.Disk == diskspace.Spent, r.DiskIsFull())*(isolationMax+1) + min(max(s.Isolation(id), 0), isolationMax) // the worst first
		cost = (cost*8 + flagsOf(s.Topology.Node(id).Draining, id != g.Pinned, rests)) * costOfBadLeader
		if number == s.Topology.Meta() || id == leader && s.Topology.moves(number) { // a Move begins again under a new leader
			return cost
		}
		if id == leader {
			cost -= weights.relief(number)
		}
		return cost + weights.load(number, func(group int) bool { return leaders[group] == id })
	}
	best := leader
	for _, id := range g.Replicas {
		if s.Ready(id, number) && s.reachesMajority(id, g) && cost(id) < cost(best) {
			best = id
		}
	}
	return best
}

// Pin has a node lead some groups, or all that it has if none are named. Nil is no node in particular.
func (t *Topology) Pin(n *Node, groups []int) error {
	if n != nil && !n.Draining && groups == nil && !slices.ContainsFunc(t.Groups, func(g Group) bool { return slices.Contains(g.Replicas, n.ID) }) {
		return fmt.Errorf("node %q has no replica, and can lead nothing", Name(n.ID))
	}
	for number := range t.Groups {
		switch g := &t.Groups[number]; {
		case groups != nil && !slices.Contains(groups, number):
		case n == nil:
			g.Pinned = ""
		case n.Draining:
			return fmt.Errorf("node %q is drained", Name(n.ID))
		case slices.Contains(g.Replicas, n.ID):
			g.Pinned = n.ID
		case groups != nil:
			return fmt.Errorf("node %q has no replica of group %s", Name(n.ID), t.GroupName(number))
		}
	}
	return nil
}
