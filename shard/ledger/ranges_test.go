package ledger

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// The model has a vector for each range.
func TestAheadSaysWhatEachRangeHasSeen(t *testing.T) {
	within := func(key, member string) Bound {
		return Bound{7, string(AppendPosition(nil, 0, []byte(key), []byte(member)))}
	}
	bounds := []Bound{{}, {Range: 1}, {Range: 7}, within("k", "a"), within("k", "b"), within("key", "a"), {Range: 8}, {Range: 900}, End}
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 1))
		const pieces = 8
		var model [pieces]Vector
		var ahead Ahead
		var common Vector
		for step := range uint64(30) {
			from := random.IntN(pieces)
			to := from + 1 + random.IntN(pieces-from)
			seen := Vector{{Last: DotOf(WriterOf(uint8(1+random.IntN(2)), 0), 1+step/2+random.Uint64N(5))}}
			ahead.Add(Ranges{bounds[from], bounds[to]}, seen, &common)
			if len(ahead) > 0 {
				ahead = (&Reader{Bytes: ahead.Append(nil)}).Ahead()
			}
			for i := from; i < to; i++ {
				model[i].AddAll(seen)
			}
			all := model[0]
			for i, want := range model {
				further, _ := ahead.At(bounds[i])
				got := slices.Clone(common)
				if got.AddAll(further); !slices.Equal(got, want) {
					t.Fatalf("seed %d: piece %d has seen %v, want %v", seed, i, got, want)
				}
				all = all.Intersection(want)
			}
			if isFlat := !slices.ContainsFunc(model[:], func(v Vector) bool { return !all.Covers(v) }); !slices.Equal(common, all) || isFlat != (ahead == nil) {
				t.Fatalf("seed %d: all have seen %v, want %v, with the leads %v", seed, common, all, ahead)
			}
		}
	}
}
