package group_test

import (
	"testing"
	"time"

	"hyperkv/cluster/group"
)

// raiseTimeout restarts a follower with a longer timeout, and makes it the leader.
func (w *world) raiseTimeout(leader, m *machine, to time.Duration) {
	m.kill()
	m.timeout = to
	m.start()
	w.await("the transfer", func() bool { return leader.replica().Transfer(w.t.Context(), m.id) == nil })
	w.await("it leads", func() bool { return m.list().leads() })
}

// The leader would keep its place for far longer than the others wait for it. Its lease must not last that long.
func TestMixedTimeoutsReadNothingStale(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		w.raiseTimeout(a, b, 30*timeout)
		w.write(b, "second")
		w.expect(b.list().read(group.ReadLinearizable), group.Kept, 0)
		w.isolate(b)
		w.write(w.leader(a, c), "third")
		r := b.list().read(group.ReadLinearizable)
		w.check(r.leadership != nil, "the old leader has given up already, so its lease is not tried")
		w.check(r.within(timeout) != group.Kept, "it has read %q", r.words)
	})
}

func TestSlowLeaderKeepsQuickFollowers(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		w.raiseTimeout(a, b, 100*timeout)
		time.Sleep(timeout)
		term := b.status().Term
		for range 200 {
			time.Sleep(timeout / 2)
			w.check(a.replica().Leader() == b.id && c.replica().Leader() == b.id && b.status().Leased, "a heartbeat is late")
		}
		w.check(b.status().Term == term, "there was an election")
	})
}
