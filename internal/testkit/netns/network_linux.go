package netns

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
)

// networks counts those that were made.
var networks atomic.Int32

// A Network is a bridge, with the clients on it and a namespace for each host, named by its address. Only links
// between hosts are cut: clients reach both sides of a partition. Owned by the test's goroutine.
type Network struct {
	t              testing.TB
	bridge, prefix string
	filtered       map[string]bool // hosts that drop something
}

// New makes a Network that ends with the test. Unless the process is Isolated, its hosts are loopback addresses, and cannot be cut off.
func New(t testing.TB) *Network {
	if !Isolated {
		return &Network{prefix: fmt.Sprintf("127.%d.%d.", 1+rand.N(250), rand.N(250))}
	}
	number := networks.Add(1)
	w := &Network{t, fmt.Sprint("br", number), fmt.Sprintf("10.%d.%d.", number/256, number%256), map[string]bool{}}
	// Without a hardware address of its own, a bridge changes it when hosts are added.
	w.run(`ip link add $1 address 02:00:00:00:00:01 type bridge; ip addr add $2/24 dev $1; ip link set $1 up`, w.bridge, w.prefix+"254")
	t.Cleanup(func() { w.run(`ip link del $1`, w.bridge) })
	return w
}

func (w *Network) run(script string, args ...string) {
	if said, err := shell(script, args...).CombinedOutput(); err != nil {
		w.t.Fatalf("%s %q: %v\n%s", script, args, err, said)
	}
}

// AddHost returns the host's address, and the words before a command that is to run there.
func (w *Network) AddHost(index int) (host string, enter []string) {
	if host = fmt.Sprint(w.prefix, index+1); !Isolated {
		return host, nil
	}
	w.run(`ip netns add $1; ip link add $3 up master $2 type veth peer name eth0 netns $1
		ip -n $1 addr add $1/24 dev eth0; ip -n $1 link set eth0 up; ip -n $1 link set lo up`, host, w.bridge, fmt.Sprint(w.bridge, "h", index))
	w.t.Cleanup(func() { w.run(`ip netns del $1`, host) })
	return host, []string{"nsenter", "--net=/run/netns/" + host}
}

// Drop lets packets in one direction vanish until Heal. which is a match of nftables, or empty for all packets.
func (w *Network) Drop(which string, from, to []string) {
	for _, host := range to {
		w.filtered[host] = true
		w.nft(host, "add table ip faults; add chain ip faults in { type filter hook input priority 0; }; "+
			"add rule ip faults in ip saddr { "+strings.Join(from, ",")+" } "+which+" drop")
	}
}

// Heal ends every Drop.
func (w *Network) Heal() {
	for host := range w.filtered {
		w.nft(host, "flush table ip faults")
	}
	clear(w.filtered)
}

func (w *Network) nft(host, rules string) {
	w.run(`nsenter --net=/run/netns/$1 nft "$2"`, host, rules)
}
