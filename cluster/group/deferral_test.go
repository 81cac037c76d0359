package group_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/cluster/group"
)

// countAppends counts the requests with entries that each machine gets, and delays those to the far ones.
func (w *world) countAppends(far ...*machine) map[*machine]*atomic.Int64 {
	counts, delays := map[*machine]*atomic.Int64{}, map[*machine]time.Duration{}
	for _, m := range w.machines {
		counts[m] = new(atomic.Int64)
	}
	for _, m := range far {
		delays[m] = latency / 2
	}
	w.follow(func(_, to *machine, q group.Request) fate {
		if q.Entries > 0 {
			counts[to].Add(1)
		}
		return fate{delay: delays[to] - latency, answerDelay: -latency * 9 / 10}
	})
	return counts
}

// nearTrip is the round trip of countAppends to a machine that is not far.
const nearTrip = latency / 10

func TestSlowerFollowerGetsManyEntriesInOneRequest(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		all := []string{"first"}
		for _, far := range []*machine{b, c, b} { // the roles follow the latencies
			words := numbered(far.id, 2000)
			w.countAppends(far)
			w.write(a, words[:1000]...)
			counts, began := w.countAppends(far), time.Now()
			w.write(a, words[1000:]...)
			w.check(time.Since(began) == 1000*nearTrip, "1000 writes have taken %v of simulated time", time.Since(began))
			w.check(counts[far].Load() <= 40, "the far follower has had %d requests for 1000 entries", counts[far].Load())
			time.Sleep(12 * latency)
			w.check(far.status().Last == a.status().Last, "the far follower still lacks entries")
			all = append(all, words...)
		}
		w.agree(strings.Join(all, " "))
	})
}

func TestRareWritesAreNotDeferred(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, c *machine) {
		w.countAppends(c)
		for _, word := range numbered("w", 20) {
			w.write(a, word)
			time.Sleep(latency)
			w.check(c.status().Last == a.status().Last, "the far follower lacks %s", word)
			time.Sleep(20 * latency)
		}
	})
}

func TestStalledFollowerDelaysOneWrite(t *testing.T) {
	for _, voters := range []int{3, 5} {
		for stalled := range voters {
			simulate(t, setup{voters: voters}, func(w *world) {
				a, delayed := w.leader(), 0
				if w.write(a, numbered("v", 100)...); w.machines[stalled] == a {
					return
				}
				w.isolate(w.machines[stalled])
				for _, word := range numbered("w", 100) {
					began := time.Now()
					if w.expect(a.list().write(word), group.Kept, 15*latency); time.Since(began) > 2*latency {
						delayed++
					}
				}
				w.check(delayed <= 1, "%d writes have waited for a deferred follower", delayed)
			})
		}
	}
}

func TestAnnouncedCommitEndsTheDeferral(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, c *machine) {
		w.countAppends(c)
		for burst := range 10 {
			w.write(a, numbered("w", 50+7*burst)...)
			began := time.Now()
			a.replica().AnnounceCommit()
			w.must(c.replica().AwaitApplied(w.t.Context(), a.status().Committed))
			w.check(time.Since(began) <= 2*latency, "the far follower has applied all after %v of simulated time", time.Since(began))
			time.Sleep(2 * timeout)
		}
	})
}
