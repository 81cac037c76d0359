package topology

import (
	"fmt"

	"hyperkv/internal/quantity"
	"hyperkv/internal/slot"
)

// ReshardMoves returns the slots that have another shard at the end of the reshard that begins in a topology, as one Move for each
// range. It returns none if no node has a limit on memory, or if every node ends with a copy of every shard.
func (s *Status) ReshardMoves(t *Topology) (moves []Move) {
	if t.Resharding == 0 || len(s.capacity().limits) == 0 || t.Rules.Replicas >= t.staying() {
		return nil
	}
	end, _ := t.project(Conditions{Health: s.Health})
	for from := range s.Topology.Meta() {
		for to := range end.Meta() {
			for _, old := range s.Topology.Slots[from] {
				for _, next := range end.Slots[to] {
					if both := (slot.Range{First: max(old.First, next.First), Last: min(old.Last, next.Last)}); from != to && both.First <= both.Last {
						moves = append(moves, Move{Slots: both, From: from, To: to})
					}
				}
			}
		}
	}
	return moves
}

// VetReshardSkew returns an error if the reshard that begins in a topology would overfill a node, given the memory of the keys of
// each of its ReshardMoves. Vet takes all slots for equally full, which they are not where many keys share a hash tag.
func (s *Status) VetReshardSkew(t *Topology, moves []Move, movedBytes []int64) error {
	c := s.capacity()
	end, _ := t.project(Conditions{Health: s.Health})
	shardBytes := make([]int64, max(end.Meta(), len(c.slotBytes)))
	for number, perSlot := range c.slotBytes {
		shardBytes[number] = int64(perSlot * float64(s.Topology.MemoryWeight(number)))
	}
	for i, m := range moves {
		shardBytes[m.From] -= movedBytes[i]
		shardBytes[m.To] += movedBytes[i]
	}
	for _, n := range end.Nodes {
		var bytes int64
		for number := range end.Meta() {
			if end.Groups[number].Hosts(n.ID) {
				bytes += shardBytes[number]
			}
		}
		if l, limited := c.limits[n.ID]; limited && bytes > c.bytesWith(s.Topology, n.ID, -1) && bytes/100*(100-l.EvictablePercent) > l.dataBytes() {
			return fmt.Errorf("some slots are much fuller than the others, as under one hash tag. Node %s would hold %s of data, which is over its max_memory: "+
				"choose another number of shards, or raise max_memory to %dmb. %s", Name(n.ID), quantity.Bytes(bytes), l.maxMemoryFor(bytes)>>20, orForce)
		}
	}
	return nil
}
