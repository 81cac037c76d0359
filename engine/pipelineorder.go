package engine

// pipelineOrder is the setting pipeline_order. It divides the commands of a session into steps. Each step has taken effect,
// and is recorded, before the next step begins. Only inside a step may commands on different shards change places.
//
// Three rules keep that order:
//
//  1. A burst runs shard by shard only if the commands of each session are one step, or are on one shard. Any other burst
//     runs in request order (ordered.go).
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
	// mayCopy reports whether one of them may leave its shards free while a collection is copied (transfer.go).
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
