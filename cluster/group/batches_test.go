package group_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/cluster/group"
)

func TestTwoLoopsOneShardKeepOrder(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, _ *machine) {
		var loops sync.WaitGroup
		for _, loop := range []string{"x", "y"} {
			loops.Go(func() {
				for i, word := range numbered(loop, 5000) {
					if a.list().write(word); i%100 == 0 {
						time.Sleep(latency)
					}
				}
			})
		}
		loops.Wait()
		last := a.list().read(group.ReadLinearizable)
		w.expect(last, group.Kept, timeout)
		w.agree(strings.Join(last.words, " "))
		w.check(len(last.words) == 10_001 && a.status().Last < 100, "%d words in %d entries", len(last.words), a.status().Last)
	})
}

func TestOneVoterIsAMajority(t *testing.T) {
	simulate(t, setup{voters: 1, lax: true}, func(w *world) {
		a := w.leader()
		w.write(a, "one")
		time.Sleep(2 * time.Second)
		w.expect(a.list().read(group.ReadQuorum), group.Kept, 0)
		a.losePower(nil)
		a.start()
		w.write(w.leader(), "two")
		w.agree("one two")
	})
}

// getAhead leaves a cut off with a write that the others have gone on without.
func getAhead(w *world, a, b, c *machine) (write, read reply) {
	w.isolate(a)
	write, read = a.list().write("lost"), a.list().read(group.ReadLeader)
	w.write(w.leader(b, c), "second")
	w.expect(write, group.Pending, time.Second)
	return write, read
}

func TestReadOfLostWriteIsLost(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		write, read := getAhead(w, a, b, c)
		w.check(!a.list().leads() && !a.replica().ServesStale(0), "a state that may be ahead serves")
		w.heal()
		w.expect(write, group.Lost, 3*time.Second)
		w.expect(read, group.Lost, 0)
		w.agree("first second")
		w.check(a.replica().ServesStale(timeout) && a.status().Rebuilds == 1, "it has not been rebuilt once")
	})
}

func TestFeedSeesOnlyTaken(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		w.check(a.list().wasFed("first"), "its own batch was not fed")
		getAhead(w, a, b, c)
		w.heal()
		w.agree("first second")
		w.check(!a.list().wasFed("lost"), "a batch was fed that was not taken")
	})
}

func TestOldBatchInNewTermIsVoid(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
		old := a.list().read(group.ReadLeader).leadership
		w.must(a.replica().Transfer(w.t.Context(), b.id))
		w.write(w.leader(b), "second") // so that the old one's number is the next
		b.replica().ProposeLate(old, "late")
		w.write(b, "third")
		w.agree("first second third")
	})
}

func TestReelectedWithOwnTail(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, c *machine) {
		c.kill()
		w.isolate(a)
		tail := a.list().write("tail")
		w.await("a has stepped down", func() bool { return !a.list().leads() })
		w.heal()
		w.write(w.leader(a), "last")
		w.expect(tail, group.Kept, 0)
		c.start()
		w.agree("first tail last")
		w.check(a.status().Rebuilds == 0, "it was rebuilt for nothing")
	})
}

// Entries behind those that a request speaks of may be a former leader's.
func TestCommitEndsWithTheRequest(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		was := a.status()
		write, _ := getAhead(w, a, b, c)
		q := group.Request{Kind: "append", Term: b.status().Term, Index: was.Last, AtTerm: was.Term, Committed: b.status().Committed}
		w.check(a.accepts(w.leader(b, c), q), "it is refused")
		w.expect(write, group.Pending, timeout)
	})
}

