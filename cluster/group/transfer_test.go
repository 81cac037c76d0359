package group_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/cluster/group"
)

func TestRollingRestartLosesNoReply(t *testing.T) {
	simulateThree(t, setup{lax: true}, func(w *world, _, _, _ *machine) {
		var replies []reply
		var longest time.Duration
		var writer sync.WaitGroup
		ctx, stop := context.WithCancel(w.t.Context())
		defer stop()
		writer.Go(func() {
			for last := time.Now(); ctx.Err() == nil; time.Sleep(2 * latency) {
				for _, m := range w.machines {
					if r := m.list().write(fmt.Sprint(len(replies))); r.leadership != nil {
						replies, longest, last = append(replies, r), max(longest, time.Since(last)), time.Now()
					}
				}
			}
		})
		for range 3 {
			m := w.leader()
			w.must(m.replica().Transfer(ctx, ""))
			m.kill()
			m.start()
			time.Sleep(2 * timeout)
		}
		stop()
		writer.Wait()
		for _, r := range replies {
			w.expect(r, group.Kept, timeout)
		}
		w.agree("first " + strings.Join(numbered("", len(replies)), " "))
		w.check(longest < 100*time.Millisecond, "a pause of %v", longest)
	})
}

func TestFollowerThatWasLongAwayCountsAtOnce(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		b.kill()
		time.Sleep(25 * time.Second)
		err := a.replica().Transfer(w.t.Context(), b.id)
		w.check(errors.Is(err, group.ErrNoSuccessor), "a transfer to it ends with %v", err)
		b.start()
		c.kill()
		w.write(a, "second")
	})
}

func invitations(f fate) rule {
	return func(_, _ *machine, q group.Request) fate {
		if q.Kind == "invite" {
			return f
		}
		return fate{}
	}
}

func TestNoLeaseAfterTransfer(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
		w.follow(invitations(fate{lost: true}))
		w.check(a.replica().Transfer(w.t.Context(), b.id) != nil, "the transfer has succeeded")
		w.write(w.leader(a), "second")
		read := a.list().read(group.ReadLinearizable)
		w.expect(read, group.Pending, 0)
		w.expect(read, group.Kept, timeout)
	})
}

func TestLateTimeoutNowHitsLaterLeader(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		w.follow(invitations(fate{delay: 3 * time.Second}))
		w.check(a.replica().Transfer(w.t.Context(), b.id) != nil, "the transfer has succeeded")
		w.heal()
		w.must(w.leader(a).replica().Transfer(w.t.Context(), c.id))
		term := c.status().Term
		time.Sleep(5 * time.Second)
		w.check(c.list().leads() && b.status().Term == term, "the later leader was deposed")
	})
}

func TestTransferTimesOutBetweenTwoBatches(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, _ *machine) {
		w.follow(invitations(fate{lost: true}))
		a.replica().TransferUnannounced()
		time.Sleep(timeout - latency)
		refused := a.list().write("refused")
		time.Sleep(2 * latency)
		w.heal()
		behind := a.list().write("behind") // unless the transfer's end takes another timeout
		w.expect(refused, group.Lost, 3*timeout)
		w.expect(behind, group.Lost, 0)
		time.Sleep(timeout)
		w.write(w.leader(), "second")
		w.agree("first second")
	})
}

func TestStuckTransferHeals(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
		w.follow(func(_, _ *machine, q group.Request) fate {
			if q.Kind == "invite" {
				time.Sleep(time.Minute)
			}
			return fate{}
		})
		w.check(a.replica().Transfer(w.t.Context(), b.id) != nil, "the transfer has succeeded")
		w.write(w.leader(), "second")
		w.agree("first second")
		w.check(a.status().Rebuilds == 0, "it was rebuilt for nothing")
	})
}

func TestReplicaMovesToAnotherNode(t *testing.T) {
	simulateThree(t, setup{spares: 1, snapshotBytes: 1000}, func(w *world, a, b, c *machine) {
		d, ctx := w.machines[3], w.t.Context()
		w.write(a, numbered("w", 100)...)
		w.isolate(d)
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		w.check(a.replica().SetRole(short, d.id, group.Voter) != nil && !a.status().Members[3].Voter, "one votes that has nothing")
		w.heal()
		w.must(a.replica().SetRole(ctx, d.id, group.Voter))
		w.check(a.replica().SetRole(ctx, a.id, group.Absent) != nil, "the leader has removed itself")
		w.must(a.replica().Transfer(ctx, d.id))
		w.must(d.replica().SetRole(ctx, a.id, group.Absent))
		a.kill()
		b.kill()
		w.write(w.leader(d), "last")
		w.agree("first "+strings.Join(numbered("w", 100), " ")+" last", c, d)
	})
}

func TestVoteForAMemberThatIsNotKnownYet(t *testing.T) {
	simulateThree(t, setup{spares: 1}, func(w *world, a, b, c *machine) {
		d, ctx := w.machines[3], w.t.Context()
		c.kill()
		w.must(a.replica().SetRole(ctx, d.id, group.Voter))
		w.must(a.replica().SetRole(ctx, b.id, group.Absent))
		b.kill()
		w.write(a, "second")
		a.kill()
		time.Sleep(time.Second)
		c.start() // c and d are two of a, c, d
		w.write(w.leader(c, d), "third")
	})
}
