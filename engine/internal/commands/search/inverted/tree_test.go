package inverted

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"hyperkv/internal/search/schema"
	"hyperkv/internal/testkit"
)

func TestTreeAgreesWithAMap(t *testing.T) {
	for name, random := range map[string]func(r *rand.Rand, step int) pair{
		"postings":   func(r *rand.Rand, _ int) pair { return pair{uint64(r.IntN(20)), r.Uint32N(3000)} },
		"far apart":  func(r *rand.Rand, _ int) pair { return pair{r.Uint64() >> r.IntN(64), r.Uint32() >> r.IntN(32)} },
		"ascending":  func(_ *rand.Rand, step int) pair { return pair{uint64(step / 3), uint32(step)} },
		"descending": func(_ *rand.Rand, step int) pair { return pair{math.MaxUint64 - uint64(step)<<40, math.MaxUint32} },
	} {
		t.Run(name, func(t *testing.T) {
			r, model := rand.New(rand.NewPCG(testkit.Seed(t), 0)), map[pair]bool{}
			p := NewPart(NewLayout(new(schema.Index)), 0)
			defer p.Close()
			tree := &p.words
			check := func() {
				t.Helper()
				for p.Compact() {
				}
				want := slices.SortedFunc(maps.Keys(model), comparePairs)
				from := random(r, r.IntN(1000))
				at, _ := slices.BinarySearchFunc(want, from, comparePairs)
				var got []pair
				for c := tree.seek(from); c.tree != nil; c.next() {
					got = append(got, c.pair)
				}
				if !slices.Equal(got, want[at:]) || tree.count != len(want) {
					t.Fatalf("%d of %d pairs from %v on, want %d of %d", len(got), tree.count, from, len(want)-at, len(want))
				}
				if n := tree.estimate(0, math.MaxUint64); n < len(want)/2 || n > 2*len(want) {
					t.Fatalf("%d pairs are estimated as %d", len(want), n)
				}
			}
			var added []pair
			for step := range testkit.Size(200_000, 30_000) {
				q := random(r, step)
				if tree.insert(q) == model[q] {
					t.Fatalf("insert of %v", q)
				}
				if model[q], added = true, append(added, q); step%10_000 == 0 {
					check()
				}
			}
			r.Shuffle(len(added), func(i, j int) { added[i], added[j] = added[j], added[i] })
			for step, q := range added {
				if tree.remove(q) != model[q] {
					t.Fatalf("remove of %v", q)
				}
				if delete(model, q); step%5000 == 0 {
					check()
				}
				if len(model) == 1000 && tree.leaves > 250 {
					t.Fatalf("1,000 pairs have %d leaves", tree.leaves)
				}
			}
			if check(); p.Bytes() != 0 {
				t.Errorf("an empty tree takes %d bytes", p.Bytes())
			}
		})
	}
}

func TestEstimateCountsARangeThatIsNoLongerThanALeaf(t *testing.T) {
	p := NewPart(NewLayout(new(schema.Index)), 0)
	defer p.Close()
	const highs = 200
	for high := range uint64(highs) {
		for low := range uint32(high) {
			p.words.insert(pair{high, low})
		}
	}
	for high := range uint64(highs) {
		if n := p.words.estimate(high, high); n != int(high) {
			t.Fatalf("%d pairs are estimated as %d", high, n)
		}
	}
}

func comparePairs(a, b pair) int {
	switch {
	case a.less(b):
		return -1
	case b.less(a):
		return 1
	}
	return 0
}
