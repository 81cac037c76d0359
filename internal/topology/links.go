package topology

import (
	"fmt"
	"net"
	"slices"
	"strconv"
)

// Links is what a node reports of its connections to the other members. A firewall may block one direction or one port, so
// each node reports the calls that it makes itself, and hears of the other direction from the reports of the others.
type Links struct {
	Broken []BrokenLink `json:"broken,omitempty"`
	// Isolation is with how many running members the node has had a broken link for some seconds. Leaderships go to the nodes
	// with the least Isolation.
	Isolation int `json:"isolation,omitempty"`
	// Resting reports whether the node has failed as a leader again and again, and is given no leadership for a time.
	Resting bool `json:"resting,omitempty"`
}

// A BrokenLink is a port of another member that a node does not reach.
type BrokenLink struct {
	To   string `json:"to"`
	Port int    `json:"port"`
	// Clients reports whether it is the port for clients, to which commands are forwarded. Otherwise it is the cluster_port.
	Clients bool `json:"clients,omitempty"`
}

// Misses reports whether the node does not reach the cluster_port of a member. Links may be nil.
func (l *Links) Misses(id string) bool {
	return l != nil && slices.ContainsFunc(l.Broken, func(b BrokenLink) bool { return b.To == id && !b.Clients })
}

// MissesAnyPort is Misses for either port.
func (l *Links) MissesAnyPort(id string) bool {
	return l != nil && slices.ContainsFunc(l.Broken, func(b BrokenLink) bool { return b.To == id })
}

// Isolation is that of a node's Links.
func (s *Status) Isolation(id string) int {
	if l := s.Reports[id].Links; l != nil {
		return l.Isolation
	}
	return 0
}

// reachesMajority reports whether a node reaches enough replicas of a group to be elected.
func (s *Status) reachesMajority(id string, g *Group) bool {
	missed := 0
	for _, other := range g.Replicas {
		if s.Reports[id].Links.Misses(other) {
			missed++
		}
	}
	return 2*missed < len(g.Replicas)
}

// BlamesLink reports whether one node misses another because of their link. Otherwise the other is down, or it is too early to tell.
func (s *Status) BlamesLink(from, to string) bool {
	if s.Isolation(from)+s.Isolation(to) == 0 {
		return false
	}
	for other, r := range s.Reports {
		if r.Links != nil && (other == to || !r.Links.Misses(to)) {
			return true
		}
	}
	return s.Reports[to].Reachable
}

// BrokenLinks describes the links between running members that do not work.
func (s *Status) BrokenLinks() (lines []string) {
	for _, from := range s.Topology.Nodes {
		links := s.Reports[from.ID].Links
		if links == nil {
			continue
		}
		for _, b := range links.Broken {
			to, port := s.Topology.Node(b.To), "cluster_port"
			if b.Clients {
				port = "client port"
			}
			if to != nil && s.BlamesLink(from.ID, b.To) {
				lines = append(lines, fmt.Sprintf("node %s does not reach node %s at %s, its %s", Name(from.ID), Name(b.To), net.JoinHostPort(to.Host, strconv.Itoa(b.Port)), port))
			}
		}
	}
	return lines
}
