//go:build linux

package chaos

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit/netns"
)

const (
	clientPort  = "7411"
	clusterPort = "17411"
)

// A network connects nodes.
type network struct{ *netns.Network }

func newNetwork(t *testing.T) *network { return &network{netns.New(t)} }

// What a link drops, as nftables says it.
const (
	allPackets  = ""
	somePackets = "numgen random mod 100 < 25"
	// Connections that the receiver has opened go on working.
	requests       = "tcp dport { " + clientPort + ", " + clusterPort + " }"
	nodeRequests   = "tcp dport " + clusterPort
	clientRequests = "tcp dport " + clientPort
)

// drop lets packets in one direction vanish until Heal.
func (w *network) drop(which string, from, to []*node) { w.Drop(which, hostList(from), hostList(to)) }

func hostList(nodes []*node) (hosts []string) {
	for _, n := range nodes {
		hosts = append(hosts, n.host)
	}
	return hosts
}

func hostsOf(nodes []*node) string { return strings.Join(hostList(nodes), ",") }

func needPartitions(t *testing.T) {
	if !isolated {
		t.Skip("partitions need network namespaces")
	}
}
