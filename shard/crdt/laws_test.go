package crdt_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"hyperkv/shard/crdt"
	"hyperkv/shard/crdt/crdttest"
)

var (
	stories   = flag.Uint64("stories", 200, "how many stories are told of each type")
	firstSeed = flag.Uint64("seed", 0, "that of the first story")
)

func seeds(yield func(uint64) bool) {
	count := *stories
	if testing.Short() {
		count /= 20
	}
	for seed := *firstSeed; seed < *firstSeed+count && yield(seed); seed++ {
	}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func anyName(r *rand.Rand) string { return pick(r, "x", "y") }

func amount(text string) crdt.Amount {
	a, err := crdt.ParseAmount(text)
	if err != nil {
		panic(err)
	}
	return a
}

// lawful checks a type, of whose changes every fifth is a Clear.
func lawful[V crdt.Value[V]](t *testing.T, change func(*rand.Rand, crdt.Event, V) V, show func(V) any) {
	_, keepsDots := any(*new(V)).(crdt.MultiRegister)
	for seed := range seeds {
		crdttest.Check(t, seed, crdttest.Subject[V]{
			Change: func(r *rand.Rand, e crdt.Event, _ crdt.Vector, value V) V {
				if r.IntN(5) == 0 {
					return value.Clear(e)
				}
				return change(r, e, value)
			},
			Show:      func(value V) string { return fmt.Sprint(value.Exists(), show(value)) },
			KeepsDots: keepsDots,
		})
	}
}

func TestLawsOfRegister(t *testing.T) {
	lawful(t, func(_ *rand.Rand, e crdt.Event, v crdt.Register) crdt.Register { return v.Set(e, e.Dot.String()) },
		func(v crdt.Register) any { return fmt.Sprint(v.Get()) })
}

func TestLawsOfMultiRegister(t *testing.T) {
	lawful(t, func(_ *rand.Rand, e crdt.Event, v crdt.MultiRegister) crdt.MultiRegister {
		return v.Set(e, e.Dot.String())
	},
		func(v crdt.MultiRegister) any { return v.Get() })
}

func TestLawsOfCounter(t *testing.T) {
	lawful(t, func(r *rand.Rand, e crdt.Event, v crdt.Counter) crdt.Counter {
		return v.Add(e, amount(pick(r, "1", "-3", "0.1", "1e30")))
	}, func(v crdt.Counter) any { return v.Sum() })
}

func changeCell(r *rand.Rand, e crdt.Event, v crdt.Cell) crdt.Cell {
	if r.IntN(4) == 0 {
		return v.Set(e, pick(r, "10", "2.50", "007", "text"))
	}
	return v.Add(e, amount(pick(r, "1", "-1", "0.25")))
}

func TestLawsOfCell(t *testing.T) {
	lawful(t, changeCell, func(v crdt.Cell) any { return fmt.Sprint(v.Get()) })
}

func changeSet(r *rand.Rand, e crdt.Event, v crdt.Set) crdt.Set {
	if r.IntN(2) == 0 {
		return v.Remove(e, anyName(r))
	}
	return v.Add(e, anyName(r), anyName(r))
}

func TestLawsOfSet(t *testing.T) {
	lawful(t, changeSet, func(v crdt.Set) any { return slices.Collect(v.Members) })
}

func TestLawsOfMapsInMaps(t *testing.T) {
	type inner = crdt.Map[crdt.Cell]
	lawful(t, func(r *rand.Rand, e crdt.Event, v crdt.Map[inner]) crdt.Map[inner] {
		key, field := anyName(r), anyName(r)
		switch r.IntN(6) {
		case 0:
			return v.Remove(e, key)
		case 1:
			return crdt.Entry(key, v.Get(key).Remove(e, field))
		}
		return crdt.Entry(key, crdt.Entry(field, changeCell(r, e, v.Get(key).Get(field))))
	}, func(v crdt.Map[inner]) any {
		shown := map[string]string{}
		for key, fields := range v.All {
			shown[key] = showHash(fields)
		}
		return shown
	})
}

func TestLawsOfScoredSet(t *testing.T) {
	lawful(t, func(r *rand.Rand, e crdt.Event, v crdt.ScoredSet) crdt.ScoredSet {
		switch r.IntN(5) {
		case 0:
			return v.Remove(e, anyName(r))
		case 1:
			return v.Set(e, anyName(r), r.NormFloat64())
		}
		return v.Increase(e, anyName(r), r.NormFloat64()*pick(r, 1, 1e-9, 1e20))
	}, func(v crdt.ScoredSet) any { return v.Sorted() })
}

func TestLawsOfHyperLogLog(t *testing.T) {
	lawful(t, func(r *rand.Rand, e crdt.Event, v crdt.HyperLogLog) crdt.HyperLogLog {
		return v.Add(e, strconv.Itoa(r.IntN(100)))
	}, func(v crdt.HyperLogLog) any { return v.Count() })
}

func TestLawsOfStream(t *testing.T) {
	lawful(t, func(r *rand.Rand, e crdt.Event, v crdt.Stream) crdt.Stream {
		id, _ := v.NextID(e.Dot.Site(), uint64(r.IntN(3)))
		switch kind := r.IntN(6); {
		case !v.Exists() && kind < 3:
			return v.Create(e)
		case kind == 0:
			return v.Advance(e, anyName(r), v.LastID())
		case kind == 1:
			return v.RemoveGroup(e, anyName(r))
		case kind == 2:
			return v.Remove(e, v.LastID())
		}
		return v.Add(e, id, e.Dot.String())
	}, func(v crdt.Stream) any {
		return fmt.Sprint(v.LastID(), maps.Collect(v.Entries), maps.Collect(v.Groups))
	})
}

// Besides: no site ever sees two elements in another order than any other has.
func TestLawsOfSequence(t *testing.T) {
	for seed := range seeds {
		before := map[[2]string]bool{}
		crdttest.Check(t, seed, crdttest.Subject[crdt.Sequence]{
			Change: func(r *rand.Rand, e crdt.Event, _ crdt.Vector, v crdt.Sequence) crdt.Sequence {
				from := pick(r, 0, v.Len(), r.IntN(v.Len()+1))
				to := min(from+pick(r, 0, 0, 1, 5), v.Len())
				elements := []string{e.Dot.String() + "a", e.Dot.String() + "b"}[:r.IntN(3)]
				wanted := slices.Replace(slices.Collect(v.Elements), from, to, elements...)
				for i := 1; i < len(wanted); i++ {
					before[[2]string{wanted[i-1], wanted[i]}] = true
				}
				return v.Splice(e, from, to, elements...)
			},
			Show: func(v crdt.Sequence) string {
				elements := slices.Collect(v.Elements)
				for i, later := range elements {
					for _, earlier := range elements[:i] {
						if before[[2]string{later, earlier}] {
							t.Fatalf("seed %d: %s was put before %s: %v", seed, later, earlier, elements)
						}
					}
				}
				return fmt.Sprint(elements)
			},
		})
	}
}
