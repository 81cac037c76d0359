package group_test

import (
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/cluster/group"
)

func TestReadLevels(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
		w.expect(a.list().read(group.ReadLinearizable), group.Kept, 0)
		asking := a.list().read(group.ReadQuorum)
		w.expect(asking, group.Pending, 0)
		w.expect(asking, group.Kept, 3*latency)
		w.write(a, "second") // a leader gives up one timeout after the last answer to Raft, which a question is not
		w.isolate(a)
		time.Sleep(timeout * 3 / 4)
		w.check(b.replica().ServesStale(2*timeout) && !b.replica().ServesStale(timeout/2), "staleness is not that of the last contact")
		w.expect(a.list().read(group.ReadLeader), group.Kept, 0)
		w.expect(a.list().read(group.ReadLinearizable), group.Unconfirmed, 2*timeout)
	})
}

// The leader's main loop stands still while another is elected. Then answers arrive to what it had sent before.
func TestStoppedLeaderReadsNothingStale(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		a.onDisk("append", taking(9*time.Second))
		a.replica().ProposeLate(a.list().read(group.ReadLeader).leadership, "stop")
		w.follow(func(_, _ *machine, _ group.Request) fate { return fate{answerDelay: 8 * time.Second} })
		time.Sleep(timeout / 3)
		w.isolate(a)
		w.write(w.leader(b, c), "second")
		reads := 0
		for r := a.list().read(group.ReadQuorum); r.leadership != nil; r = a.list().read(group.ReadLevel(reads % 2)) {
			w.check(r.within(timeout/10) != group.Kept, "it has read %q", r.words)
			time.Sleep(latency)
			reads++
		}
		w.check(reads > 10, "only %d reads were tried", reads)
	})
}

func TestFollowerRestartsInsideLease(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		s := a.status()
		w.follow(func(_, _ *machine, _ group.Request) fate { return fate{lost: true} })
		time.Sleep(2 * latency)
		b.kill()
		b.start()
		for _, granted := range []bool{false, true} {
			for _, kind := range []string{"prevote", "vote"} {
				w.check(b.accepts(c, group.Request{Kind: kind, Term: s.Term + 1, Index: s.Last, AtTerm: s.Term}) == granted, "%s: want %v", kind, granted)
			}
			time.Sleep(timeout)
		}
	})
}

func TestNothingIsReadBeforeTheLogIsApplied(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, _, b, _ *machine) {
		w.isolate(b)
		b.kill()
		time.Sleep(timeout)
		b.start()
		time.Sleep(time.Second)
		w.check(!b.replica().ServesStale(0), "it serves %q", b.list())
		w.heal()
		w.await("it serves", func() bool { return b.replica().ServesStale(0) })
		w.check(b.list().String() == "first", "it serves %q", b.list())
	})
}

func TestFollowerThatLagsIsStale(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
		w.follow(func(_, to *machine, q group.Request) fate { return fate{lost: to == b && q.Entries > 0} })
		w.write(a, "second")
		time.Sleep(2 * time.Second)
		w.check(b.replica().Leader() == a.id && !b.replica().ServesStale(time.Second), "heartbeats keep it fresh")
	})
}

func TestHeartbeatOfNewTermDuringDispatch(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
		term := a.status().Term
		a.onDisk("append", taking(timeout/2))
		a.list().write("second")
		time.Sleep(latency)
		go a.accepts(b, group.Request{Kind: "append", Term: term + 1})
		time.Sleep(timeout / 4)
		w.check(a.status().Term == term, "the term has changed under an append")
		w.await("the new term", func() bool { return a.status().Term > term })
	})
}

// b is invited, and c wins that term. b accepts c's requests as a candidate, and its timer ends inside c's lease.
// Raft's timers decide whether it comes to that.
func TestInvitedCandidateKeepsTheLease(t *testing.T) {
	for try := 0; try < 100 && !t.Failed(); try++ {
		simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
			var invited, again atomic.Bool
			w.follow(func(from, to *machine, q group.Request) fate {
				if q.Kind == "invite" {
					invited.Store(true)
				}
				if from == b && q.Kind == "prevote" {
					again.Store(true)
				}
				return fate{lost: invited.Load() && (q.Kind == "invited vote" || from == a && (to == c || q.Kind == "prevote") ||
					from == c && to == a && q.Kind == "append" || again.Load() && (from == c || to == c))}
			})
			_ = a.replica().Transfer(w.t.Context(), b.id)
			for i := 0; i < 1000 && !b.list().leads(); i++ {
				time.Sleep(latency)
			}
			if !b.list().leads() {
				return
			}
			w.write(b, "second")
			r := c.list().read(group.ReadLinearizable)
			w.check(r.leadership == nil || r.within(0) != group.Kept, "try %d: a linearizable read shows %q after second was acknowledged", try, r.words)
		})
	}
}

func TestFollowerIsStaleWhileItCatchesUp(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
		w.isolate(b)
		time.Sleep(time.Second)
		w.write(a, numbered("w", 1000)...)
		time.Sleep(time.Minute)
		w.heal()
		w.await("it serves", func() bool { return b.replica().ServesStale(time.Second) })
		words, _ := b.list().readStale(b.replica())
		w.check(len(words) == 1001, "at most 1 s stale, with %d of 1001 words that are a minute old", len(words))
	})
}
