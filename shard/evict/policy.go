package evict

import "strings"

// An Order is by what keys are ranked.
type Order uint8

// The orders. None evicts nothing.
const (
	None Order = iota
	LRU
	LFU
	ARC
	Random
	TTL
	LRM // least recently modified: LRU in which reads are no use of a key
)

var orderNames = [...]string{LRU: "lru", LFU: "lfu", ARC: "arc", Random: "random", TTL: "ttl", LRM: "lrm"}

// A Policy is a value of maxmemory-policy.
type Policy struct {
	Order    Order
	Volatile bool // only keys that have a deadline may go
}

// PolicyNamed is the policy that String gives the name, and noeviction for any other.
func PolicyNamed(name string) Policy {
	keys, order, _ := strings.Cut(name, "-")
	for o := LRU; o <= LRM; o++ {
		if orderNames[o] == order {
			return Policy{o, keys == "volatile"}
		}
	}
	return Policy{}
}

// String is the name of the policy in Redis' spelling.
func (p Policy) String() string {
	switch {
	case p.Order == None:
		return "noeviction"
	case p.Volatile:
		return "volatile-" + orderNames[p.Order]
	}
	return "allkeys-" + orderNames[p.Order]
}

// Counts says that an access word depends on what it was before the last use.
func (p Policy) Counts() bool { return p.Order == LFU || p.Order == ARC }