func TestGroupWithoutQuorumLeavesOthersAlone(t *testing.T) {
	simulateThree(t, setup{groups: 2}, func(w *world, a, _, _ *machine) {
		w.follow(func(_, _ *machine, q group.Request) fate { return fate{lost: q.Group == 1} })
		for _, m := range w.machines {
			m.process.Load().lists[1].write("stuck")
			go m.process.Load().replicas[1].Snapshot(w.t.Context())
		}
		for _, word := range numbered("w", 20) {
			w.expect(a.list().write(word), group.Kept, 10*latency)
			time.Sleep(timeout / 3)
		}
		w.must(a.replica().Snapshot(w.t.Context()))
	})
}

func TestLongValuesGoInPiecesAndHoldWriters(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, _ *machine) {
		long, before := strings.Repeat("0123456789", 200_000), a.status().Last
		r := a.list().write(long)
		w.check(r.leadership.Full(), "writers are not held")
		w.write(a, "last")
		w.agree("first " + long + " last")
		w.check(!r.leadership.Full() && a.status().Last-before == 8+1, "%d entries", a.status().Last-before)
	})
}

func TestClockOfTheLogNeverGoesBack(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
		ahead := time.Now().Add(time.Hour).UnixMilli()
		a.list().read(group.ReadLeader).leadership.Record(1, ahead, nil)
		w.write(a, "second")
		w.agree("first second")
		w.must(b.replica().Snapshot(w.t.Context()))
		b.kill()
		b.start()
		w.await("a transfer", func() bool { return a.replica().Transfer(w.t.Context(), b.id) == nil })
		got := w.leader(b).list().read(group.ReadLeader).leadership.ClockMillis()
		w.check(got == ahead, "the clock is %d, want %d", got, ahead)
	})
}

func TestFailedEffectStopsReplica(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		w.must(c.replica().Snapshot(w.t.Context()))
		b.list().failures.Store(1)
		c.list().failures.Store(2)
		w.write(a, "second")
		time.Sleep(timeout)
		w.agree("first second", a, b)
		w.check(b.replica().Err() == nil && b.status().Rebuilds == 1, "one failure is not mended")
		w.check(strings.Contains(fmt.Sprint(c.replica().Err()), "a bad effect"), "two failures do not stop it")
	})
}

// rebuildSlowly has a follower load its state for a long time.
func rebuildSlowly(w *world, leader, follower *machine) {
	follower.list().loadNanos.Store(int64(time.Minute))
	follower.list().failures.Store(1)
	w.write(leader, "second")
	w.await("it loads", func() bool { return follower.status().Loading })
	time.Sleep(timeout)
}

func TestRebuildingVoterStillVotes(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		rebuildSlowly(w, a, b)
		a.kill()
		w.write(w.leader(c), numbered("w", 300)...)
		w.check(b.status().Loading, "it has loaded")
	})
}

func TestLeaderWithoutStateHandsOver(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		rebuildSlowly(w, a, b)
		w.isolate(c)
		w.write(a, "third") // so that only b can be elected
		a.kill()
		w.heal()
		w.agree("first second third", w.leader(c))
	})
}

func TestGroupsCatchUpOverOneSlowLink(t *testing.T) {
	simulateThree(t, setup{groups: 12}, func(w *world, a, b, c *machine) {
		b.kill()
		time.Sleep(10 * time.Second)
		for _, r := range c.process.Load().replicas {
			_ = r.Transfer(w.t.Context(), a.id) // if it leads
		}
		time.Sleep(timeout)
		for _, l := range a.process.Load().lists {
			w.expect(l.write(strings.Repeat("x", 250_000)), group.Kept, timeout)
		}
		var mu sync.Mutex
		free, carried := time.Now(), 0
		w.follow(func(_, to *machine, q group.Request) fate {
			if to != b || q.Bytes < 250_000 {
				return fate{}
			}
			mu.Lock()
			defer mu.Unlock()
			free, carried = time.Now().Add(max(time.Until(free), 0)+200*time.Millisecond), carried+1
			return fate{delay: time.Until(free)}
		})
		b.start()
		time.Sleep(10 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		w.check(carried == 12, "%d long requests were carried", carried)
	})
}
