package journal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"testing"

	"hyperkv/internal/frail"
	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// Syncs of files and folders fail, and the system forgets that it has not written something.
// What was committed is there all the same, and what a start has played stays, whatever the
// number of shards, and although the system had it in its memory alone.
func TestFailedWriteback(t *testing.T) {
	seeds := 1500
	if testing.Short() {
		seeds = 100
	}
	broken, refused := 0, 0
	for seed := range uint64(seeds) {
		r := rand.New(rand.NewPCG(seed, 22))
		d := frail.New()
		var failing atomic.Int32 // how many syncs are still good
		d.Fault = func(op, name string) error {
			if (op == "sync" || op == "syncdir") && failing.Load() > 0 && failing.Add(-1) == 0 {
				failing.Store(1)
				return syscall.EIO
			}
			return nil
		}
		var history []unit // of what is known to be there
		number := uint64(0)
		shards := 1 + r.IntN(3)
		for life := range 6 {
			where := fmt.Sprintf("seed %d, life %d", seed, life)
			if r.IntN(4) == 0 {
				shards = 1 + r.IntN(3)
			}
			if r.IntN(3) == 0 {
				failing.Store(int32(1 + r.IntN(12)))
			}
			w := &world{seen: map[int][]uint64{}}
			o := options(d, shards, w)
			if seed%2 == 0 {
				o.Staging = StagingOn
			}
			j, _, err := Open(o)
			failing.Store(0)
			if errors.Is(err, syscall.EIO) {
				refused++
				w = &world{seen: map[int][]uint64{}}
				j, _, err = Open(options(d, shards, w))
			}
			if err != nil || w.bad != nil {
				t.Fatalf("%s: %v, %v", where, err, w.bad)
			}
			history = check(t, where, history, w)
			var open []unit
			for range r.IntN(30) {
				var err error
				switch r.IntN(8) {
				case 0:
					if r.IntN(4) == 0 {
						failing.Store(int32(1 + r.IntN(3)))
					}
					if _, err = j.Commit(true); err == nil {
						history, open = append(history, open...), nil
					}
					failing.Store(0)
				case 1:
					err = j.logs[r.IntN(shards)].Write()
				case 2:
					err = j.logs[r.IntN(shards)].Sync()
				default:
					number++
					u := unit{number, r.Perm(shards)[:1+r.IntN(shards)*r.IntN(2)]}
					record(j, u.number, u.shards)
					open = append(open, u)
				}
				if errors.Is(err, wal.ErrBroken) {
					broken++
				} else if err != nil {
					t.Fatal(err)
				}
			}
			if r.IntN(4) == 0 {
				if err := j.Close(); err == nil {
					history, open = append(history, open...), nil
				} else if !errors.Is(err, wal.ErrBroken) {
					t.Fatal(err)
				}
			} else {
				j.halt()
			}
			for _, u := range open { // it may be there or not
				u.number |= maybe
				history = append(history, u)
			}
			if r.IntN(3) == 0 {
				d.FailWriteback()
			}
			switch r.IntN(3) {
			case 0:
				d.Forget(r)
			case 1:
				d.Crash(r)
			}
		}
	}
	if broken < seeds/4 || refused < seeds/20 {
		t.Errorf("%d syncs have failed, and %d starts", broken, refused)
	}
}

// A directory that somebody has copied is in nobody's hands but the system's: what is recorded
// in it is as durable as elsewhere, also if the system fails to write the copy.
func TestCopiedJournal(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 23))
		d, copied := frail.New(), frail.New()
		shards := 1 + r.IntN(3)
		j, _, _ := open(t, d, shards)
		units := commitUnits(t, j, shards, 0, 10)
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
		for _, dir := range []string{"journal", "journal/000001"} {
			names, err := d.List(dir)
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range names {
				name = dir + "/" + name
				text, err := disk.ReadStart(d, name, 1<<20)
				if err != nil {
					t.Fatal(err)
				}
				f, err := copied.Create(name)
				if err == nil {
					_, err = f.WriteAt(text, 0)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
		}
		if r.IntN(2) == 0 {
			copied.FailWriteback()
		}
		j, _, w := open(t, copied, shards)
		check(t, "in the copy", units, w)
		if r.IntN(2) == 0 {
			units = append(units, commitUnits(t, j, shards, 10, 15)...)
		}
		j.halt()
		copied.Crash(r)
		_, _, w = open(t, copied, shards)
		check(t, fmt.Sprintf("seed %d: after a loss of power", seed), units, w)
	}
}
