package crdt

import (
	"cmp"
	"math"
	"slices"
)

// A sibling is what one change has written to a place.
type sibling struct {
	dot   Dot
	stamp Stamp // 0 once it is settled
	text  string
}

// siblings are what was written to a place and not replaced since: several only if they have not seen each other.
// Even where one of them wins, the others stay, since it may be removed by a change that has not seen them.
type siblings struct {
	list []sibling // in the order of their dots
	// replaces says of a change that all goes which it has seen in this place.
	replaces bool
}

// removed is the change that only does that.
var removed = siblings{replaces: true}

func written(dot Dot, stamp Stamp, text string) siblings {
	return siblings{[]sibling{{dot, stamp, text}}, true}
}

// A ranking orders siblings so that the one which wins comes last.
type ranking func(a, b sibling) int

// latest lets the greater stamp win, and then the lower site.
func latest(a, b sibling) int {
	return cmp.Or(cmp.Compare(a.stamp, b.stamp), cmp.Compare(b.dot, a.dot))
}

// greatest goes by the bytes.
func greatest(a, b sibling) int { return cmp.Compare(a.text, b.text) }

func (s siblings) exist() bool { return len(s.list) > 0 }

func (s siblings) winner(rank ranking) (text string, ok bool) {
	if !s.exist() {
		return "", false
	}
	return slices.MaxFunc(s.list, rank).text, true
}

func (s siblings) has(d Dot) bool {
	return slices.ContainsFunc(s.list, func(x sibling) bool { return x.dot == d })
}

// behind says that the horizon has passed all of them.
func (s siblings) behind(h Horizon) bool {
	return !slices.ContainsFunc(s.list, func(x sibling) bool { return !h.Settled.Has(x.dot) })
}

// settle keeps only the winner once all are behind the horizon. Without a ranking several stay as they are.
func (s siblings) settle(h Horizon, rank ranking) siblings {
	switch {
	case !s.behind(h), !s.exist(), len(s.list) == 1 && s.has(Settled):
	case len(s.list) == 1:
		s.list = []sibling{{text: s.list[0].text}}
	case rank != nil:
		s.list = []sibling{{text: slices.MaxFunc(s.list, rank).text}}
	}
	return s
}

// merge keeps what both have, and what one has and the other has not seen.
func (s siblings) merge(other siblings, m Meeting, rank ranking) (both siblings) {
	s, other, m = s.settle(m.Horizon, rank), other.settle(m.Horizon, rank), m.Within(other.replaces)
	for _, x := range s.list {
		if !m.Removed(x.dot) || other.has(x.dot) {
			both.list = append(both.list, x)
		}
	}
	for _, x := range other.list {
		if m.New(x.dot) && !s.has(x.dot) {
			both.list = append(both.list, x)
		}
	}
	slices.SortFunc(both.list, func(a, b sibling) int { return cmp.Compare(a.dot, b.dot) })
	return both
}

func (s siblings) encode(e *Encoder) {
	e.Flag(s.replaces)
	e.Count(len(s.list))
	for _, x := range s.list {
		e.Dot(x.dot)
		e.Number(uint64(x.stamp))
		e.Text(x.text)
	}
}

func anyText(string) bool { return true }

func decodeSiblings(d *Decoder, valid func(text string) bool) siblings {
	s := siblings{replaces: d.Flag()}
	d.Each(func() {
		x := sibling{d.Dot(), Stamp(d.Number(math.MaxUint64)), d.Text()}
		d.Require(!s.exist() || s.list[len(s.list)-1].dot.Site() < x.dot.Site()) // a site has seen its own
		d.Require(valid(x.text))
		s.list = append(s.list, x)
	})
	return s
}
