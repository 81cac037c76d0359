package wal

import (
	"errors"
	"math/rand/v2"
	"syscall"
	"testing"

	"hyperkv/internal/frail"
)

// Syncs fail, also those of the system with nobody who asks, and then the medium lacks what
// readers see. Whatever a log has replayed is durable once it is open all the same, and what
// had reached the kernel is replayed as long as that has it. Nothing of it ever reads as damage.
func TestFailedWriteback(t *testing.T) {
	seeds := 3000
	if testing.Short() {
		seeds = 400
	}
	broken, refused := 0, 0
	for seed := range uint64(seeds) {
		r := rand.New(rand.NewPCG(seed, 21))
		d := frail.New()
		failing := false
		d.Fault = func(op, name string) error {
			if failing && op == "sync" {
				return syscall.EIO
			}
			return nil
		}
		var last uint64 // number of the last record that has to be there
		for life := range 6 {
			o := options(d)
			o.Begun = life > 0
			failing = r.IntN(8) == 0
			var read reader
			l, found, err := Open(o, false, read.replay)
			if failing && err != nil && errors.Is(err, syscall.EIO) {
				refused++ // a disk that still does not work
				failing, read = false, reader{}
				if life == 0 && r.IntN(2) == 0 {
					d.Forget(r)
				}
				l, found, err = Open(o, false, read.replay)
			}
			failing = false
			if err != nil || read.err != nil {
				t.Fatalf("seed %d, life %d: %v, %v", seed, life, err, read.err)
			}
			if found.Last < last {
				t.Fatalf("seed %d, life %d: it ends with record %d, and has to have %d", seed, life, found.Last, last)
			}
			if r.IntN(4) == 0 { // at once, before anything else is written
				l.Abandon()
				d.Crash(r)
				last = found.Last
				continue
			}
			for range r.IntN(50) {
				var err error
				switch r.IntN(12) {
				case 0, 1:
					failing = r.IntN(6) == 0
					err = l.Sync()
					failing = false
				case 2, 3:
					err = l.Write()
				case 4:
					err = l.Prepare()
				default:
					add(l)
				}
				if errors.Is(err, ErrBroken) {
					broken++
				} else if err != nil {
					t.Fatal(err)
				}
			}
			last = l.Written()
			l.Abandon()
			if r.IntN(3) == 0 {
				d.FailWriteback()
			}
			switch r.IntN(3) {
			case 0:
				d.Forget(r)
				last = l.Durable()
			case 1:
				d.Crash(r)
				last = l.Durable()
			}
		}
	}
	if broken < seeds/4 || refused < seeds/20 {
		t.Errorf("%d syncs have failed, and %d starts", broken, refused)
	}
}
