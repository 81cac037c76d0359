package node

import (
	"slices"
	"time"

	"hyperkv/internal/topology"
)

// Rivals are nodes of another cluster of the same name. Both clusters take writes, and neither can tell the other to stop, so
// a node keeps greeting its rivals and shows them in its Status.

// rivalKept is for how long a rival is shown after its last hello.
const rivalKept = 5 * helloEvery

// noteRival reports whether the rival is news.
func (n *Node) noteRival(address string) bool {
	_, known := n.rivals.Swap(address, time.Now())
	return !known
}

func (n *Node) recentRivals() (addresses []string) {
	for address, heard := range n.rivals.Range {
		if time.Since(heard.(time.Time)) < rivalKept {
			addresses = append(addresses, address.(string))
		} else {
			n.rivals.CompareAndDelete(address, heard)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// isLone reports whether a cluster may be the mistake of a node that started without cluster_join. The survivor of a recovery is
// none, and a new cluster may stand where its lost nodes were.
func isLone(t *topology.Topology) bool { return len(t.Nodes) == 1 && len(t.Recoveries) == 0 }

// FindRivalSeed is called before Start. If the node is the only member of the cluster that it knows, and one of its seeds belongs to
// another cluster, FindRivalSeed returns that seed's address, and otherwise "".
func (n *Node) FindRivalSeed() string {
	t := n.o.Known
	if t == nil || !isLone(t) || t.Node(n.id) == nil {
		return ""
	}
	addresses, _ := n.resolveSeeds()
	answers, _ := n.greetAll(addresses, hello{})
	for _, h := range answers {
		if h.Cluster != "" && h.Cluster != t.ID {
			return h.Node.ClusterAddress()
		}
	}
	return ""
}
