//go:build linux

package chaos

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
)

const (
	clientPort  = "7411"
	clusterPort = "17411"
)

// networks counts those that were made.
var networks atomic.Int32

// A network is a bridge, with the clients on it and a namespace for each host, named by its address. Only links
// between hosts are cut: clients reach both sides of a partition. Owned by the test's goroutine.
type network struct {
	t              *testing.T
	bridge, prefix string
	filtered       map[string]bool // hosts that drop something
}

func newNetwork(t *testing.T) *network {
	if !isolated {
		return &network{prefix: fmt.Sprintf("127.%d.%d.", 1+rand.N(250), rand.N(250))}
	}
	number := networks.Add(1)
	w := &network{t, fmt.Sprint("br", number), fmt.Sprintf("10.%d.%d.", number/256, number%256), map[string]bool{}}
	// Without a hardware address of its own, a bridge changes it when hosts are added.
	w.shell(`ip link add $1 address 02:00:00:00:00:01 type bridge; ip addr add $2/24 dev $1; ip link set $1 up`, w.bridge, w.prefix+"254")
	t.Cleanup(func() { w.shell(`ip link del $1`, w.bridge) })
	return w
}

func (w *network) shell(script string, args ...string) {
	if said, err := command("sh", append([]string{"-ec", script, "sh"}, args...)...).CombinedOutput(); err != nil {
		w.t.Fatalf("%s %q: %v\n%s", script, args, err, said)
	}
}

// addHost returns its address, and the words before a command that is to run there.
func (w *network) addHost(index int) (host string, enter []string) {
	if host = fmt.Sprint(w.prefix, index+1); !isolated {
		return host, nil
	}
	w.shell(`ip netns add $1; ip link add $3 up master $2 type veth peer name eth0 netns $1
		ip -n $1 addr add $1/24 dev eth0; ip -n $1 link set eth0 up; ip -n $1 link set lo up`, host, w.bridge, fmt.Sprint(w.bridge, "h", index))
	w.t.Cleanup(func() { w.shell(`ip netns del $1`, host) })
	return host, []string{"nsenter", "--net=/run/netns/" + host}
}

// What a link drops, as nftables says it.
const (
	allPackets  = ""
	somePackets = "numgen random mod 100 < 25"
	// Connections that the receiver has opened go on working.
	requests       = "tcp dport { " + clientPort + ", " + clusterPort + " }"
	nodeRequests   = "tcp dport " + clusterPort
	clientRequests = "tcp dport " + clientPort
)

// drop lets packets in one direction vanish until heal.
func (w *network) drop(which string, from, to []*node) {
	for _, n := range to {
		w.filtered[n.host] = true
		w.nft(n.host, "add table ip faults; add chain ip faults in { type filter hook input priority 0; }; "+
			"add rule ip faults in ip saddr { "+hostsOf(from)+" } "+which+" drop")
	}
}

func (w *network) heal() {
	for host := range w.filtered {
		w.nft(host, "flush table ip faults")
	}
	clear(w.filtered)
}

func (w *network) nft(host, rules string) {
	w.shell(`nsenter --net=/run/netns/$1 nft "$2"`, host, rules)
}

func hostsOf(nodes []*node) string {
	var hosts []string
	for _, n := range nodes {
		hosts = append(hosts, n.host)
	}
	return strings.Join(hosts, ",")
}

func needPartitions(t *testing.T) {
	if !isolated {
		t.Skip("partitions need network namespaces")
	}
}
