package clustertools

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"hyperkv/internal/quantity"
	"hyperkv/internal/shell"
	"hyperkv/internal/topology"
)

// Reshard spreads the slots evenly over so many shards. With force it does so even if nodes run out of memory.
func (t *Tool) Reshard(ctx context.Context, shards string, force bool) error {
	inUse := 0
	err := t.change(ctx, func(s *topology.Status) string {
		if inUse = s.Topology.ShardsInUse(); s.Topology.Resharding == 0 {
			return ""
		}
		return cmp.Or(toGo(s.Topology.SlotsToReshard(), "slot"), "all slots have moved")
	}, forced(force, "RESHARD", shards)...)
	return t.done(err, "The slots are spread evenly over %s.", quantity.Of(uint64(inUse), "shard"))
}

// Set changes a rule of the cluster, and waits until the nodes that are up have the replicas that the rule asks for.
func (t *Tool) Set(ctx context.Context, name, value string, force bool) error {
	if strings.EqualFold(strings.ReplaceAll(name, "_", "-"), "feature-level") {
		_, err := t.ask("SET", name, value)
		if strings.EqualFold(value, "auto") {
			return t.done(err, "The feature level rises when a command needs that.")
		}
		return t.done(err, "The feature level is held, until: hyperkv cluster set feature-level auto%s", shell.More(t.Flags...))
	}
	var last *topology.Status
	err := t.change(ctx, func(s *topology.Status) string {
		last = s
		return toGo(replicasToGo(s), "replica")
	}, forced(force, "SET", name, value)...)
	if err != nil {
		return err
	}
	factor := last.Topology.Rules.Replicas
	switch shortage, ready := last.Topology.Shortage(), last.ReadyCopies(); {
	case shortage != "":
		fmt.Fprintf(t.Out, "%s: %s\n", shortage, last.Topology.ShortageRemedy())
	case last.Waits() != nil:
		fmt.Fprintf(t.Out, "%s: %s\n", last.Waits()[0], last.Waits().Remedy())
	case ready < factor:
		fmt.Fprintf(t.Out, "some shards have %d of %d replicas ready, because nodes are down or drained\n", ready, factor)
	}
	return t.done(nil, "The replication factor is %d. Set replication_factor to %d in each node's configuration too.", factor, factor)
}

// replicasToGo counts the replicas that are still to be made or removed.
func replicasToGo(s *topology.Status) (count int) {
	planned := s.Topology.Next()
	for steps := len(planned.Nodes); steps > 0 && planned.Place(s.Conditions()); steps-- {
	}
	for number, g := range planned.Groups {
		count += len(g.Retiring) + len(slices.DeleteFunc(g.Replicas, func(id string) bool {
			return s.Health(id) != topology.Up || s.Ready(id, number)
		}))
	}
	return count
}

func forced(force bool, words ...string) []string {
	if force {
		return append(words, "FORCE")
	}
	return words
}
