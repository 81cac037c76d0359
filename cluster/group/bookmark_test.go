package group_test

import (
	"testing"
	"time"

	"hyperkv/cluster/group"
)

func TestAStateGoesOnFromItsBookmark(t *testing.T) {
	for _, c := range []struct {
		name  string
		story func(w *world, a, b *machine) (restarts *machine)
		words string
		loads bool
	}{{
		"a follower", func(w *world, a, b *machine) *machine {
			b.checkpoint()
			w.write(a, "second")
			return b
		}, "first second", false,
	}, {
		"a leader whose batches are taken afterwards", func(w *world, a, _ *machine) *machine {
			a.list().write("second")
			a.checkpoint()
			w.write(a, "third")
			return a
		}, "first second third", false,
	}, {
		"a leader whose batches are never taken", func(w *world, a, _ *machine) *machine {
			w.isolate(a)
			a.list().write("lost")
			a.checkpoint()
			a.kill()
			w.write(w.leader(without(w.machines, a)...), "second")
			w.heal()
			return a
		}, "first second", true,
	}, {
		"a snapshot of the same batches", func(w *world, _, b *machine) *machine {
			b.checkpoint()
			w.must(b.replica().Snapshot(w.t.Context()))
			return b
		}, "first", false,
	}, {
		"a newer snapshot", func(w *world, a, b *machine) *machine {
			b.checkpoint()
			w.write(a, "second")
			w.agree("first second")
			w.must(b.replica().Snapshot(w.t.Context()))
			return b
		}, "first second", true,
	}, {
		"a damaged bookmark", func(_ *world, _, b *machine) *machine {
			b.checkpoint()
			b.kept.bookmark = b.kept.bookmark[:5]
			return b
		}, "first", true,
	}} {
		t.Run(c.name, func(t *testing.T) {
			simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
				m := c.story(w, a, b)
				m.kill()
				m.start()
				time.Sleep(10 * timeout)
				w.agree(c.words)
				w.check(m.list().loaded() == c.loads, "loaded: %v", !c.loads)
			})
		})
	}
}

func TestWhatWasNotTakenIsNotReadAfterAStart(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, _ *machine) {
		w.isolate(a)
		lost := a.list().write("lost")
		a.checkpoint()
		a.kill()
		w.expect(lost, group.Lost, timeout)
		w.leader(without(w.machines, a)...)
		w.heal()
		a.start()
		for range 2000 {
			words, ok := a.list().readStale(a.replica())
			w.check(!ok || len(words) <= 1, "a stale read shows %q", words)
			time.Sleep(latency)
		}
		w.agree("first")
	})
}

func without(all []*machine, m *machine) (others []*machine) {
	for _, other := range all {
		if other != m {
			others = append(others, other)
		}
	}
	return others
}
