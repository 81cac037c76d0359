package object

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Naming the second set twice changes no result, but makes the merge use cursors.
func TestProbingVisitsWhatCursorsVisit(t *testing.T) {
	twins, r := colliding(8), rand.New(rand.NewPCG(1, 2))
	limits := DefaultLimits
	limits.SetListpackValue = 200
	randomSet := func() *SetView {
		members := []string{"text"}
		for size := 1 + r.IntN(probedMax); len(members) < size; {
			if member := randomText(r, 100); len(member) <= limits.SetListpackValue {
				members = append(members, member, twins[r.IntN(len(twins))])[:len(members)+1+r.IntN(2)]
			}
		}
		return new(newSet(&memberHome{}, &limits, members[:min(len(members), probedMax)]...))
	}
	visited := func(run func(*SetMerge, Visit), sets ...*SetView) (all []hashedMember) {
		m := MergeSets(len(sets))
		for i, s := range sets {
			if m.Add(s); !m.sources[i].isSmallListpack() {
				t.Fatal("a set cannot be probed")
			}
		}
		run(&m, func(e Element, hash uint32) bool { all = append(all, hashedMember{e, hash}); return len(all) < 40 })
		return all
	}
	for range 300 {
		a, b := randomSet(), randomSet()
		for _, run := range []func(*SetMerge, Visit){(*SetMerge).Intersect, (*SetMerge).Subtract} {
			if got, want := visited(run, a, b), visited(run, a, b, b); slices.CompareFunc(got, want, hashedMember.compare) != 0 {
				t.Fatalf("%v, want %v", got, want)
			}
		}
	}
}
