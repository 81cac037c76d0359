package engine

import (
	"slices"

	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// pipelineOrder is the setting pipeline_order. It divides the commands of a session into steps. Each step has taken effect,
// and is recorded, before the next step begins. Only inside a step may commands on different shards change places.
//
// Three rules keep that order:
//
//  1. A burst runs shard by shard only if the commands of each session are one step, or are on one shard. Any other burst
//     runs in request order (orderedRun).
//  2. When a command has to be posted to a busy shard, the session's later steps in the burst are posted with it.
//  3. While a session has posted commands, its next step waits before it joins a burst (postedStep).
type pipelineOrder uint32

const (
	orderStrict  pipelineOrder = iota // a step is one command
	orderWrites                       // a step is one write, or consecutive reads of one name
	orderRelaxed                      // a step is consecutive commands of one name
)

var pipelineOrders = map[string]pipelineOrder{"strict": orderStrict, "writes": orderWrites, "relaxed": orderRelaxed}

// sameStep reports whether two consecutive commands of a session are in one step.
func (e *Engine) sameStep(first, second *Command) bool {
	order := pipelineOrder(e.limits.pipelineOrder.Load())
	return first == second && (order == orderRelaxed || order == orderWrites && onlyReads(first.Flags))
}

// postedStep describes the commands that a session has posted to busy shards. Owned by the session's loop.
type postedStep struct {
	any bool
	// command is the command of their step, or nil if no later command may join them.
	command *Command
	// mayCopy reports whether one of them may leave its shards free while a collection is copied (loop_transfer.go).
	mayCopy bool
}

// add notes a posted command. nil stands for commands that no later command may join.
func (p *postedStep) add(c *Command) {
	p.mayCopy = p.any && p.mayCopy || c != nil && c.Is(travels)
	if p.any && p.command != c {
		c = nil
	}
	p.any, p.command = true, c
}

// holdsBack reports whether the session's next command on keys has to wait for waitPipeline.
func (p *postedStep) holdsBack(s *Session, c *Command) bool { return p.any && p.isAhead(s, c) }

func (p *postedStep) isAhead(s *Session, c *Command) bool {
	p.any = !s.pipeline.empty()
	// The mailbox of an only shard keeps the order by itself.
	return p.any && (p.mayCopy || len(s.engine.Shards.Shards) > 1 && !s.engine.sameStep(p.command, c))
}

// needsOrder reports whether the single-shard commands of some session in the burst are several steps on several shards.
func (l *Loop) needsOrder() bool {
	b := &l.burst
	if len(b.touched) < 2 {
		return false
	}
	var first *entry // of the session
	severalSteps, severalShards := false, false
	for i := range b.count {
		switch en := &b.entries[i]; {
		case en.shard == nil:
		case first == nil || first.owner != en.owner:
			first, severalSteps, severalShards = en, false, false
		default:
			severalSteps = severalSteps || !l.engine.sameStep(first.command, en.command)
			severalShards = severalShards || first.shard != en.shard
			if severalSteps && severalShards {
				return true
			}
		}
	}
	return false
}

// joinsCrossing reports whether a multi-shard command on the given shards may join those in the burst. By rule 2 they may all
// become one transaction, which should not hold more shards than its first command needs. Validated reads are rarely
// posted, and gain much by running together.
func (l *Loop) joinsCrossing(s *Session, c *Command, shards shardSet) bool {
	b := &l.burst
	first := b.entries[b.crossing.first].command
	covered := b.shardsOf(b.crossing.first).covers(shards)
	switch {
	case c.Is(travels): // it may be on one shard of a cluster, where a write must not hold the turns of other groups
		return covered
	case b.entries[b.crossing.last].command.Is(travels):
		return false // see batch.runAfterCopy
	}
	return covered || l.engine.sameStep(first, c) || first.EachKey != nil && l.readsValidated(s, c)
}

// addLaterSteps extends a group of multi-shard commands that is about to be posted by the rest of the burst, unless all of
// them are one step and none may wait for a copy. It reports whether it has, and then shards includes the shards of the rest.
func (l *Loop) addLaterSteps(g *group, shards shardSet) bool {
	b := &l.burst
	oneStep := !b.entries[b.crossing.last].command.Is(travels) // nothing may pass a command that waits for a copy
	for i := g.first + 1; i < b.count && oneStep; i++ {
		c := b.entries[i].command
		oneStep = c == nil || l.engine.sameStep(b.entries[g.first].command, c)
	}
	if oneStep {
		return false
	}
	*g = b.regroup(g.first, b.count)
	for i := g.first; i >= 0; i = b.entries[i].next {
		shards.addAll(b.shardsOf(i))
	}
	return true
}

// An orderedRun runs the single-shard commands of a burst so that each session's commands take effect in request order.
// It uses the cheapest of three ways that the shards allow, and may change the way between any two commands:
//
//  1. While no other goroutine wants a turn, the loop holds all shards of the burst as a shard.Bundle, and runs the entries
//     from first to last. That takes no more turns than running shard by shard.
//  2. Otherwise the loop holds one turn at a time. Each session is queued at the shard of its next command, and a turn
//     advances all sessions in the shard's queue.
//  3. If the next shard of a session stays busy, the session's remaining commands are posted as a shard.Chain.
//
// Owned by the loop.
type orderedRun struct {
	bundle  shard.Bundle
	cursors []cursor     // one for each session with commands left
	queues  []shardQueue // by shard
	due     []int        // the shards with a queue that the current pass over the shards will not visit
	visited bool         // the current pass has had a turn
}

// A cursor is the entries of one session that have not run, from next up to end.
type cursor struct {
	next, end int
	behind    *cursor // in its shardQueue
}

// A shardQueue lists the sessions whose next command is on one shard, in the order of their arrival.
type shardQueue struct{ first, last *cursor }

// bundleWindow is how many entries are prefetched at a time under a bundle.
const bundleWindow = 32

// isBrief reports whether a command's time does not grow with the size of a collection. Only such commands run under a
// bundle, where a slow command would block the other shards too.
func isBrief(c *Command) bool {
	return c.Is(Fast) || slices.Contains([]string{"set", "setex", "psetex", "del"}, c.fullName)
}

// runOrdered runs the burst's single-shard commands, or posts them.
func (l *Loop) runOrdered(patience shard.Patience) {
	e, b, o := l.engine, &l.burst, &l.ordered
	brief := o.begin(b)
	for prefetched := false; !e.foreignOnly && len(o.cursors) > 0; prefetched = true {
		if brief && o.bundle.Enter(e.Shards, b.touched) {
			l.runBundled()
			o.bundle.Exit()
			if o.dropFinished(); len(o.cursors) == 0 {
				return
			}
		}
		if !prefetched && b.spreadThinly() {
			l.prefetchGroups()
		}
		stuck := l.runQueued(patience)
		if o.dropFinished(); stuck {
			break
		}
	}
	for _, c := range o.cursors {
		g := b.regroup(c.next, c.end)
		l.postChain(b.sessions[b.entries[c.next].owner], &g)
	}
}

// begin makes the cursors of a burst, and reports whether all its commands are brief.
func (o *orderedRun) begin(b *burst) (brief bool) {
	if o.queues == nil {
		o.queues = make([]shardQueue, len(b.groups))
	}
	o.cursors, brief = o.cursors[:0], true
	owner := int32(-1)
	for i := range b.count {
		en := &b.entries[i]
		if en.shard == nil {
			continue
		}
		if en.owner != owner {
			owner, o.cursors = en.owner, append(o.cursors, cursor{next: i})
		}
		o.cursors[len(o.cursors)-1].end = i + 1
		brief = brief && en.command.brief
	}
	return brief
}

func (o *orderedRun) dropFinished() {
	o.cursors = slices.DeleteFunc(o.cursors, func(c cursor) bool { return c.next == c.end })
}

// advance moves the cursor to the session's next command on a shard, or to the end.
func (c *cursor) advance(b *burst) {
	for c.next++; c.next < c.end && b.entries[c.next].shard == nil; c.next++ {
	}
}

// runBundled runs entries for as long as the bundle allows.
func (l *Loop) runBundled() {
	b, o, out := &l.burst, &l.ordered, l.replies()
	call, w := &b.call, &b.writer
	*w = resp.Writer{Buf: *out}
	var at clock.Stamp
	prefetchedUntil := 0
sessions:
	for i := range o.cursors {
		c := &o.cursors[i]
		for begun := false; c.next < c.end; c.advance(b) {
			en := &b.entries[c.next]
			if !o.bundle.Allows(en.shard) {
				break sessions
			}
			if c.next >= prefetchedUntil {
				prefetchedUntil = min(c.next+bundleWindow, b.count)
				b.prefetchEntries(b.entries[c.next:prefetchedUntil])
				at, begun = clock.TakeStamp(), false
			}
			if call.BindTo(en.shard); !begun {
				l.beginSession(call, en, l.timeOfBurst(at))
				begun = true
			}
			at = l.runEntry(call, en, at)
		}
	}
	call.Counter = nil
	if set := l.engine.Shards; set.Evicts() && prefetchedUntil > 0 {
		for _, i := range b.touched {
			call.BindTo(set.Shards[i]).RegainRoom()
		}
	}
	call.EndClient()
	*out, w.Buf = w.Buf, nil
}

// queuedPasses is after how many passes over the shards' queues a bundle is tried again.
const queuedPasses = 4

// runQueued advances the sessions with one turn at a time. It reports whether all sessions that are left wait for shards
// that have stayed busy.
func (l *Loop) runQueued(patience shard.Patience) (stuck bool) {
	set, b, o := l.engine.Shards, &l.burst, &l.ordered
	for i := range o.cursors {
		o.enqueue(b, &o.cursors[i])
	}
	for pass := 0; pass < queuedPasses && len(o.due) > 0 && !stuck; pass++ {
		b.visits, o.due, o.visited = o.due, b.visits[:0], false
		busy := set.VisitEach(b.visits, shard.NoPatience, l.runQueue)
		if !o.visited { // there is nothing to do but wait
			busy = set.VisitEach(busy, patience, l.runQueue)
		}
		o.due, stuck = append(o.due, busy...), !o.visited
	}
	for _, i := range o.due {
		o.queues[i] = shardQueue{}
	}
	o.due = o.due[:0]
	return stuck
}

// enqueue queues a session at the shard of its next command.
func (o *orderedRun) enqueue(b *burst, c *cursor) {
	index := b.entries[c.next].shard.Index
	q := &o.queues[index]
	if q.first == nil {
		q.first, o.due = c, append(o.due, index)
	} else {
		q.last.behind = c
	}
	q.last, c.behind = c, nil
}

// runQueue advances each session in the queue of a shard, whose turn is held, up to its first command on another shard. It
// stops early for a blocked client that has to be served first.
func (l *Loop) runQueue(sh *shard.Shard) {
	b, o, out := &l.burst, &l.ordered, l.replies()
	call, w := b.call.BindTo(sh), &b.writer
	if g := &b.groups[sh.Index]; !g.visited {
		g.visited = true
		b.prefetch(call, g)
	}
	*w = resp.Writer{Buf: *out}
	c := o.queues[sh.Index].first
	o.queues[sh.Index], o.visited = shardQueue{}, true
	at := clock.TakeStamp()
	for now, overtaken := l.timeOfBurst(at), false; c != nil; {
		l.beginSession(call, &b.entries[c.next], now)
		for ; !overtaken && c.next < c.end && b.entries[c.next].shard == sh; c.advance(b) {
			at = l.runEntry(call, &b.entries[c.next], at)
			overtaken = call.Overtaken()
		}
		behind := c.behind
		if c.next < c.end {
			o.enqueue(b, c)
		}
		c = behind
	}
	call.Counter = nil
	call.RegainRoom()
	call.EndClient()
	*out, w.Buf = w.Buf, nil
}
