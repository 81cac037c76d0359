package shard

import (
	"fmt"
	"slices"
	"testing"

	"hyperkv/shard/object"
)

// forSizes runs a test at 2, 16 and 64 shards, with 10, 100 and 1000 of whatever must not matter.
func forSizes(t *testing.T, f func(t *testing.T, shards, many int)) {
	for _, shards := range []int{2, 16, 64} {
		for _, many := range []int{10, 100, 1000} {
			t.Run(fmt.Sprintf("%d shards/%d", shards, many), func(t *testing.T) { f(t, shards, many) })
		}
	}
}

// allSteps adds up the steps of all shards, and begins to count anew.
func (s *tester) allSteps() (sum steps) {
	for _, sh := range s.Shards {
		sum.waiters += sh.steps.waiters
		sum.databases += sh.steps.databases
		sum.limitReads += sh.steps.limitReads
		sh.steps = steps{}
	}
	return sum
}

// waitingRoom has waiters that take the string "k" of database 0. One with a condition takes only that value.
type waitingRoom struct {
	*tester
	waiters []*Waiter
	served  []int
	order   uint64 // the Order of the next waiter
}

// wait adds a waiter, which needs the given shards.
func (r *waitingRoom) wait(shards []*Shard, typ object.Type, condition string) {
	key, number := []byte("k"), len(r.waiters)
	wait := Wait{Keys: [][]byte{key, key}, Type: typ}
	if condition != "" {
		wait.Conditions = [][]byte{[]byte(condition), []byte(condition)}
	}
	w := &Waiter{Proto: 2, Shards: shards, Order: r.order, Served: func([]byte) { r.served = append(r.served, number) }}
	w.Run = func(c *Call) error {
		e := c.DB.LookupWrite(key)
		if !e.Exists() || condition != "" && string(e.Text(nil)) != condition {
			return c.Block(wait)
		}
		c.DB.Delete(key, e)
		return c.Reply.OK()
	}
	r.run(0, func(c *Call) error {
		w.Register(r.Set, wait)
		return c.Reply.OK()
	})
	r.waiters = append(r.waiters, w)
}

func (r *waitingRoom) home() []*Shard { return []*Shard{r.Of([]byte("k"), Hash([]byte("k")))} }

// put sets "k" with the turn of its shard alone, and checks who is served, in how many steps at most.
func (r *waitingRoom) put(value string, stepsMax int, want ...int) {
	r.t.Helper()
	sh := r.home()[0]
	sh.Do(func() {
		r.execute(sh.Call(), 0, func(c *Call) error {
			c.DB.Set([]byte("k"), []byte(value), 0)
			return c.Reply.OK()
		})
	})
	for range stepsMax { // as the keepers, who run the transactions of waiters
		for _, sh := range r.Shards {
			sh.sweepMailbox()
		}
	}
	if steps := r.allSteps().waiters; !slices.Equal(r.served, want) || steps > stepsMax {
		r.t.Errorf("%q has served %v in %d steps, want %v in at most %d", value, r.served, steps, want, stepsMax)
	}
	r.served = nil
}

func TestWriteLooksOnlyAtWaitersThatItServes(t *testing.T) {
	forSizes(t, func(t *testing.T, shards, many int) {
		r := &waitingRoom{tester: newTester(t, shards, false, Hooks{})}
		for range many {
			r.wait(r.home(), object.List, "")
			r.wait(r.home(), object.String, "")
		}
		r.put("v", 6, 1)
		r.waiters[3].Cancel()
		r.waiters[7].Cancel()
		r.put("v", 6, 5)
		r.put("v", 6, 9)
		r.run(0, func(c *Call) error { c.Flush(1, false); return c.Reply.OK() })
		if steps := r.allSteps().waiters; steps != 0 {
			t.Errorf("flushing another database has taken %d steps", steps)
		}
		for _, w := range r.waiters {
			w.Cancel()
		}
		if left := r.home()[0].WaitingKeys(); left != 0 {
			t.Errorf("%d keys are still waited for", left)
		}
	})
}

func TestWaiterReturnsToItsPlace(t *testing.T) {
	r := &waitingRoom{tester: newTester(t, 2, false, Hooks{})}
	for range 6 {
		r.wait(r.home(), object.String, "")
	}
	for _, i := range []int{3, 0, 5, 1, 4} { // these become waiters 6 to 10
		r.waiters[i].Cancel()
		r.order = r.waiters[i].Order
		r.wait(r.home(), object.String, "")
	}
	for _, want := range []int{7, 9, 2, 6, 10, 8} {
		r.put("v", 6, want)
	}
	if left := r.home()[0].WaitingKeys(); left != 0 {
		t.Errorf("%d keys are still waited for", left)
	}
}

func TestUnmetConditionSkipsItsWaiters(t *testing.T) {
	forSizes(t, func(t *testing.T, shards, many int) {
		for _, wide := range []bool{false, true} { // wide waiters are served by transactions
			r := &waitingRoom{tester: newTester(t, shards, false, Hooks{})}
			needs := r.home()
			if wide {
				needs = r.Shards
			}
			for range many {
				r.wait(needs, object.String, "a")
				r.wait(needs, object.String, "b")
			}
			r.put("neither", 12)
			r.put("b", 12, 1)
			r.put("a", 12, 0)
			r.put("b", 12, 3)
		}
	})
}
