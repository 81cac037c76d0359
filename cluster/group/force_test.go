package group_test

import (
	"context"
	"testing"
	"time"

	"hyperkv/cluster/group"
)

const recoveryEpoch = 100

func TestForcedReplicaKeepsItsLogAndItsState(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		w.isolate(b)
		w.write(w.leader(a, c), "lost")
		b.replica().Force(recoveryEpoch)
		w.write(w.leader(b), "second")
		w.agree("first second", b)
		w.check(b.status().Rebuilds == 0, "the state was loaded again")

		// The old majority returns with a higher term.
		for range 3 {
			w.must(w.leader(a, c).replica().Transfer(context.Background(), map[*machine]string{a: c.id, c: a.id}[w.leader(a, c)]))
		}
		term := b.status().Term
		w.check(w.leader(a, c).status().Term > term, "the old majority's term is not higher")
		w.heal()
		time.Sleep(5 * time.Second)
		w.write(b, "third")
		w.agree("first second third", b)
		w.check(b.status().Term == term, "the old majority has deposed the replica")
	})
}

func TestRestartAfterRegrowthDoesNotForce(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		a.kill()
		c.kill()
		b.replica().Force(recoveryEpoch)
		c.incarnation, w.voters = recoveryEpoch+1, 0
		c.start()
		w.must(w.leader(b).replica().SetRole(context.Background(), group.MemberID(c.id, c.incarnation), group.Voter))
		w.agree("first", b, c)

		c.kill()
		b.kill()
		b.start()
		b.replica().Force(recoveryEpoch)
		time.Sleep(5 * time.Second)
		w.check(!b.list().leads() && len(b.status().Members) == 2, "the replica was forced again")
	})
}

func TestForcingIsKilledAtEachStep(t *testing.T) {
	for ops, done := int64(0), false; !done; ops++ {
		simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
			a.kill()
			c.kill()
			time.Sleep(time.Second)
			b.diskOps.Store(ops)
			b.replica().Force(recoveryEpoch)
			time.Sleep(2 * time.Second)
			done = b.list().leads()
			w.check(!done || ops >= 3, "forcing has taken only %d operations", ops)
			b.losePower(nil)
			b.start()
			b.replica().Force(recoveryEpoch)
			w.write(w.leader(b), "second")
			w.agree("first second", b)
		})
		done = done || t.Failed()
	}
}

func TestBarredReplicaCanBeForced(t *testing.T) {
	simulateThree(t, setup{lax: true}, func(w *world, a, b, c *machine) {
		b.checkpoint() // which syncs the log
		a.kill()
		c.kill()
		b.losePower(nil)
		b.start()
		time.Sleep(2 * time.Second)
		w.check(b.status().Barred, "the replica is not barred")
		b.replica().Force(recoveryEpoch)
		w.write(w.leader(b), "second")
		w.agree("first second", b)
		w.await("the replica to be admitted", func() bool { return !b.status().Barred })
	})
}
