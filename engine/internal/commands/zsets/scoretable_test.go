package zsets

import (
	"fmt"
	"maps"
	"testing"

	"hyperkv/shard/object"
)

// countedInput is an input that counts how it is read.
type countedInput struct {
	scores          map[string]float64
	walks, searches int
}

// newCountedInput has texts, integers and the empty member, for the multiples of step.
func newCountedInput(size, step int) *countedInput {
	in := &countedInput{scores: map[string]float64{"": 0.5}}
	for i := step; len(in.scores) < size; i += step {
		in.scores[[]string{"", "m:", "0", "-"}[i%4]+fmt.Sprint(i)] = float64(i * step)
	}
	return in
}

func (in *countedInput) each(visit func(object.Element, float64) bool) {
	in.walks++
	for member, score := range in.scores {
		packed, _ := object.Unpack(object.ElementOf([]byte(member)).AppendPacked(nil))
		if !visit(packed, score) {
			return
		}
	}
}

func (in *countedInput) score(member []byte) (float64, bool) {
	in.searches++
	score, ok := in.scores[string(member)]
	return score, ok
}

func TestInputGetsATableWhereThatPays(t *testing.T) {
	f := func(firstSize, otherSize int, tabulated bool) {
		t.Helper()
		first, other := newCountedInput(firstSize, 1), newCountedInput(otherSize, 3)
		common, apart := map[string]float64{}, map[string]float64{}
		for member, score := range first.scores {
			if more, ok := other.scores[member]; ok {
				common[member] = score + more
			} else {
				apart[member] = score
			}
		}
		check := func(run func(*combination, func(object.Element, float64) bool), want map[string]float64) {
			t.Helper()
			p := combination{aggregate: sum, inputs: []input{{weight: 1, size: firstSize, scored: first}, {weight: 1, size: otherSize, scored: other}}}
			got := map[string]float64{}
			other.walks, other.searches = 0, 0
			run(&p, func(member object.Element, score float64) bool {
				got[string(member.Append(nil))] = score
				return true
			})
			if !maps.Equal(got, want) {
				t.Errorf("the result has %d members, want %d, or other scores", len(got), len(want))
			}
			if tabulated && (other.walks != 1 || other.searches > firstSize/8) || !tabulated && other.walks != 0 {
				t.Errorf("the second input was walked %d times and searched %d times", other.walks, other.searches)
			}
		}
		check((*combination).inter, common)
		check((*combination).diff, apart)
	}
	f(1000, 2000, true)
	f(20, 20, true) // in the memory of the larger table
	f(5, 5, false)
	f(100, 2000, false)
	f(tabulatedMax/2, tabulatedMax+1, false)
}
