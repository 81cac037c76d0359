package node

import (
	"context"
	"time"

	"hyperkv/internal/topology"
)

// A Status is made of the last hellos, so a node that has just died still looks ready in it. Whoever is about to rely on a node
// asks the node first.

// freshStatusPatience bounds each of the two waits of FreshStatus.
const freshStatusPatience = 4 * time.Second

// rollCall returns which of some nodes answer a hello before ctx ends.
func (n *Node) rollCall(ctx context.Context, ids []string) (answered map[string]bool) {
	answers := make(chan string, len(ids)) // "" for silence
	for _, id := range ids {
		go func() {
			if id != n.id && !n.sayHello(id) {
				id = ""
			}
			answers <- id
		}()
	}
	answered = map[string]bool{}
	for range ids {
		select {
		case id := <-answers:
			answered[id] = id != ""
		case <-ctx.Done():
		}
	}
	return answered
}

// FreshStatus is a Status in which only those nodes are reachable that have answered just now. It waits for an election that
// leaves the size of the data unknown.
func (n *Node) FreshStatus(ctx context.Context) *topology.Status {
	var ids []string
	for id := range n.Status().Reports {
		ids = append(ids, id)
	}
	call, cancel := context.WithTimeout(ctx, freshStatusPatience)
	defer cancel()
	answered := n.rollCall(call, ids)
	for deadline := time.Now().Add(freshStatusPatience); ; {
		s := n.Status()
		for id, r := range s.Reports {
			r.Reachable = r.Reachable && answered[id]
			s.Reports[id] = r
		}
		if s.Topology == nil || s.KnowsMemory() || time.Now().After(deadline) || !Pause(ctx, changePoll, nil) {
			return s
		}
	}
}
