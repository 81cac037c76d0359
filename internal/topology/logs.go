package topology

import "hyperkv/internal/slot"

// A group has two numbers. Its position in Groups is the index of its shard, and the meta group is always last. Its log
// number names its Raft log on disk and its messages on the wire, and never changes. The two are equal until groups are
// added. From then on the meta group keeps its old number as MetaLog, and the group at that position gets spareLog:
//
//	position   0  1  meta            0  1   2  3  meta
//	log        0  1     2     ──►    0  1  64  3     2
//
// Nodes at different epochs may disagree on positions, so they name the meta group to each other by its log number.
const spareLog = slot.ShardsMax

// LogOf returns the log number of the group at a position.
func (t *Topology) LogOf(group int) int {
	switch {
	case t.MetaLog == 0:
		return group
	case group == t.Meta():
		return t.MetaLog
	case group == t.MetaLog:
		return spareLog
	}
	return group
}

// GroupOfLog returns the position of the group with a log number. It returns false if the topology has no such group.
func (t *Topology) GroupOfLog(log int) (group int, found bool) {
	switch group = log; {
	case t.MetaLog == 0:
	case log == t.MetaLog:
		group = t.Meta()
	case log == spareLog:
		group = t.MetaLog
	}
	return group, group >= 0 && group < len(t.Groups) && t.LogOf(group) == log
}

// ByPosition translates a Report as a node has sent it, with log numbers, into one for a Status, with positions. It leaves
// out the replicas of groups that only a newer topology has.
func (t *Topology) ByPosition(r Report) Report {
	sent := r.Replicas
	r.Replicas = nil
	for _, replica := range sent {
		if group, found := t.GroupOfLog(replica.Group); found {
			replica.Group = group
			r.Replicas = append(r.Replicas, replica)
		}
	}
	return r
}
