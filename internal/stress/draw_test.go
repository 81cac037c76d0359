//go:build linux

package stress

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	// Events begin and end within loadSeconds.
	loadSeconds = 12
	// A favoured entry has favourTimes its weight.
	favourTimes = 4
	// Each story is the one of so many candidates in which the greatest part of the pairs is new.
	candidates = 2
)

// A generator draws stories, and counts the pairs of entries that have met. Owned by one goroutine.
type generator struct {
	rand *rand.Rand
	met  map[[2]*entry]int
}

func newGenerator(seed uint64) *generator {
	return &generator{rand.New(rand.NewPCG(seed, 0)), map[[2]*entry]int{}}
}

func (s story) pairs() (all [][2]*entry) {
	for _, a := range s.choices {
		for _, b := range s.choices {
			if a.name < b.name {
				all = append(all, [2]*entry{a.entry, b.entry})
			}
		}
	}
	return all
}

// next returns a story that meets some conditions. It reports false if it finds none.
func (g *generator) next(conditions string) (story, bool) {
	var drawn []story
	for attempts := 0; len(drawn) < candidates && attempts < 20_000; attempts++ {
		if s := g.draw(); s.has(conditions) {
			drawn = append(drawn, s)
		}
	}
	if len(drawn) == 0 {
		return story{}, false
	}
	best := slices.MaxFunc(drawn, func(a, b story) int { return cmp.Compare(g.novelty(a), g.novelty(b)) })
	for _, pair := range best.pairs() {
		g.met[pair]++
	}
	return best, true
}

func (g *generator) novelty(s story) (part float64) {
	pairs := s.pairs()
	for _, pair := range pairs {
		if g.met[pair] == 0 {
			part += 1 / float64(len(pairs))
		}
	}
	return part
}

func (g *generator) draw() story {
	s := story{seed: g.rand.Uint64N(1_000_000)}
	victim := g.rand.IntN(4) // most events hit one server, so that they meet
	for _, l := range lists {
		for range l.least + g.rand.IntN(l.most-l.least+1) {
			c := choice{entry: g.pick(s, l), list: l}
			if c.entry == nil {
				break
			}
			if c.begin != nil {
				if c.server = victim; g.rand.IntN(4) == 0 {
					c.server = g.rand.IntN(4)
				}
				c.begins = g.rand.IntN(loadSeconds - 3)
				c.ends = min(c.begins+g.rand.IntN(8), loadSeconds)
			}
			s = s.with(c)
		}
	}
	return s
}

// pick returns an entry that fits the story, by weight, or nil.
func (g *generator) pick(s story, l *list) (picked *entry) {
	var sum float64
	for _, e := range l.entries {
		if s.has(e.name) || s.with(choice{entry: e, list: l}).conflict() != nil {
			continue
		}
		weight := cmp.Or(e.weight, 1)
		if slices.ContainsFunc(s.choices, func(c choice) bool { return slices.ContainsFunc(strings.Fields(c.favours), e.is) }) {
			weight *= favourTimes
		}
		if sum += weight; g.rand.Float64()*sum < weight {
			picked = e
		}
	}
	return picked
}
