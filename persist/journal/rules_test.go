package journal

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"hyperkv/internal/frail"
	"hyperkv/persist/disk"
)

// After a power loss each shard replays a prefix of its units, with everything that was synced on all logs. Later
// starts, which find a new generation behind the cut, replay the same.
func TestCutReachesFixedPoint(t *testing.T) { eachFormat(t, testCutReachesFixedPoint) }

func testCutReachesFixedPoint(t *testing.T, f format) {
	const seeds = 400
	spread := 0 // histories in which a cut has reached a log that had no part in the first lost unit
	for seed := range uint64(seeds) {
		r := rand.New(rand.NewPCG(seed, 29))
		d, shards := frail.New(), 2+r.IntN(5)
		j, _, _ := openAs(t, d, shards, nil, f)
		j.halt()
		recorded, synced := map[int][]uint64{}, map[int][]uint64{}
		for number := range uint64(40) {
			with := r.Perm(shards)[:1+r.IntN(2)]
			recordEither(j, number+1, with, number%2 == 0)
			for _, s := range with {
				recorded[s] = append(recorded[s], number+1)
			}
			err := j.logs[r.IntN(shards)].Sync()
			if number == 10 {
				err, synced = j.Sync(), cloneSeen(recorded)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		d.Crash(r)

		replayed := &world{seen: map[int][]uint64{}}
		if _, err := Replay(options(d, shards, replayed)); err != nil {
			t.Fatal(err)
		}
		j, found, first := open(t, d, shards)
		for s := range shards {
			if seen := first.seen[s]; len(seen) < len(synced[s]) || !slices.Equal(seen, recorded[s][:len(seen)]) {
				t.Fatalf("seed %d: shard %d has recorded %d, synced %d, and replays %d", seed, s, recorded[s], synced[s], seen)
			}
		}
		if len(found.Dropped) > 1 {
			spread++
		}
		j.halt()
		d.Crash(r)
		j, _, second := open(t, d, shards)
		j.halt()
		if !reflect.DeepEqual(first.seen, second.seen) || !reflect.DeepEqual(first.seen, replayed.seen) {
			t.Fatalf("seed %d: Replay gives %v, the first start %v, the second %v", seed, replayed.seen, first.seen, second.seen)
		}
	}
	if spread < seeds/20 {
		t.Errorf("only %d of %d histories have cut more than one log", spread, seeds)
	}
}

func TestDroppingAGenerationKeepsForeignFiles(t *testing.T) {
	o := options(disk.OS{}, 2, &world{})
	o.Dir = t.TempDir()
	j, _, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	notes := filepath.Join(o.Dir, "000001", "notes.txt")
	if err := os.WriteFile(notes, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	behind, err := After(o.Disk, o.Dir)
	if err == nil {
		err = DropClosed(o.Disk, o.Dir, *behind)
	}
	if left, _ := filepath.Glob(filepath.Join(o.Dir, "000001", "*")); err != nil || !slices.Equal(left, []string{notes}) {
		t.Errorf("left are %q, %v", left, err)
	}
}

func TestAPositionOfAnotherJournalDropsNothing(t *testing.T) {
	d := frail.New()
	j, _, _ := open(t, d, 2)
	units := commitUnits(t, j, 2, 0, 100)
	other := j.Position()
	other.Identity = "0123456789abcdef"
	if err := errors.Join(j.DropBefore(other), j.Close()); err != nil {
		t.Fatal(err)
	}
	j, _, w := open(t, d, 2)
	defer j.halt()
	check(t, "after the drop", units, w)
}
