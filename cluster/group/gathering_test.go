package group_test

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/cluster/group"
)

// writeAsClient returns how long the reply has taken.
func (w *world) writeAsClient(m *machine) time.Duration {
	began, r := time.Now(), m.list().write("w")
	if r.leadership.NoteWaiter(); r.within(timeout) != group.Kept {
		w.t.Error("a write was not kept")
	}
	return time.Since(began)
}

// runClients has clients write in closed loops, and returns how many entries that has made, and the longest reply.
func (w *world) runClients(m *machine, clients, writes int) (entries uint64, longest time.Duration) {
	var all sync.WaitGroup
	var mu sync.Mutex
	before := m.status().Last
	for client := range clients {
		all.Go(func() {
			for range writes {
				time.Sleep(time.Duration(1+client) * time.Microsecond)
				took := w.writeAsClient(m)
				mu.Lock()
				longest = max(longest, took)
				mu.Unlock()
			}
		})
	}
	all.Wait()
	return m.status().Last - before, longest
}

func TestWaitingClientsShareOneEntry(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, c *machine) {
		w.countAppends(c)
		entries, _ := w.runClients(a, 16, 100)
		w.check(entries <= 110, "100 writes of each client have made %d entries", entries)

		w.check(w.writeAsClient(a) <= nearTrip+time.Millisecond, "a write has waited too long for the clients that have gone")
		_, longest := w.runClients(a, 1, 100)
		w.check(longest == nearTrip, "a lone client has waited for %v", longest)
		_, longest = w.runClients(a, 7, 100)
		w.check(longest <= 2*nearTrip, "one of a few clients has waited for %v", longest)
	})
}

func TestClientsAtTheirOwnPaceAreRarelyDelayed(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, c *machine) {
		const writes = 40_000
		var all sync.WaitGroup
		var delayed atomic.Int64
		w.countAppends(c)
		for i, chance := 0, rand.New(rand.NewPCG(1, 1)); i < writes; i++ {
			time.Sleep(time.Duration(chance.ExpFloat64() * float64(nearTrip/5)))
			all.Go(func() {
				if w.writeAsClient(a) > 2*nearTrip {
					delayed.Add(1)
				}
			})
		}
		all.Wait()
		w.check(delayed.Load() <= writes/4, "%d of %d writes were delayed", delayed.Load(), writes)
	})
}
