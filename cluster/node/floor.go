package node

import (
	"bytes"
	"context"
	"slices"

	"hyperkv/internal/topology"
)

// A node does not run beside a node that knows less than topology.LevelFloor:
//
//	Probe      refuses the start while such a member answers
//	hear       takes no hello of such a node, so the node is never reachable, and neither joins nor bootstraps a cluster
//	checkPeer  lets no request pass in either direction, Raft's included, until the member's hello shows an upgrade
//	govern     raises a stored cluster to the floor once all cards allow that. Older versions then refuse to start in the cluster

// findOutdated greets the members whose cards are below the floor, and returns an error if one of them still runs its old version.
func (n *Node) findOutdated(t *topology.Topology) error {
	var addresses []string
	for _, member := range t.Nodes {
		if member.ID != n.id && member.Level < topology.LevelFloor {
			addresses = append(addresses, member.ClusterAddress())
		}
	}
	answers, _ := n.greetAll(addresses, hello{}) // a member that is stopped may come back upgraded
	for _, h := range answers {
		if err := h.Node.CheckFloor(); err != nil && h.Cluster == t.ID && t.Node(h.Node.ID) != nil {
			return err
		}
	}
	return nil
}

// checkPeer returns an error for a request to or from a member whose card is below the floor.
func (n *Node) checkPeer(id string, request []byte) error {
	if t := n.offered.Load(); t == nil || t.Level >= topology.LevelFloor || t.Node(id) == nil || isForStrangers(request) {
		return nil
	}
	card, _ := n.Card(id)
	return (&topology.Node{ID: id, Card: card}).CheckFloor()
}

// isForStrangers reports whether a request is one of those by which nodes find out whether they belong together.
func isForStrangers(request []byte) bool {
	return slices.ContainsFunc([]string{"\x00hello\n", "\x00join\n", "\x00topology\n"}, func(kind string) bool { return bytes.HasPrefix(request, []byte(kind)) })
}

// checkedNetwork is the node's network behind checkPeer. Safe for concurrent use.
type checkedNetwork struct{ node *Node }

// Call implements group.Network.
func (c checkedNetwork) Call(ctx context.Context, to string, bulk bool, request []byte) ([]byte, error) {
	if err := c.node.checkPeer(to, request); err != nil {
		return nil, err
	}
	return c.node.network.Call(ctx, to, bulk, request)
}

// riseToFloor raises the level of a stored cluster, if the cards allow that. govern tries again after an error.
func (n *Node) riseToFloor(t *topology.Topology) {
	rise := func(t *topology.Topology) error { return t.RaiseLevel(topology.LevelFloor) }
	if t.Level < topology.LevelFloor && n.leaderOf(t, t.Meta()) != "" && rise(t.Next()) == nil {
		_ = n.Change(n.ctx, rise)
	}
}
