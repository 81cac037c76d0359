package topology

// SlotCount is how many slots a group with keys has.
func (t *Topology) SlotCount(group int) (count int) {
	for _, r := range t.SlotsOf(group) {
		count += r.Len()
	}
	return count
}

// moves reports whether slots are on their way to a group, or from it.
func (t *Topology) moves(group int) bool {
	return t.Move != nil && (t.Move.From == group || t.Move.To == group)
}

// Idle reports whether a group other than the meta group has no slots, and takes no part in a Move. No client needs such a group.
func (t *Topology) Idle(group int) bool { return len(t.SlotsOf(group)) == 0 && !t.moves(group) }

// ShardsInUse is how many shards have slots.
func (t *Topology) ShardsInUse() (count int) {
	for _, ranges := range t.Slots {
		if len(ranges) > 0 {
			count++
		}
	}
	return count
}

// A balance has the weight of each group for the placement of replicas and leaders. The meta group's is 0. During a reshard
// the weights are those at its end, so that replicas and leaders move once.
type balance []int

func (t *Topology) balance() balance {
	b := make(balance, len(t.Groups))
	for group := range t.Meta() {
		if b[group] = t.SlotCount(group); t.Resharding != 0 {
			b[group] = t.quota(group, t.Resharding)
		}
	}
	return b
}

// load adds up the groups that a node has, for the placement of the group like. Groups with slots are balanced by their weights.
// Groups without slots are balanced among themselves, by their number.
func (b balance) load(like int, has func(group int) bool) (load int) {
	for group, weight := range b[:len(b)-1] {
		if (weight == 0) == (b[like] == 0) && has(group) {
			load += max(weight, 1)
		}
	}
	return load
}

// relief is by how much a node's load must exceed another node's before a group goes from one to the other. The part beyond the
// group's own weight keeps replicas and leaders from moving for the sake of a few slots.
func (b balance) relief(group int) int { return max(b[group], 1) * 3 / 2 }

// MemoryWeight is the part of all keys that a group holds, in slots. Slots that move count for both of their groups.
func (t *Topology) MemoryWeight(group int) int {
	weight := t.SlotCount(group)
	if m := t.Move; m != nil && (m.Handed && group == m.From || !m.Handed && group == m.To) {
		weight += m.Slots.Len()
	}
	return weight
}

// HostedMax is the part of all keys that the fullest node holds, in slots.
func (t *Topology) HostedMax() (most int) {
	hosted := map[string]int{}
	for group, g := range t.Groups[:t.Meta()] {
		for _, id := range g.Replicas {
			hosted[id] += t.SlotCount(group)
			most = max(most, hosted[id])
		}
	}
	return most
}
