//go:build linux

package chaos

import (
	"syscall"
)

// A fault lasts until heal. It is given the members in any order, and as a rule strikes the first.
type fault struct {
	name   string
	hits   target
	strike func(r *run, nodes []*node) error // an error says that it has missed
}

type target uint8

const (
	theServer target = iota
	theNetwork
	theDisk
	theMajority
)

var faults = []fault{
	{"isolate", theNetwork, func(r *run, nodes []*node) error { r.split(nodes[0]); return nil }},
	{"halves", theNetwork, func(r *run, nodes []*node) error { r.split(nodes[:len(nodes)/2]...); return nil }},
	{"bridge", theNetwork, func(r *run, nodes []*node) error { // the one in the middle reaches both halves
		r.network.drop(allPackets, nodes[:len(nodes)/2], nodes[len(nodes)/2+1:])
		r.network.drop(allPackets, nodes[len(nodes)/2+1:], nodes[:len(nodes)/2])
		return nil
	}},
	{"deaf", theNetwork, func(r *run, nodes []*node) error {
		r.network.drop(pick(r.rand, allPackets, requests, somePackets), nodes[1:], nodes[:1])
		return nil
	}},
	{"mute", theNetwork, func(r *run, nodes []*node) error {
		r.network.drop(pick(r.rand, allPackets, requests, somePackets), nodes[:1], nodes[1:])
		return nil
	}},
	{"one-way", theNetwork, func(r *run, nodes []*node) error { // a firewall rule for one port, between some nodes
		some := nodes[1 : 2+r.rand.IntN(len(nodes)-1)]
		if port := pick(r.rand, nodeRequests, nodeRequests, clientRequests); r.rand.IntN(2) == 0 {
			r.network.drop(port, some, nodes[:1])
		} else {
			r.network.drop(port, nodes[:1], some)
		}
		return nil
	}},
	{"kill", theServer, func(r *run, nodes []*node) error { r.killAll(nodes[0]); return nil }},
	{"kill-two", theMajority, func(r *run, nodes []*node) error { r.killAll(nodes[:2]...); return nil }},
	{"kill-all", theMajority, func(r *run, nodes []*node) error { r.killAll(nodes...); return nil }},
	{"restart", theServer, func(_ *run, nodes []*node) error { nodes[0].repairDisk(); nodes[0].start(); return nil }},
	{"terminate", theServer, func(_ *run, nodes []*node) error { nodes[0].terminate(); return nil }},
	{"pause", theServer, func(_ *run, nodes []*node) error { nodes[0].server.signal(syscall.SIGSTOP); return nil }},
	{"clock", theServer, func(r *run, nodes []*node) error {
		nodes[0].clockShifted = true
		return r.tell(nodes[0], "DEBUG", "CLOCK-OFFSET", pick(r.rand, "", "-")+pick(r.rand, "300", "4000", "60000", "86400000"))
	}},
	{"transfer", theServer, func(r *run, nodes []*node) error {
		return r.tell(nodes[1], "CLUSTER", "TRANSFER", pick(r.rand, nodes[0].name, nodes[0].name, "AUTO"))
	}},
	{"full-disk", theDisk, func(r *run, nodes []*node) error {
		if !r.smallDisks {
			return nodes[0].inject(noSpace)
		}
		nodes[0].fillSmallDisk()
		return nil
	}},
	{"eio", theDisk, func(r *run, nodes []*node) error { return nodes[0].inject(pick(r.rand, failingSyncs, failingWrites)) }},
	{"slow-disk", theDisk, func(r *run, nodes []*node) error { return nodes[0].inject(pick(r.rand, slowDisk, hangingDisk)) }},
}
