package shard

import (
	"testing"

	"hyperkv/internal/testkit"
)

// chainOver is a Chain with a step on each of the given shards. It counts its steps.
func chainOver(steps *int, done func(), shards ...*Shard) *Chain {
	return &Chain{Done: done, Step: func(*Shard) { *steps++ }, Next: func() *Shard {
		if *steps == len(shards) {
			return nil
		}
		return shards[*steps]
	}}
}

// A snapshot or a change of role comes behind all commands that were posted before it.
func TestExclusiveComesBehindWholeChains(t *testing.T) {
	set := NewSet(Options{Shards: 2, Databases: 1, Inline: true})
	defer set.Close()
	a, b := set.Shards[0], set.Shards[1]
	testkit.Eventually(t, "the shard is free", a.Enter)
	steps, seen, done := 0, make(chan int), make(chan struct{})
	set.PostChain(chainOver(&steps, func() { close(done) }, a, b, a))
	go func() {
		var then int
		set.NewExclusive().Run(false, func(*Call) { then = steps })
		seen <- then
	}()
	testkit.Eventually(t, "the transaction has the idle shard", func() bool { return b.turn.Load() == turnGranted })
	a.Exit()
	if n := <-seen; n != 3 {
		t.Errorf("%d of 3 steps have run before the transaction", n)
	}
	<-done
}
