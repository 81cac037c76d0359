package inverted

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"hyperkv/internal/search/text"
	"hyperkv/internal/testkit"
)

func (p *Part) allPostings(t term) (all []posting) {
	for from, hasNext := (posting{}), true; hasNext; {
		var run []byte
		run, from, hasNext = p.runAt(t, from)
		for a, at := (posting{}), 0; at < len(run); all = append(all, a) {
			a, at = nextPosting(run, at, a.document)
		}
	}
	return all
}

func TestPostingsAgreeWithAMap(t *testing.T) {
	type place struct{ term, document, field uint32 }
	for name, random := range map[string]func(r *rand.Rand, step uint32) place{
		"dense":       func(r *rand.Rand, _ uint32) place { return place{r.Uint32N(5), r.Uint32N(3000), r.Uint32N(2)} },
		"far apart":   func(r *rand.Rand, _ uint32) place { return place{r.Uint32N(5), r.Uint32() >> (1 + r.IntN(31)), 0} },
		"many fields": func(r *rand.Rand, _ uint32) place { return place{r.Uint32N(3), r.Uint32N(8), r.Uint32N(1024)} },
		"many terms":  func(r *rand.Rand, _ uint32) place { return place{r.Uint32N(5000), r.Uint32N(100), 0} },
		"ascending":   func(r *rand.Rand, step uint32) place { return place{r.Uint32N(5), step / 2, step % 2} },
		"descending":  func(r *rand.Rand, step uint32) place { return place{r.Uint32N(5), 1<<20 - step, 0} },
	} {
		t.Run(name, func(t *testing.T) {
			f, r, model := newFixture(t), rand.New(rand.NewPCG(testkit.Seed(t), 0)), map[place]uint32{}
			intern := func(n uint32) term {
				name := strconv.AppendUint(nil, uint64(n), 10)
				return f.intern(wordSpace, text.Unstemmed, name, hashIn(wordSpace, name))
			}
			set := func(at place, count uint32) {
				number := intern(at.term).number()
				f.setPosting(f.termOf(number), posting{at.document, at.field, count})
				if model[at] = count; count == 0 {
					delete(model, at)
					f.dropIfUnused(number)
				}
			}
			check := func() {
				t.Helper()
				for f.Compact() {
				}
				want := map[uint32][]posting{}
				for _, at := range slices.SortedFunc(maps.Keys(model), func(a, b place) int {
					return cmp.Or(cmp.Compare(a.document, b.document), cmp.Compare(a.field, b.field))
				}) {
					want[at.term] = append(want[at.term], posting{at.document, at.field, model[at]})
				}
				for n, postings := range want {
					if got := f.allPostings(intern(n)); !slices.Equal(got, postings) {
						t.Fatalf("term %d has %d postings, want %d", n, len(got), len(postings))
					}
				}
				if int(f.dictionary.terms) != len(want) {
					t.Fatalf("%d terms, want %d", f.dictionary.terms, len(want))
				}
			}
			var added []place
			for step := range uint32(testkit.Size(100_000, 15_000)) {
				added = append(added, random(r, step))
				if set(added[step], 1+r.Uint32N(1<<r.IntN(12))); step%5000 == 0 {
					check()
				}
			}
			r.Shuffle(len(added), func(i, j int) { added[i], added[j] = added[j], added[i] })
			for step, at := range added {
				if set(at, 0); step%2500 == 0 {
					check()
				}
			}
			if check(); f.Bytes() != 0 || f.tailBytes != 0 {
				t.Errorf("no postings take %d bytes, and %d in tails", f.Bytes(), f.tailBytes)
			}
		})
	}
}
