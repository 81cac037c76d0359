package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"hyperkv/internal/effect"
	"hyperkv/internal/frail"
	"hyperkv/persist/wal"
)

// The process ends after any number of the records of a unit. The unit is then there whole or not at all, and the
// journal goes on.
func TestKillBetweenParts(t *testing.T) {
	all := []int{0, 1, 2, 3}
	for _, split := range []bool{false, true} {
		for stores := range len(all) + 1 {
			d := frail.New()
			j, _, _ := openWith(t, d, len(all), nil, StagingOn)
			j.halt()
			record(j, 1, all)
			left := stores
			d.Fault = func(_, name string) error { // the process is gone, and does nothing more
				if !strings.HasSuffix(name, headsName) {
					left--
				}
				if left < 0 {
					return errors.New("killed")
				}
				return nil
			}
			recordEither(j, 2, all, split)
			d.Fault = nil
			j, found, w := open(t, d, len(all))
			want, dropped := "map[0:[1] 1:[1] 2:[1] 3:[1]]", stores
			if stores == len(all) {
				want, dropped = "map[0:[1 2] 1:[1 2] 2:[1 2] 3:[1 2]]", 0
			}
			if fmt.Sprint(w.seen) != want || len(found.Dropped) != dropped {
				t.Fatalf("split %v, after %d records: %v, %+v", split, stores, w.seen, found)
			}
			record(j, 3, all)
			killed(t, j)
			j, _, again := open(t, d, len(all))
			j.halt()
			for _, s := range all {
				if fmt.Sprint(again.seen[s]) != fmt.Sprint(append(w.seen[s], 3)) {
					t.Fatalf("split %v, after %d records: the second start has %v", split, stores, again.seen)
				}
			}
		}
	}
}

// A cut may lie before the links that are held in memory, and reach another log only in a second step.
func TestCutBeforeTheLinksInMemory(t *testing.T) {
	d := frail.New()
	o := (&counter{}).options("journal")
	o.Disk, o.Shards, o.SegmentBytes, o.Policy = d, 4, 0, Never
	j, _, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	j.halt()
	writeUnordered(t, j)
	part := func(shards ...int) {
		var parts []Part
		for _, s := range shards {
			parts = append(parts, Part{Shard: s, Effects: []effect.Effect{{Args: [][]byte{{'x'}}}}})
		}
		j.RecordSplit(parts)
	}
	part(1, 2)
	part(2, 3)
	part(0, 3) // log 3 is cut here, since log 0 is never written
	part(2, 3)
	for range linksMax + 1 {
		part(1, 2)
	}
	for _, l := range j.logs[1:] {
		if err := l.Write(); err != nil {
			t.Fatal(err)
		}
	}
	found, err := Replay(o)
	want := fmt.Sprint([]DroppedTail{{1, 1, 2, linksMax + 1}, {1, 2, 3, linksMax + 2}, {1, 3, 2, 2}})
	if err != nil || found.Effects != 4 || fmt.Sprint(found.Dropped) != want {
		t.Errorf("%+v, %v; want 4 effects and %s", found, err, want)
	}
}

// Records with right checksums that no HyperKV writes are refused: they cause no panic and no endless wait.
func TestLinksThatMakeNoSense(t *testing.T) {
	kinds := []wal.Kind{kindShared, kindPart, kindJoint, kindMarker}
	refused := 0
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 30))
		d, shards := frail.New(), 1+r.IntN(3)
		j, _, _ := open(t, d, shards)
		for log := range shards {
			for range 1 + r.IntN(2) {
				kind := kinds[1+r.IntN(3)-r.IntN(20)/19]
				p := binary.AppendUvarint(nil, r.Uint64N(3))
				switch kind {
				case kindJoint:
					p = append(p, byte(2+r.IntN(2)), 0)
				case kindMarker:
					p = append(p, byte(r.IntN(4)), byte(1+r.IntN(2)))
				default:
					p = append(p, 0)
				}
				j.logs[log].Append(kind, uint16((log+1)%shards+r.IntN(20)/19), p)
			}
		}
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
		if _, err := Replay(options(d, shards, &world{})); errors.Is(err, errUnitsDisagree) {
			refused++
		} else if err != nil && !errors.Is(err, errFormat) {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	if refused < 50 {
		t.Errorf("only %d journals had logs that wait in vain", refused)
	}
}
