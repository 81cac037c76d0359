package group_test

import (
	"context"
	"testing"
	"time"

	"hyperkv/cluster/group"
)

// The first entries name a as the only voter. A later replica of that node gets no more than these.
func TestLaterIncarnationIsAnotherMember(t *testing.T) {
	simulate(t, setup{voters: 1, spares: 1}, func(w *world) {
		a, b, ctx := w.leader(), w.machines[1], context.Background()
		w.write(a, numbered("w", 300)...)
		w.must(a.replica().SetRole(ctx, b.id, group.Voter))
		w.must(a.replica().Transfer(ctx, b.id))
		w.must(w.leader(b).replica().SetRole(ctx, a.id, group.Absent))
		a.kill()
		a.incarnation, w.voters = 7, 0
		a.start()
		w.must(b.replica().SetRole(ctx, a.id, group.Learner))
		time.Sleep(2 * time.Second)
		w.check(a.status().Last == 0, "it has entries of the earlier incarnation, or for it")

		w.follow(func(_, _ *machine, _ group.Request) fate { return fate{lost: a.status().Last > 0} })
		w.must(b.replica().SetRole(ctx, group.MemberID(a.id, 7), group.Learner))
		time.Sleep(5 * time.Second)
		w.check(a.status().Last > 0 && a.status().Last < 300 && !a.list().leads(), "it leads, or has not the first entries")

		w.heal()
		w.must(b.replica().SetRole(ctx, group.MemberID(a.id, 7), group.Voter))
		w.must(b.replica().Transfer(ctx, group.MemberID(a.id, 7)))
		w.write(w.leader(a), "last")
	})
}

func TestHeartbeatsTellWhatIsCommitted(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
		w.write(a, "second")
		time.Sleep(timeout / 2)
		w.check(b.status().Applied == a.status().Applied, "the follower has not applied the last entry")
	})
}
