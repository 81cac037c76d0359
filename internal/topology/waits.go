package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"hyperkv/internal/quantity"
)

// A Wait is a replica, or the next slots of a reshard, for which no node has room.
type Wait struct {
	// What says what waits, and Why what the emptiest node that could take it would need.
	What, Why string
	// instead is the node that the replica is to leave, or nil. lost reports whether starting that node ends the wait.
	instead *Node
	lost    bool
	// maxMemory would make room for this Wait and those before it; 0 if that is not known.
	maxMemory int64
}

func (w Wait) String() string { return w.What + ": " + w.Why }

// Waits are all that wait for room.
type Waits []Wait

// Waits lists what will still wait when the replicas that can move have moved.
func (s *Status) Waits() Waits {
	if s.Topology == nil {
		return nil
	}
	c := s.Conditions()
	if len(c.capacity.limits) == 0 {
		return nil
	}
	return s.Topology.projectReplicas(c).waits(c)
}

// waits is asked of a projected topology. It gives each waiting replica to the emptiest node, so that the needs add up.
func (t *Topology) waits(c Conditions) (waits Waits) {
	if t.RecoveryPending() || c.capacity.joining != nil {
		return nil
	}
	p := t.Next().placement(c)
	if m, found, fits := t.nextReshardMove(c); found && !fits {
		id := p.room.withoutRoomFor(t, m)
		_, peak := t.project(Conditions{Health: c.Health}) // the remedy has to last until the end
		waits = append(waits, p.waitAt(id, max(m.Slots.Len(), peak-t.heldBy(id)), -1, fmt.Sprintf("slots %v cannot move to shard %d", m.Slots, m.To)))
	}
	for number, g := range t.Groups[:t.Meta()] {
		leaving := slices.DeleteFunc(slices.Clone(g.Replicas), p.wanted)
		copies := len(slices.DeleteFunc(slices.Clone(g.Replicas), func(id string) bool { return c.Health(id) != Up }))
		for _, from := range append(leaving, make([]string, max(p.size(number)-len(g.Replicas), 0))...) {
			receivers := slices.Collect(p.candidates(number))
			if len(receivers) == 0 {
				break // for want of nodes
			}
			to := slices.MinFunc(receivers, func(a, b *Node) int { return p.heldBy(a.ID) - p.heldBy(b.ID) }).ID
			w := p.waitAt(to, t.MemoryWeight(number), number, fmt.Sprintf("shard %d has %d of %d copies", number, copies, p.size(number)))
			if w.instead = t.Node(from); from != "" && c.Health(from) == Up {
				w.What = fmt.Sprintf("the copy of shard %d cannot leave node %s", number, Name(from))
			}
			w.lost = from != "" && !w.instead.Draining
			waits = append(waits, w)
			p.Groups[number].add(to, p.Epoch)
		}
	}
	return waits
}

// waitAt describes why a node cannot get more slots: those of a group's replica, or with a group of -1 those of a move.
func (p placement) waitAt(id string, more, group int, what string) Wait {
	if p.room.unknown != "" {
		return Wait{What: what, Why: p.room.unknown}
	}
	l, needed := p.room.tightestWith(id), max(p.room.bytesAt(p.heldBy(id)+more), p.room.bytesWith(p.Topology, id, group))
	memory := quantity.Bytes(l.maxMemory)
	if l.Backend.MaxMemory > 0 {
		memory += ", which holds the keys of " + quantity.Bytes(l.dataBytes())
	} else if l.dataBytes() < l.maxMemory {
		memory += ", of which " + quantity.Bytes(l.dataBytes()) + " is left for data"
	}
	why := fmt.Sprintf("node %s would hold about %s of data, which is over %d%% of the max_memory of node %s (%s)",
		Name(id), quantity.Bytes(needed), repairPercentMax, Name(l.id), memory)
	w := Wait{What: what, Why: why, maxMemory: l.maxMemoryFor(needed)}
	for _, other := range p.room.limits { // CONFIG SET is for all nodes, and must lower the limit of none
		w.maxMemory = max(w.maxMemory, other.maxMemory)
	}
	return w
}

// Remedy says how all the Waits end.
func (waits Waits) Remedy() string {
	var choices []string
	zone, maxMemory := "", int64(0)
	for _, w := range waits {
		if maxMemory = max(maxMemory, w.maxMemory); w.instead == nil {
			continue
		}
		zone = cmp.Or(zone, w.instead.Zone)
		if start := "start node " + Name(w.instead.ID); w.lost && !slices.Contains(choices, start) {
			choices = append(choices, start)
		}
	}
	if maxMemory == 0 {
		return "wait until the shard has a leader"
	}
	if zone != "" {
		zone = " in zone " + zone
	}
	return strings.Join(append(choices, "add a node"+zone, fmt.Sprintf("or raise max_memory to %dmb", (maxMemory+1<<20-1)>>20)), ", ")
}
