package engine

import (
	"errors"
	"slices"
	"strconv"
	"testing"

	"hyperkv/internal/effect"
	"hyperkv/shard"
)

// longBatch sets each of 100 keys again and again, and returns the keys with their last values.
func longBatch() (changes []effect.Effect, keys, values []string) {
	for i := range 3*plannedMax + 50 {
		key, value := "k"+strconv.Itoa(i%100), strconv.Itoa(i)
		if i%plannedMax < 2 || i%plannedMax == plannedMax-1 { // at the ends of each plan
			key = "edge" + value
		}
		if at := slices.Index(keys, key); at >= 0 {
			values[at] = value
		} else {
			keys, values = append(keys, key), append(values, value)
		}
		changes = append(changes, effect.Effect{Args: [][]byte{[]byte("SET"), []byte(key), []byte(value)}})
	}
	return changes, keys, values
}

func TestLongBatchIsAppliedWholeAndLeavesLittleMemory(t *testing.T) {
	changes, keys, values := longBatch()
	repeating := func(repeat func(*Applier, *shard.Call, []effect.Effect) error) func(*Applier) error {
		return func(a *Applier) (err error) {
			a.e.Shards.NewExclusive().Run(false, func(c *shard.Call) { err = repeat(a, c, changes) })
			return err
		}
	}
	for name, apply := range map[string]func(*Applier) error{
		"follower":          repeating((*Applier).Repeat),
		"parallel follower": repeating((*Applier).RepeatInParallel),
		"replica":           func(a *Applier) error { return a.Apply(changes, func() {}) },
	} {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, Options{}, onShards(4))
			a := e.NewApplier()
			if err := apply(a); err != nil {
				t.Fatal(err)
			}
			if have := valuesOf(e, keys, func() {}); !slices.Equal(have, values) {
				t.Errorf("the keys have %q, want %q", have, values)
			}
			if kept := max(cap(a.commands), cap(a.scratch.keys), cap(a.scratch.hashes)); kept > 2*plannedMax {
				t.Errorf("the applier keeps memory for %d changes", kept)
			}
		})
	}
}

func TestLongBatchWithAnUnknownCommandChangesNothing(t *testing.T) {
	changes, keys, _ := longBatch()
	changes = append(changes, effect.Effect{})
	e := newEngine(t, Options{}, onShards(1))
	var err error
	e.Shards.NewExclusive().Run(false, func(c *shard.Call) { err = e.NewApplier().Repeat(c, changes) })
	if have := valuesOf(e, keys[:1], func() {}); !errors.Is(err, ErrNotApplied) || have[0] != "" {
		t.Errorf("the first key has %q after the error %v", have[0], err)
	}
}

func TestParallelFollowerPlansALongBatchInParts(t *testing.T) {
	changes, _, _ := longBatch()
	a := newEngine(t, Options{}, onShards(4)).NewApplier()
	if barrier := a.planRepeats(changes, 1); barrier != 1+plannedMax || len(a.parallel.steps) != plannedMax {
		t.Errorf("a plan has %d steps and ends at change %d of %d", len(a.parallel.steps), barrier, len(changes))
	}
}
