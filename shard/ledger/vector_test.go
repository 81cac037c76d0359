package ledger

import (
	"math/rand/v2"
	"slices"
	"testing"
)

const modelNumbers = 12

// modelDots are all dots that the vectors of these tests can have.
var modelDots = func() (all []Dot) {
	for site := range uint8(2) {
		for life := range uint8(3) {
			for number := range uint64(modelNumbers) {
				all = append(all, DotOf(WriterOf(site+1, life), number+1))
			}
		}
	}
	return all
}()

// anyVector returns a vector, and the spans that were added to it.
func anyVector(r *rand.Rand) (v Vector, added []Span) {
	for range r.IntN(6) {
		last := modelDots[r.IntN(len(modelDots))]
		added = append(added, Span{After: r.Uint64N(last.Number()), Last: last})
		v.Add(added[len(added)-1])
	}
	return v, added
}

func TestVectorsAreSetsOfDots(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		a, added := anyVector(r)
		b, _ := anyVector(r)
		both, covers := a.Intersection(b), true
		for _, d := range modelDots {
			if a.Has(d) != slices.ContainsFunc(added, func(s Span) bool { return s.has(d) }) || both.Has(d) != (a.Has(d) && b.Has(d)) {
				t.Fatalf("%v: %v of %v, and %v in common with %v", d, a, added, both, b)
			}
			covers = covers && (a.Has(d) || !b.Has(d))
		}
		if a.Covers(b) != covers {
			t.Fatalf("%v covers %v: want %v", a, b, covers)
		}
		wide := slices.Clone(a)
		wide.Widen()
		in := Reader{Bytes: a.AppendWidened(a.Append(nil))}
		if exact, widened := in.Vector(nil), in.Vector(nil); in.Err() != nil || !slices.Equal(exact, a) || !widened.Covers(wide) || !wide.Covers(widened) {
			t.Fatalf("%v is read as %v, and %v as %v: %v", a, exact, wide, widened, in.Err())
		}
	}
}

func TestBridgeBoundsTheSpansOfASite(t *testing.T) {
	var v Vector
	for start := uint64(1); start <= 100; start++ {
		v.Add(Span{After: 10 * start, Last: DotOf(WriterOf(1, uint8(1+start%5)), 10*start+1)})
		v.Bridge(1, 3)
	}
	has := func(life uint8, number uint64) bool { return v.Has(DotOf(WriterOf(1, life), number)) }
	if len(v) != 4 || !has(2, 11) || has(2, 10) || !has(1, 1001) || has(1, 995) {
		t.Errorf("%v", v)
	}
}
