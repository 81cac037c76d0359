package merging

import (
	"slices"

	"hyperkv/shard/ledger"
)

// An ackLog remembers where groups with many pending entries were last acknowledged, so that a frame need not describe all those
// entries again. It is only in memory: a site that has seen nothing of a group's log is sent all ranges. Owned by the shard's turn.
type ackLog struct {
	// Invariant: a group's steps have each change of its acknowledgements since the first of them.
	groups map[groupName]*[]ackStep
	size   int // at least the steps and ranges of all groups
}

type groupName struct {
	database    int
	key, member string
}

// An ackStep is a command or a merge that has acknowledged entries in some ranges. The group had the dots afterwards, so a site that
// has seen those needs no step up to this one.
type ackStep struct {
	dots   []ledger.Dot
	ranges []idRange
}

const (
	// A group has a log from loggedPendingMin pending entries on.
	loggedPendingMin = 16
	// At ackLogSizeMax, each group loses the older half of its steps. If that frees too little, all go.
	ackLogSizeMax = 8 << 10
)

// logAcks adds a step to the log of a group that has a place now.
func (k *key) logAcks(member []byte, p *ledger.Place, ranges []idRange) {
	s, _ := k.stream()
	// A site that is older now gets the dots without the ranges, and needs all of those after its upgrade.
	if g, _ := s.Group(member[1:]); g.Pending() < loggedPendingMin || k.hasOlderPeer() {
		k.forgetAcks(member)
		return
	}
	l, dots := &k.ackLog, make([]ledger.Dot, len(p.Writes))
	for i := range dots {
		dots[i] = p.Writes[i].Dot
	}
	steps := l.groups[groupName{k.database, string(k.name), string(member)}] // a look-up copies no names
	if steps == nil {
		if steps = new([]ackStep); l.groups == nil {
			l.groups = map[groupName]*[]ackStep{}
		}
		l.groups[groupName{k.database, string(k.name), string(member)}] = steps
	}
	*steps = append(*steps, ackStep{dots, ranges})
	if l.size += 1 + len(ranges); l.size > ackLogSizeMax {
		l.shrink()
	}
}

func (l *ackLog) shrink() {
	l.size = 0
	for _, all := range l.groups {
		steps := slices.Clone((*all)[len(*all)/2:])
		steps[0].ranges = nil // the first step is never sent
		for _, step := range steps {
			l.size += 1 + len(step.ranges)
		}
		*all = steps
	}
	if l.size > ackLogSizeMax*3/4 {
		*l = ackLog{}
	}
}

// forgetAcks is for each change of a group that is no step.
func (k *key) forgetAcks(member []byte) {
	if len(k.ackLog.groups) > 0 {
		delete(k.ackLog.groups, groupName{k.database, string(k.name), string(member)})
	}
}

// unseenAcks returns ascending ranges that have all acknowledgements which a site has not seen.
func (k *key) unseenAcks(member []byte, seen ledger.Vector) (ranges []idRange) {
	steps := k.ackLog.groups[groupName{k.database, string(k.name), string(member)}]
	if steps == nil || seen == nil {
		return []idRange{allIDs}
	}
	for _, step := range slices.Backward(*steps) {
		if seen.HasAll(step.dots) {
			return unite(ranges)
		}
		ranges = append(ranges, step.ranges...)
	}
	return []idRange{allIDs}
}

// unite sorts ranges in place, and joins those that overlap.
func unite(ranges []idRange) (united []idRange) {
	slices.SortFunc(ranges, func(a, b idRange) int { return compareIDs(a.from, b.from) })
	united = ranges[:0]
	for _, r := range ranges {
		if last := len(united) - 1; last < 0 || united[last].to.Less(r.from) {
			united = append(united, r)
		} else if united[last].to.Less(r.to) {
			united[last].to = r.to
		}
	}
	return united
}
