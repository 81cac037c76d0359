package group_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/cluster/group"
)

// justAfterASync waits until the stores that were started with the world have nearly a second to their next.
func justAfterASync() {
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second + latency)))
}

// forgetAWrite leaves an acknowledged write with a alone, which is killed.
func forgetAWrite(w *world, a, b, c *machine) {
	justAfterASync()
	w.isolate(c)
	w.write(a, "second")
	a.kill()
	b.losePower(nil)
	time.Sleep(timeout)
	b.start()
	b.kill() // it remembers that it has forgotten
	b.start()
	w.heal()
	time.Sleep(5 * time.Second)
	w.check(b.status().Barred && b.status().Leader == "" && b.status().Last == c.status().Last, "b has not forgotten, or has voted")
}

func TestPowerLossThenLeaderDies(t *testing.T) {
	simulateThree(t, setup{lax: true}, func(w *world, a, b, c *machine) {
		forgetAWrite(w, a, b, c)
		a.start()
		w.agree("first second")
		w.await("b is admitted", func() bool { return !b.status().Barred })
		a.kill()
		w.write(w.leader(), "third")
	})
}

func TestDeposedLeaderAdmitsNobody(t *testing.T) {
	simulateThree(t, setup{lax: true}, func(w *world, a, b, c *machine) {
		w.isolate(a)
		w.write(w.leader(b, c), "second")
		b.losePower(nil)
		was := a.status()
		w.follow(func(_, to *machine, q group.Request) fate {
			if to == a && q.Kind == "inquire" {
				return fate{answer: group.AnswerOfLeader(was.Term, was.Last)}
			}
			return fate{lost: true}
		})
		b.start()
		time.Sleep(5 * time.Second)
		w.check(b.status().Barred, "it is admitted")
	})
}

func TestOperatorGivesUpAVoter(t *testing.T) {
	simulateThree(t, setup{lax: true}, func(w *world, a, b, c *machine) {
		w.must(a.replica().Snapshot(w.t.Context()))
		forgetAWrite(w, a, b, c)
		b.replica().Admit()
		w.write(w.leader(), "third")
		a.start()
		w.agree("first third")
	})
}

func TestAllLosePower(t *testing.T) {
	for _, lax := range []bool{false, true} {
		simulateThree(t, setup{lax: lax}, func(w *world, a, b, c *machine) {
			justAfterASync()
			w.write(a, "second")
			time.Sleep(5 * latency)
			w.must(c.process.Load().store.Log(0).Sync())
			for _, m := range w.machines {
				m.losePower(nil)
			}
			time.Sleep(timeout)
			a.start()
			b.start()
			time.Sleep(10 * time.Second)
			w.check(a.status().Leader == "" == lax, "lax is %v, and the leader of two is %q", lax, a.status().Leader)
			c.start()
			w.agree("first second") // the newest log stands
		})
	}
}

func TestLearnerAheadOfAllVotersStops(t *testing.T) {
	simulateThree(t, setup{lax: true, spares: 1}, func(w *world, a, _, _ *machine) {
		d := w.machines[3]
		w.must(a.replica().SetRole(w.t.Context(), d.id, group.Learner))
		justAfterASync()
		w.write(a, "second")
		w.agree("first second")
		for _, m := range w.machines[:3] {
			m.losePower(nil)
		}
		for _, m := range w.machines[:3] {
			m.start()
		}
		w.awaitStop(d, "has lost entries")
	})
}

// Wherever it ends, a vote of an earlier term does not count for a candidate whose log is too old.
func TestCrashBetweenVoteWrites(t *testing.T) {
	for writes := range int64(4) {
		simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
			s := b.status()
			w.isolate(b)
			time.Sleep(4 * timeout)
			w.check(b.accepts(a, group.Request{Kind: "vote", Term: s.Term + 1, Index: s.Last, AtTerm: s.Term}), "no vote")
			var written atomic.Int64
			b.onDisk("vote", func() error {
				if written.Add(1) > writes {
					return errDisk
				}
				return nil
			})
			vote := group.Request{Kind: "vote", Term: s.Term + 2, Index: s.Last, AtTerm: s.Term}
			granted := b.accepts(c, vote)
			b.losePower(nil)
			b.start()
			time.Sleep(timeout)
			w.check(!b.accepts(a, group.Request{Kind: "vote", Term: s.Term + 2}), "after %d writes an empty log gets its vote", writes)
			w.check(b.accepts(a, vote) != granted, "after %d writes both or neither get its vote", writes)
		})
	}
}

func TestStoreLogsFailsThenOverwritten(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		justAfterASync()
		last := a.status().Last
		a.syncsFail.Store(true) // it is written, and not synced
		r := a.list().write("failed")
		w.write(w.leader(b, c), "second")
		w.expect(r, group.Lost, 0)
		w.check(errors.Is(a.replica().Err(), errDisk), "it has stopped with %v", a.replica().Err())
		w.isolate(a)
		time.Sleep(timeout)
		a.kill()
		a.start()
		w.check(a.status().Last == last+1, "the entry is not in its log")
		w.heal()
		w.agree("first second")
	})
}

func TestLeaderWithHungDiskIsReplaced(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		a.onDisk("append", taking(time.Minute))
		r := a.list().write("hung")
		w.write(w.leader(b, c), "second")
		w.check(a.replica().Err() == nil, "it has led until it stopped")
		<-a.replica().Stopped()
		time.Sleep(latency)
		w.expect(r, group.Lost, 0)
	})
}

func TestLeaderWhoseDiskHangsInACompactionIsReplaced(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		a.onDisk("drop", taking(time.Minute))
		w.must(a.replica().Snapshot(w.t.Context()))
		w.write(w.leader(b, c), "second")
		w.awaitStop(a, "a write to the log has not ended")
	})
}

func TestFollowerWithFullDisk(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		c.kill()
		b.onDisk("append", func() error { return errDisk })
		r := a.list().write("second")
		w.expect(r, group.Pending, time.Second)
		w.check(errors.Is(b.replica().Err(), errDisk), "it has stopped with %v", b.replica().Err())
		c.start()
		w.expect(r, group.Kept, 10*time.Second)
	})
}

func TestSnapshotAheadOfTheLeaderStops(t *testing.T) {
	simulate(t, setup{voters: 1, spares: 1, lax: true}, func(w *world) {
		a, d := w.leader(), w.machines[1]
		w.must(a.replica().SetRole(w.t.Context(), d.id, group.Learner))
		justAfterASync()
		w.write(a, numbered("old", 30)...)
		w.agree(a.list().String())
		w.must(d.replica().Snapshot(w.t.Context()))
		a.losePower(nil)
		a.start()
		w.write(w.leader(a), "new")
		w.awaitStop(d, "has lost entries")
	})
}

func TestLaggingFollowerIsAdmitted(t *testing.T) {
	simulateThree(t, setup{lax: true}, func(w *world, a, b, _ *machine) {
		b.losePower(nil)
		w.write(a, "second")
		w.follow(func(_, to *machine, q group.Request) fate {
			if to == b && q.Entries > 0 {
				return fate{delay: 200 * latency}
			}
			return fate{}
		})
		b.start()
		for i := range 200 {
			w.write(a, fmt.Sprint(i))
			time.Sleep(20 * latency)
		}
		w.check(!b.status().Barred, "barred while writes go on")
	})
}
