package object

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"hyperkv/shard/ds"
)

func TestZSetRunsMakeWhatABuilderMakes(t *testing.T) {
	const members = 150_000 // enough for some to share a hash
	limits, r := DefaultLimits, rand.New(rand.NewPCG(1, 2))
	var arena ds.Arena
	defer arena.Close()
	f := func(score func(i int) float64, repeats bool) {
		t.Helper()
		var runs ZSetRuns
		var whole ZSetBuilder
		for i := range members {
			member := ElementOf(fmt.Appendf(nil, "%0*d", i%2*80, i))
			if repeats && i == members-1 {
				member = ElementOf([]byte("0"))
			}
			score := score(i)
			runs.Add(member, score)
			whole.Add(member, score)
		}
		if len(runs.runs) < 2 || runs.builder.Bytes() > runBytes+200 {
			t.Fatalf("%d runs, and %d bytes in the builder", len(runs.runs), runs.builder.Bytes())
		}
		h := &zsetHome{arena: &arena}
		h.encoding, h.root = runs.Root(&limits)
		if twice := runs.Fill(h, &limits); twice != repeats {
			t.Fatalf("twice is %v", twice)
		} else if twice {
			return
		}
		z, rank := ZSetOf(h, &limits), 0
		z.check()
		whole.Each(func(member Element, score float64) {
			z.Range(rank, rank, false, func(got Element, gotScore float64) bool {
				if !got.Is(member) || gotScore != score {
					t.Fatalf("another member has the rank %d", rank)
				}
				return true
			})
			if was, existed := z.Add(member.Bytes(nil), score); !existed || was != score {
				t.Fatalf("the member of rank %d is not found", rank)
			}
			rank++
		})
	}
	f(func(i int) float64 { return float64(-i) }, false)
	f(func(int) float64 { return float64(r.IntN(1000)) }, false)
	f(func(i int) float64 { return float64(i) }, true)
}
