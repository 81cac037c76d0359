//go:build linux

package container

import (
	"fmt"
	"sync/atomic"
	"testing"
)

// networks counts those that were made.
var networks atomic.Int32

// A network is a bridge, with the test on it and a namespace for each host, named by its address. Owned by the test's
// goroutine.
type network struct {
	t              testing.TB
	bridge, prefix string
	addresses      int // given out so far
	links          int
}

func newNetwork(t testing.TB) *network {
	needNamespaces(t)
	number := networks.Add(1)
	w := &network{t: t, bridge: fmt.Sprint("br", number), prefix: fmt.Sprintf("10.244.%d.", number)}
	// Without a hardware address of its own, a bridge changes it when hosts are added.
	shell(t, `ip link add $1 address 02:00:00:00:00:01 type bridge; ip addr add $2/24 dev $1; ip link set $1 up`, w.bridge, w.gateway())
	return w
}

// gateway is the address of the test.
func (w *network) gateway() string { return w.prefix + "254" }

// newAddress is one that no host has had.
func (w *network) newAddress() string {
	w.addresses++
	return fmt.Sprint(w.prefix, w.addresses)
}

// addHost derives the hardware address from the other, so that nobody remembers a wrong one when that is used again.
func (w *network) addHost(address string) string {
	w.links++
	shell(w.t, `ip netns add $1; ip link add $3 up master $2 type veth peer name eth0 netns $1
		ip -n $1 link set eth0 address $(printf 02:00:00:00:01:%02x ${1##*.}) up
		ip -n $1 addr add $1/24 dev eth0; ip -n $1 link set lo up`, address, w.bridge, fmt.Sprint(w.bridge, "h", w.links))
	return address
}

// removeHost leaves nobody to answer at the address, not even with a refusal.
func (w *network) removeHost(address string) {
	shell(w.t, `ip -n $1 link del eth0; ip netns del $1`, address)
}
