package clustertools

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"hyperkv/internal/nodeprobe"
	"hyperkv/internal/topology"
)

// stillAnswering describes those of some missing nodes that answer this tool, which may stand on both sides of a partition.
func stillAnswering(ctx context.Context, s *topology.Status, missing func(id string) bool) []string {
	lines := make([]string, len(s.Topology.Nodes))
	var probes sync.WaitGroup
	for i, n := range s.Topology.Nodes {
		r := s.Reports[n.ID]
		if !missing(n.ID) || r.Displaced || slices.Contains(s.Rivals, n.ClusterAddress()) {
			continue
		}
		probes.Go(func() {
			if address := nodeprobe.Answers(context.WithoutCancel(ctx), nil, n, ownClientCard(s, n)); address != "" {
				lines[i] = fmt.Sprintf("node %q answers, so it is not lost: this tool reaches it at %s, but node %s cannot work with it (%s)",
					topology.Name(n.ID), address, topology.Name(s.Self.ID), cmp.Or(r.Trouble, "no answer"))
			}
		})
	}
	probes.Wait()
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" })
}

// ownClientCard is what a node announces to clients, unless other nodes announce the same address. Such a load balancer answers
// for the survivors.
func ownClientCard(s *topology.Status, n topology.Node) topology.ClientCard {
	announced := func(n topology.Node) [3]any {
		card := nodeprobe.Announced(n, s.Reports[n.ID].ForClients)
		return [3]any{card.Host, card.Port, card.TLSPort}
	}
	for _, other := range s.Topology.Nodes {
		if other.ID != n.ID && announced(other) == announced(n) {
			return topology.ClientCard{}
		}
	}
	return s.Reports[n.ID].ForClients
}
