package node

import (
	"maps"

	"hyperkv/internal/topology"
)

// What members announce to clients travels in their hellos, and not in the topology. So the host keeps the last of each,
// and a node that starts knows those of members that are down.

// recallClientCards is called before any hello.
func (n *Node) recallClientCards() {
	for id, card := range n.o.ClientCards {
		n.contacts.of(id).hello.Report.ForClients = card
	}
}

// keepClientCards gives the host the cards of the other members if they differ from those that it has, and returns them.
func (n *Node) keepClientCards(t *topology.Topology, kept map[string]topology.ClientCard) map[string]topology.ClientCard {
	cards := map[string]topology.ClientCard{}
	for _, member := range t.Nodes {
		if member.ID == n.id {
			continue
		}
		if card := n.ClientCard(member.ID); card != (topology.ClientCard{}) {
			cards[member.ID] = card
		}
	}
	if n.o.KeepClientCards != nil && !maps.Equal(cards, kept) {
		n.o.KeepClientCards(cards)
	}
	return cards
}
