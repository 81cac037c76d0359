package journal

import (
	"errors"
	"syscall"
	"testing"

	"hyperkv/internal/frail"
	"hyperkv/persist/wal"
)

const firstSegment = "journal/000001/wal-0000-00000000000000000001.log"

// killedWith leaves a journal whose first log has 1000 units in one segment that has grown, and returns the options.
// The journal is synced so many times, after equal parts of the units.
func killedWith(t *testing.T, shards, syncs int) (*frail.Disk, Options, *world) {
	d, w := frail.New(), &world{seen: map[int][]uint64{}}
	o := options(d, shards, w)
	o.Policy, o.SegmentBytes, o.Boot = Never, 0, "first"
	j, _, err := Open(o)
	must(t, err)
	j.halt()
	for n := 1; n <= 1000; n++ {
		if record(j, uint64(n), []int{0}); syncs > 0 && n%(1000/syncs) == 0 {
			must(t, j.Sync())
		}
	}
	must(t, j.write())
	return d, o, w
}

// wantRepairable requires that a journal is refused, and opens after a repair with some of its units.
func wantRepairable(t *testing.T, o Options, w *world, length int64) {
	t.Helper()
	_, _, err := Open(o)
	if _, damaged := errors.AsType[*wal.DamageError](err); !damaged {
		t.Fatalf("%d logs, truncated to %d: %v", o.Shards, length, err)
	}
	_, err = Check(o, true)
	must(t, err)
	for range 2 {
		clear(w.seen)
		j, _, err := Open(o)
		must(t, errors.Join(err, w.bad))
		if j.halt(); len(w.seen[0]) == 0 || len(w.seen[0]) >= 1000 {
			t.Fatalf("truncated to %d: %d units are left", length, len(w.seen[0]))
		}
	}
}

// The lengths lie inside records, inside their headers, and between them.
func TestTruncatedLogIsRefused(t *testing.T) {
	for _, shards := range []int{1, 2} {
		for _, from := range []int64{4096, 120<<10 + 1} {
			for length := from; length < from+360; length += 24 {
				d, o, w := killedWith(t, shards, 0)
				d.Cut(firstSegment, length)
				o.Boot = "second"
				wantRepairable(t, o, w, length)
			}
		}
	}
}

// A power loss may take back the growth of a file, unless that was synced.
func TestLogTruncatedToWholeBlocks(t *testing.T) {
	const length = 120 << 10
	d, o, w := killedWith(t, 1, 0)
	d.Cut(firstSegment, length)
	rebooted := o
	rebooted.Boot = "second"
	if found, err := Replay(rebooted); err != nil || len(found.Cut) != 1 {
		t.Errorf("after a power loss: %+v, %v", found, err)
	}
	wantRepairable(t, o, w, length)

	d, o, w = killedWith(t, 2, 10)
	d.Cut(firstSegment, length)
	o.Boot = "second"
	wantRepairable(t, o, w, length)
}

func TestLogWithoutSomeOfItsZerosIsWhole(t *testing.T) {
	d, o, w := killedWith(t, 1, 0)
	f, err := d.Open(firstSegment)
	must(t, err)
	size, _ := f.Size()
	d.Cut(firstSegment, size-1001)
	j, _, err := Open(o)
	must(t, err)
	if j.halt(); len(w.seen[0]) != 1000 {
		t.Errorf("%d units are left", len(w.seen[0]))
	}
}

// Records of 64 bytes end at each block.
func TestLogTruncatedBetweenRecords(t *testing.T) {
	for units, length := range map[int]int64{4000: 120 << 10, (96<<10)/64 - 1: 0} {
		d := frail.New()
		o := Options{Disk: d, Dir: "journal", Shards: 1, Boot: "first", SegmentBytes: 1 << 20}
		j, _, err := Open(o)
		must(t, err)
		j.halt()
		if length == 0 { // the log is not truncated, and would fill its first room exactly
			d.Fault = func(op, _ string) error { return map[string]error{"reserve": syscall.ENOSPC}[op] }
		}
		for range units {
			j.logs[0].Append(wal.KindFirst, 0, make([]byte, 40))
			_ = j.logs[0].Write() // the last record may find no room
		}
		if length > 0 {
			d.Cut(firstSegment, length)
		}
		_, err = wal.Check(j.begun(j.meta.Load().last(), 0), nil, nil)
		if _, damaged := errors.AsType[*wal.DamageError](err); damaged != (length > 0) {
			t.Errorf("%d records, truncated to %d: %v", units, length, err)
		}
	}
}
