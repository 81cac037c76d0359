package shard

import "hyperkv/internal/invariant"

// A Chain is a sequence of steps that take effect in their order, each on one shard. It waits in one mailbox at a time, so
// unlike a Transaction it never keeps an idle shard waiting for a busy one.
//
//  1. The Chain is posted to the shard of its first step, which becomes its host.
//  2. The holder of the host's turn runs the steps. For a step on another shard it borrows that shard's turn, and keeps the
//     host's. So the Chain waits for a busy host once, however often its steps return there.
//  3. If the other shard is busy, or has work in its mailbox, the Chain moves to that mailbox and has a new host.
//
// A Chain that moves falls behind work that was posted later. Where that must not happen, see Set.FinishChains.
//
// A Chain belongs to the shards from Set.PostChain until Done is called, and may be used again afterwards.
type Chain struct {
	// Next returns the shard of the next step, or nil after the last step.
	Next func() *Shard
	// Step runs the next step under the turn of its shard.
	Step func(s *Shard)
	// Done is called once, after the last step. It must not block and must not touch a shard.
	Done func()

	node  Node
	epoch uint64 // of the set, before the Chain entered its host's mailbox
}

// PostChain starts a Chain of at least one step, which may end before PostChain returns.
func (set *Set) PostChain(c *Chain) {
	set.chains.Add(1)
	host := c.Next()
	c.enqueue(host)
	host.kick()
}

func (c *Chain) enqueue(host *Shard) {
	c.node.job, c.epoch = c, host.set.epoch.Load()
	host.mailbox.post(&c.node)
}

// RunOn implements Job.
func (c *Chain) RunOn(host *Shard) {
	next := c.runSteps(host)
	host.publish() // the Chain may end before the host's turn does
	if next == nil {
		host.set.chains.Add(-1)
		c.Done()
		return
	}
	c.enqueue(next)
	if invariant.Yield("chain.moved"); next.Idle() {
		next.wakeKeeper() // not kick, which would run work of one shard inside another's
	}
}

// runSteps runs steps with the host's turn and one borrowed turn. It returns the shard for which the next step has to wait,
// or nil after the last step.
func (c *Chain) runSteps(host *Shard) (next *Shard) {
	var borrowed *Shard
	giveBack := func() {
		if borrowed != nil {
			borrowed.giveBack()
			borrowed = nil
		}
	}
	defer giveBack()
	for s, first := c.Next(), true; s != nil; s, first = c.Next(), false {
		if s != host && s != borrowed {
			if giveBack(); !s.borrow() {
				s.set.noteContention()
				return s
			}
			borrowed = s
		}
		if s == borrowed && !s.mailbox.empty() || s == host && !first && !c.mayReturnTo(host) {
			return s
		}
		c.Step(s)
	}
	return nil
}

// mayReturnTo reports whether another step may run ahead of the host's mailbox. A blocked client that is about to be served
// comes first. So does a parallel transaction, because an earlier step may have seen its part on another shard.
func (c *Chain) mayReturnTo(host *Shard) bool {
	return host.waiting.ahead == 0 && host.set.epoch.Load() == c.epoch
}

// FinishChains orders all steps of the Chains under way before any work that reaches a shard from now on. An Exclusive over
// all shards does the same. FinishChains does not wait, and the caller may hold turns.
func (set *Set) FinishChains() {
	if set.chains.Load() == 0 {
		return
	}
	set.order.push(&Transaction{Shards: set.Shards, Body: set.runChains, Done: func() {}})
	for _, s := range set.Shards {
		s.wakeKeeper()
	}
}

// runChains runs the remaining steps of all Chains. The caller holds all turns, so each Chain is in a mailbox. The Chain
// stays there, and is Done when its host comes to it.
func (set *Set) runChains() {
	if set.chains.Load() == 0 {
		return
	}
	for _, host := range set.Shards {
		host.mailbox.collect()
		for n := host.mailbox.first; n != nil; n = n.next {
			if c, is := n.job.(*Chain); is {
				for s := c.Next(); s != nil; s = c.Next() {
					c.Step(s)
					s.publish()
				}
			}
		}
	}
}
