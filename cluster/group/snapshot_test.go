package group_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/cluster/group"
)

func TestUserSnapshotWithBatchesInFlight(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, _ *machine) {
		w.follow(func(_, _ *machine, _ group.Request) fate { return fate{delay: 20 * latency} })
		saved := make(chan error, 1)
		for i, word := range numbered("w", 10) {
			if i == 5 {
				go func() { saved <- a.replica().Snapshot(w.t.Context()) }()
			}
			time.Sleep(latency)
			a.list().write(word)
		}
		w.must(<-saved)
		w.write(a, "last")
		a.kill()
		a.start()
		w.await("the cut is loaded", func() bool { return a.list().String() == "first w0 w1 w2 w3 w4" })
		w.agree("first w0 w1 w2 w3 w4 w5 w6 w7 w8 w9 last")
	})
}

func TestSnapshotOfLostWriteIsDropped(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, _ *machine) {
		w.isolate(a)
		a.list().write("lost")
		err := a.replica().Snapshot(w.t.Context())
		w.check(errors.Is(err, group.ErrNotLeader) && a.status().Snapshot == 0, "the snapshot has ended with %v", err)
	})
}

func TestSnapshotBetweenPieces(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
		w.follow(func(_, _ *machine, _ group.Request) fate { return fate{delay: 20 * latency} })
		long, before := strings.Repeat("x", 2<<20), b.status().Applied
		a.list().write(long)
		w.await("a piece", func() bool { return b.status().Applied > before })
		w.check(b.list().String() == "first", "it has all pieces")
		w.must(b.replica().Snapshot(w.t.Context()))
		b.kill()
		b.start()
		w.agree("first " + long)
	})
}

// The follower is a former leader that is ahead. A part is lost, and all requests come once more.
func TestFollowerCatchesUpBySnapshot(t *testing.T) {
	simulateThree(t, setup{snapshotBytes: 1000}, func(w *world, a, b, c *machine) {
		lost, _ := getAhead(w, a, b, c)
		leader, long := w.leader(b, c), strings.Repeat("x", 2<<20)
		w.write(leader, long)
		time.Sleep(timeout)
		var parts atomic.Int64
		w.follow(func(_, _ *machine, q group.Request) fate {
			return fate{answerLost: q.Kind == "fetch" && parts.Add(1) == 2, again: 5 * time.Second}
		})
		w.agree("first second " + long)
		w.expect(lost, group.Lost, 0)
		w.write(leader, "last")
		time.Sleep(10 * time.Second)
		w.agree("first second " + long + " last")
		w.check(parts.Load() == 3+1, "%d parts were fetched", parts.Load())
	})
}

// The leader does not hear that entries have arrived, and sends them again when the follower has dropped them.
func TestEntriesBeforeTheSnapshotAreAccepted(t *testing.T) {
	simulateThree(t, setup{snapshotBytes: 1000}, func(w *world, a, b, _ *machine) {
		was := a.status()
		w.write(a, numbered("w", 100)...)
		time.Sleep(timeout)
		first, _ := b.process.Load().store.Log(0).Bounds()
		w.check(first > 80, "the log is kept from %d on", first)
		w.check(b.accepts(a, group.Request{Kind: "append", Term: was.Term, Index: was.Last, AtTerm: was.Term}), "it is refused")
	})
}

func TestFailedSnapshotIsTriedAgain(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, _ *machine) {
		a.onDisk("snapshot", func() error { return errDisk })
		w.check(errors.Is(a.replica().Snapshot(w.t.Context()), errDisk), "it has not failed")
		w.write(a, "second")
		a.before.Store(nil)
		w.await("a snapshot", func() bool { return a.status().Snapshot == a.status().Last })
	})
}

func TestSnapshotThatIsDamagedOrGone(t *testing.T) {
	simulateThree(t, setup{snapshotBytes: 100}, func(w *world, _, b, _ *machine) {
		const path = "raft/group-00000.snapshot"
		w.must(b.replica().Snapshot(w.t.Context()))
		b.kill()
		b.disk.Flip(path, 1, 1)
		b.start()
		w.awaitStop(b, path+": the snapshot is damaged")
		w.must(b.disk.Remove(path))
		b.kill()
		err := b.tryStart()
		w.check(strings.Contains(fmt.Sprint(err), "the snapshot of those before it is missing"), "it starts with %v", err)
	})
}
