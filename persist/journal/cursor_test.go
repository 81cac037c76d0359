package journal

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"hyperkv/internal/effect"
	"hyperkv/internal/frail"
)

// A stepPlayer plays into a world, puts off each unit until the next comes, and calls applied behind each unit.
type stepPlayer struct {
	Player
	applied func()
	pending func() error
}

func (p *stepPlayer) PlayStep(effects []effect.Effect, shared bool, step Step) error {
	if err := p.Finish(); err != nil {
		return err
	}
	var kept []effect.Effect
	for _, e := range effects {
		kept = append(kept, effect.Effect{Database: e.Database, Args: [][]byte{slices.Clone(e.Args[0]), slices.Clone(e.Args[1]), slices.Clone(e.Args[2])}})
	}
	if p.pending = func() error { return step.Apply(func() error { return p.Play(kept, shared) }) }; shared {
		return p.Finish()
	}
	return nil
}

func (p *stepPlayer) Finish() error {
	pending := p.pending
	if p.pending = nil; pending == nil {
		return nil
	}
	defer p.applied()
	return pending()
}

// positionsOfReplay replays the files of an open journal, and returns what a checkpoint behind each unit would hold.
func positionsOfReplay(t *testing.T, o Options) (all []snapshot) {
	cursor, err := NewCursor(o)
	must(t, err)
	w := &world{seen: map[int][]uint64{}}
	var mu sync.Mutex
	o.Cursor, o.Player = cursor, func(log, _ int, _ bool) Player {
		return &stepPlayer{Player: w.player(log, 0, false), applied: func() {
			at, _ := cursor.Pause() // no unit fails
			defer cursor.Resume()
			mu.Lock()
			defer mu.Unlock()
			all = append(all, snapshot{*at, cloneSeen(w.seen)})
		}}
	}
	_, err = Replay(o)
	must(t, errors.Join(err, w.bad))
	return all
}

// The power fails, and fails again in the middle of the replay. From each position of that replay, the next one ends with
// what the first would have ended with.
func TestAReplayResumesFromItsCursor(t *testing.T) {
	seeds, halves, dropped := 200, 0, 0
	for seed := range uint64(seeds) {
		r, d := rand.New(rand.NewPCG(seed, 61)), frail.New()
		staging, number := Staging(r.IntN(2))*StagingOn, uint64(0)
		parts := map[uint64]int{}
		for range 1 + r.IntN(3) {
			shards := 1 + r.IntN(4)
			j, _, _ := openWith(t, d, shards, nil, staging)
			for range r.IntN(25) {
				number++
				on := r.Perm(shards)[:1+r.IntN(shards)]
				recordEither(j, number, on, number%2 == 0)
				switch parts[number] = len(on); r.IntN(8) {
				case 0:
					_, err := j.Commit(true)
					must(t, err)
				case 1:
					must(t, j.logs[r.IntN(shards)].Sync())
				}
			}
			if j.halt(); r.IntN(2) == 0 {
				d.Crash(r)
			}
		}
		shards := 1 + r.IntN(4)
		j, found, whole := openWith(t, d, shards, nil, staging)
		dropped += len(found.Dropped)
		positions := positionsOfReplay(t, options(d, shards, whole))
		j.halt()
		d.Crash(r)
		if len(positions) != int(found.Units) {
			t.Fatalf("seed %d: %d steps for %d units", seed, len(positions), found.Units)
		}
		for _, s := range positions {
			w, counted := &world{seen: cloneSeen(s.seen)}, map[uint64]int{}
			o := options(d, shards, w)
			o.From = &s.at
			_, err := Replay(o)
			if err != nil || !maps.EqualFunc(w.seen, whole.seen, slices.Equal) {
				t.Fatalf("seed %d, from %v: %v\n%v\nwant %v", seed, s.at, err, w.seen, whole.seen)
			}
			for _, number := range slices.Concat(slices.Collect(maps.Values(s.seen))...) {
				counted[number]++
			}
			for number, count := range counted {
				if count < parts[number] && number%2 != 0 {
					t.Fatalf("seed %d: %v lies inside the joint unit %d", seed, s.at, number)
				} else if count < parts[number] {
					halves++
				}
			}
		}
	}
	if halves < seeds || dropped == 0 {
		t.Errorf("%d positions lay inside split units, and %d logs have dropped units", halves, dropped)
	}
}

// A unit that fails may be half applied, so no position fits the dataset any more.
func TestACursorHasNoPositionBehindAFailure(t *testing.T) {
	cursor, cause := &Cursor{at: &Position{Next: []uint64{1, 1}}}, errors.New("rejected")
	if err := (Step{cursor: cursor, record: place{0, 1}}).Apply(func() error { return cause }); err != cause {
		t.Fatal(err)
	}
	if at, err := cursor.Pause(); err == nil {
		t.Fatalf("the position is %v", at)
	}
	if err := (Step{cursor: cursor, record: place{1, 1}}).Apply(func() error { return nil }); err == nil {
		t.Error("another log goes on")
	}
}

func TestNoCursorWhereRulesDependOnEarlierRecords(t *testing.T) {
	f := func(first generation, from int, want bool) {
		t.Helper()
		d := frail.New()
		first.Number, first.Shards = 1, 1
		m := &meta{Version: orderedVersion, Identity: "0000000000000001", Generations: []generation{first, {Number: 2, Shards: 1, Linked: true}}}
		must(t, m.write(d, "journal"))
		cursor, err := NewCursor(Options{Disk: d, Dir: "journal", From: &Position{Identity: m.Identity, Generation: from, Next: []uint64{1}}})
		if must(t, err); (cursor != nil) != want {
			t.Errorf("%+v from generation %d: %v", first, from, cursor)
		}
	}
	f(generation{Linked: true}, 1, true)
	f(generation{}, 1, false)
	f(generation{}, 2, true)
	f(generation{Linked: true, Gap: true}, 1, true)
	f(generation{Linked: true, Gap: true}, 2, true)
}

// A replay that is resumed behind the generation with the gap still skips what needs the lost records. New writes are not skipped.
func TestAGapOutlastsItsGeneration(t *testing.T) {
	d := frail.New()
	for _, shards := range []int{1, 2} {
		j, _, _ := open(t, d, shards)
		must(t, j.Close())
	}
	o := options(d, 2, &world{})
	o.Resumable = true
	must(t, MarkGap(o))
	j, _, err := Open(o)
	must(t, err)
	inUse := j.Position()
	must(t, j.Close())
	m, err := readMeta(d, o.Dir)
	must(t, err)
	for index, want := range map[int]bool{1: true, len(m.Generations) - 1: false} {
		o.From = &Position{Identity: inUse.Identity, Generation: m.Generations[index].Number, Next: []uint64{1, 1}}
		if len(m.Generations) != 3 || o.rules(m, index).behindGap != want {
			t.Errorf("generation %d of %+v", index+1, m.Generations)
		}
	}
}
