package zsets

import (
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// The portions of a paged sorted set that commands need. Wrong arguments select nothing, because their command fails.
var (
	length         = shard.Length(object.ZSet)
	membersRead    = shard.MembersRead(object.ZSet, 2)
	membersChanged = shard.MembersChanged(object.ZSet, 2, 1)
	drawn          = shard.Drawn(object.ZSet)

	ranked = &shard.Portion{Of: object.ZSet, Select: func(s *object.Selector, args [][]byte) { s.Read(args[2:3], 1) }}

	pairsAdded = &shard.Portion{Of: object.ZSet, Select: func(s *object.Selector, args [][]byte) {
		if a, err := parseAddition(args[2:], nil); err == nil {
			a.selectLeaves(s)
		}
	}}
	incremented = &shard.Portion{Of: object.ZSet, Select: func(s *object.Selector, args [][]byte) {
		if scores, err := appendScores(nil, args[2:]); err == nil {
			(&addition{incr: true, pairs: args[2:], scores: scores}).selectLeaves(s)
		}
	}}

	manyPopped, manyAwaited = firstPopped(1), firstPopped(2)

	anyRange = rangeRead(true, selection{})
	// These have a Portion for each kind of range.
	forward  = eachKind(func(kind by) *shard.Portion { return rangeRead(false, selection{by: kind}) })
	backward = eachKind(func(kind by) *shard.Portion { return rangeRead(false, selection{by: kind, reverse: true}) })
	counted  = eachKind(func(kind by) *shard.Portion { return betweenEnds(kind, func(*object.Selector, int, int) {}) })
	cut      = eachKind(func(kind by) *shard.Portion { return betweenEnds(kind, (*object.Selector).Remove) })
)

func (a *addition) selectLeaves(s *object.Selector) {
	s.Change(a.pairs[1:], 2)
	for i, score := range a.scores {
		s.Place(a.pairs[2*i+1], score, a.incr)
	}
}

func ranged(choose func(s *object.Selector, args [][]byte)) *shard.Portion {
	return &shard.Portion{Of: object.ZSet, Ranged: true, Select: choose}
}

func eachKind(portion func(by) *shard.Portion) [3]*shard.Portion {
	return [...]*shard.Portion{byRank: portion(byRank), byScore: portion(byScore), byText: portion(byText)}
}

// rangeRead has the arguments of parseSelection.
func rangeRead(free bool, base selection) *shard.Portion {
	return ranged(func(s *object.Selector, args [][]byte) {
		if members, err := parseSelection(args[2:], free, base, false); err == nil {
			s.Ranks(members.in(s.ZSet()))
		}
	})
}

func betweenEnds(kind by, choose func(s *object.Selector, from, to int)) *shard.Portion {
	return ranged(func(s *object.Selector, args [][]byte) {
		if members, err := ends(args, kind); err == nil {
			from, to := members.in(s.ZSet())
			choose(s, from, to)
		}
	})
}

// endPopped is for a command that takes one member, or with counts as many as its second argument says.
func endPopped(highest, counts bool) *shard.Portion {
	return ranged(func(s *object.Selector, args [][]byte) {
		count := int64(1)
		if counts && len(args) > 2 {
			count, _ = resp.ParseInt(args[2])
		}
		selectEnd(s, highest, count)
	})
}

// firstPopped is for a command that has a shard.PopRequest from a position on.
func firstPopped(at int) *shard.Portion {
	return ranged(func(s *object.Selector, args [][]byte) {
		if r, err := shard.ParsePop(args[at:], "MIN", "MAX"); err == nil {
			selectEnd(s, !r.First, r.Count)
		}
	})
}

func selectEnd(s *object.Selector, highest bool, count int64) {
	if n := int(min(max(count, 0), int64(s.Len()))); highest {
		s.Remove(s.Len()-n, s.Len()-1)
	} else {
		s.Remove(0, n-1)
	}
}
