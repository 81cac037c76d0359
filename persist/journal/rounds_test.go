package journal

import (
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"hyperkv/internal/frail"
	"hyperkv/persist/wal"
)

// Whoever can wait a moment syncs by himself while the medium is quick, and what he commits then survives.
func TestSyncIfQuick(t *testing.T) {
	d := frail.New()
	var slow atomic.Bool
	d.Fault = func(op, _ string) error {
		if op == "sync" && slow.Load() {
			time.Sleep(quickRound)
		}
		return nil
	}
	synctest.Test(t, func(t *testing.T) {
		j := openStaged(t, d, 2, Always) // needs no spare segment, whose goroutine would wait for the sleeping disk
		var units []unit
		f := func(count int, wantAtOnce bool) {
			t.Helper()
			for range count {
				u := unit{uint64(len(units) + 1), [][]int{{0}, {1}, {0, 1}}[len(units)%3]}
				record(j, u.number, u.shards)
				units = append(units, u)
				j.SyncIfQuick()
				if atOnce := !j.lacksSync(); atOnce != wantAtOnce {
					t.Fatalf("unit %d is synced at once: %v", u.number, atOnce)
				}
				if _, err := j.Commit(true); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
		}
		f(quickRounds, false)
		f(5, true)
		slow.Store(true)
		f(1, true)
		f(2*quickRounds, false)
		slow.Store(false)
		f(quickRounds, false)
		f(5, true)
		j.halt()
		d.Crash(rand.New(rand.NewPCG(1, 2)))
		j, _, w := open(t, d, 2)
		check(t, "after the loss", units, w)
		j.halt()
	})
}

func TestFailedQuickSync(t *testing.T) {
	d := frail.New()
	var fails atomic.Bool
	d.Fault = func(op, _ string) error {
		if op == "sync" && fails.Load() {
			return syscall.EIO
		}
		return nil
	}
	j, _, _ := open(t, d, 1)
	defer j.halt()
	j.rounds.slow = 0
	record(j, 1, []int{0})
	fails.Store(true)
	j.SyncIfQuick()
	if _, err := j.Commit(false); !errors.Is(err, wal.ErrBroken) {
		t.Errorf("Commit: %v", err)
	}
}
