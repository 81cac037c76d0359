package group_test

import (
	"testing"
	"time"

	"hyperkv/cluster/group"
)

func TestSlowFollowersHoldWriters(t *testing.T) {
	simulateThree(t, setup{lax: true, snapshotBytes: 1 << 40}, func(w *world, a, b, c *machine) {
		l := a.list().read(group.ReadLeader).leadership
		// write commits so many MiB, and waits for the followers' next heartbeats.
		write := func(mebibytes int) {
			for range mebibytes {
				w.expect(reply{leadership: l, ticket: l.Record(originBallast, 0, make([]byte, 1<<20))}, group.Kept, timeout)
			}
			time.Sleep(timeout)
		}
		resumeB, resumeC := b.list().stall(), c.list().stall()
		defer resumeB()
		defer resumeC()
		write(60)
		w.check(!l.Full(), "writers are held below the limit")
		write(7)
		w.check(l.Full(), "writers are not held, though no follower keeps up")

		changed := a.replica().Changed()
		resumeB()
		w.await("writers go on with one follower that keeps up", func() bool { return !l.Full() })
		select {
		case <-changed:
		default:
			w.t.Fatal("writers that wait are not told")
		}

		// A follower that is gone cannot take over, however far it had come.
		b.kill()
		w.await("writers wait for the only follower", l.Full)
		resumeC()
		w.await("writers go on", func() bool { return !l.Full() })
		w.write(a, "last")
		w.agree("first last", a, c)
	})
}
