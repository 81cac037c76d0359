package node

import (
	"crypto/ed25519"
	"maps"
	"slices"
	"sync"

	"hyperkv/cluster/peer"
	"hyperkv/internal/topology"
)

// Any client can read the IDs of the nodes, so an ID proves nothing. Each node has a key pair, and names its public key in its
// hellos. A node that has been heard once is afterwards admitted by its signature, unless the operator has set a password for nodes.
// So a cluster stays together, and keeps strangers out, whatever becomes of the clients' password.
//
// The keys are not part of the topology, which older versions would pass on without them.

// A PublicKey is an ed25519.PublicKey that can be compared. A node of a version before 0.7.0 has none.
type PublicKey [ed25519.PublicKeySize]byte

// keys are those of the other nodes.
type keys struct {
	mu   sync.Mutex // guards byID
	byID map[string]PublicKey
	kept map[string]PublicKey // by the host; owned by steer
}

// keyOf is peer.Options.KeyOf.
func (n *Node) keyOf(id string) ed25519.PublicKey {
	n.keys.mu.Lock()
	defer n.keys.mu.Unlock()
	if key := n.keys.byID[id]; key != (PublicKey{}) && n.o.KeySuffices {
		return key[:]
	}
	return nil
}

func (n *Node) noteKey(h *hello) {
	n.keys.mu.Lock()
	defer n.keys.mu.Unlock()
	n.keys.byID[h.Node.ID] = h.Key
}

// keepKeys gives the host the keys of the members, and of the nodes that a recovery has given up, which are to be told to stop when
// they return. Other keys are forgotten with their contacts.
func (n *Node) keepKeys(t *topology.Topology) {
	isStranger := func(id string, _ PublicKey) bool {
		return t.Node(id) == nil && !slices.ContainsFunc(t.Recoveries, func(r topology.Recovery) bool { return slices.Contains(r.Lost, id) })
	}
	n.contacts.mu.Lock()
	n.keys.mu.Lock()
	maps.DeleteFunc(n.keys.byID, func(id string, key PublicKey) bool { return n.contacts.byID[id] == nil && isStranger(id, key) })
	lasting := maps.Clone(n.keys.byID)
	n.keys.mu.Unlock()
	n.contacts.mu.Unlock()
	maps.DeleteFunc(lasting, isStranger)
	if n.o.KeepKeys != nil && !maps.Equal(lasting, n.keys.kept) && n.o.KeepKeys(lasting) == nil { // or else the next round tries again
		n.keys.kept = lasting
	}
}

// lock is peer.Options.Lock. Nodes without a cluster take each other's calls, so that they can bootstrap one. A member that has
// never shown a key has only its ID to show. Before Start the node does not know its users, and only asks questions.
func (n *Node) lock() *peer.Lock {
	t := n.offered.Load()
	if n.o.Lock == nil || t == nil || n.host == nil {
		return nil
	}
	lock := n.o.Lock()
	if lock != nil {
		lock.Knows = func(other peer.Identity) bool { return t.Node(other.ID) != nil && n.keyOf(other.ID) == nil }
	}
	return lock
}
