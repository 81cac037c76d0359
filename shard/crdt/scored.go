package crdt

import (
	"cmp"
	"math"
	"slices"
	"strconv"
)

// A ScoredSet has members with scores, each of which is a Cell: the latest that was set, plus all increases that
// it has not seen. A score that is not a number is the caller's to refuse.
type ScoredSet struct{ scores Map[Cell] }

// Scored is a member with its score.
type Scored struct {
	Member string
	Score  float64
}

func scoreText(score float64) string { return strconv.FormatFloat(score, 'g', -1, 64) }

// Set is the change that gives a member a score.
func (s ScoredSet) Set(e Event, member string, score float64) ScoredSet {
	return ScoredSet{Entry(member, s.scores.Get(member).Set(e, scoreText(score)))}
}

// Increase is the change that adds to a score. At its site the result is rounded as floats are; what other sites
// add is the difference between the decimal forms of the two scores.
func (s ScoredSet) Increase(e Event, member string, by float64) ScoredSet {
	score, _ := s.Score(member)
	cell := s.scores.Get(member)
	from, finite := cell.Amount()
	to, err := ParseAmount(scoreText(score + by))
	if !finite || err != nil {
		return s.Set(e, member, score+by)
	}
	return ScoredSet{Entry(member, cell.Add(e, to.Minus(from)))}
}

// Remove is the change that removes members.
func (s ScoredSet) Remove(e Event, members ...string) ScoredSet {
	return ScoredSet{s.scores.Remove(e, members...)}
}

// Score is that of a member, if it is one.
func (s ScoredSet) Score(member string) (score float64, ok bool) {
	return scoreOf(s.scores.Get(member))
}

func scoreOf(c Cell) (score float64, ok bool) {
	text, ok := c.Get()
	if score, _ = strconv.ParseFloat(text, 64); math.IsNaN(score) { // a sum that is too large is infinite
		score = 0
	}
	return score, ok
}

// Len is how many members there are.
func (s ScoredSet) Len() int { return s.scores.Len() }

// Sorted is all of them, by their scores and then by their bytes.
func (s ScoredSet) Sorted() (all []Scored) {
	for member, cell := range s.scores.All {
		score, _ := scoreOf(cell)
		all = append(all, Scored{member, score})
	}
	slices.SortStableFunc(all, func(a, b Scored) int { return cmp.Compare(a.Score, b.Score) })
	return all
}

// Merge implements Value.
func (s ScoredSet) Merge(other ScoredSet, m Meeting) ScoredSet {
	return ScoredSet{s.scores.Merge(other.scores, m)}
}

// Settle implements Value.
func (s ScoredSet) Settle(h Horizon) ScoredSet { return ScoredSet{s.scores.Settle(h)} }

// Clear implements Value.
func (s ScoredSet) Clear(e Event) ScoredSet { return ScoredSet{s.scores.Clear(e)} }

// Exists implements Value.
func (s ScoredSet) Exists() bool { return s.scores.Exists() }

// IsZero implements Value.
func (s ScoredSet) IsZero() bool { return s.scores.IsZero() }

// Encode implements Value.
func (s ScoredSet) Encode(e *Encoder) { s.scores.Encode(e) }

// Decode implements Value.
func (s ScoredSet) Decode(d *Decoder) ScoredSet { return ScoredSet{s.scores.Decode(d)} }
