package engine

import (
	"fmt"

	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// In a cluster a command that has passed the gate is admitted to its group, or finds the leader:
//
//	its tenure can be entered ──► it runs as on a single server, and its reply is held      cluster_replies.go
//	another node leads ─────────► MOVED, or it is forwarded                                 cluster_forward.go
//	nobody leads yet ───────────► the session is suspended, and dispatches it again

const (
	// stallMillisMax is how long commands wait for a node that is elected and does not serve. stallGapMillis without
	// one that waits end a stall.
	stallMillisMax = 5000
	stallGapMillis = 500

	errMovingSlots resp.Error = "TRYAGAIN Slots are being moved"
	errNotServing  resp.Error = "TRYAGAIN The shard is being loaded, or its slots are being moved"
)

// enter enters the tenure of a group for a command, and returns nil if the command cannot run here now.
func (cs *clusterSession) enter(group, at int, flags Flags) *Tenure {
	t := cs.engine.Tenure(group)
	if !cs.mayUse(t, at, flags) || cs.barred.has(group) || flags&(Write|MayReplicate) != 0 && t.Lead.Full() {
		return nil
	}
	if !cs.entered.has(group) {
		// Earlier commands on the same keys may be undecided in another tenure, or at another node.
		if t != cs.tenures[group] && (cs.held.any() || cs.forward != nil) || !t.Enter() {
			return nil
		}
		cs.tenures[group] = t
		cs.entered |= 1 << group
		cs.sentinel.needsMaster = cs.sentinel.needsMaster || t.Lead != nil
	}
	return t
}

// mayUse reports whether a tenure serves a command on a slot: as the leader, or as a follower that the client accepts.
func (cs *clusterSession) mayUse(t *Tenure, at int, flags Flags) bool {
	return t != nil && t.Serves(at) &&
		(t.Lead != nil || onlyReads(flags) && !cs.proxy.on && (cs.Followers || cs.Level == ReadStale) && t.Fresh(cs.Staleness))
}

func onlyReads(f Flags) bool { return f&(Read|Write|MayReplicate) == Read }

// admitCommand is admit in a cluster.
func (cs *clusterSession) admitCommand(c *Command, args [][]byte) outcome {
	s, e := cs.session, cs.engine
	at, err := cs.locate(c, args)
	if err == nil && c.Is(PubSub) && at >= 0 {
		at, err = noSlot, cs.admitChannel(c, at)
	}
	if err != nil {
		return cs.reject(c, err)
	}
	if e.servesSentinelClients() && c.fullName == "cluster|nodes" && s.multi == nil && cs.isStackExchange() {
		if result := cs.admitClusterProbe(c); result != commandProceeds {
			return result
		}
	}
	if seen := e.cluster.changes.Load(); cs.awaitsScripts(c) {
		return cs.retryLater(seen)
	}
	if s.multi != nil && !c.Is(Transparent) {
		return cs.reject(c, cs.admitQueued(c, args, at))
	}
	if result := cs.awaitLevel(c, args); result != commandProceeds {
		return result
	}
	shares := cs.shares(c, args)
	if c.standsAlone() || at == allSlots || shares || c.InCluster != nil || c.Session != nil && c.Flags&(Immediate|Follows) == 0 {
		// The command may take long or change how the session reads, so the commands before it take their tickets first.
		if !cs.drain() {
			return waitFor(waitPipeline)
		}
	}
	if c.countsCopies && cs.held.any() { // WAIT counts the copies of what is committed
		return cs.retryLater(e.cluster.changes.Load())
	}
	if c.InCluster != nil {
		if result := cs.offerToCommand(c, args, at); result != commandProceeds {
			return result
		}
	}
	result := commandProceeds
	cs.current, s.loop.crossing.within = nil, nil
	switch partitioned := e.shardsAreGroups(); {
	case at == allSlots && !cs.proxy.on && (partitioned || dropsIndexes(e, c, s.db)):
		return cs.scatter(c, args)
	case at != noSlot:
		result = cs.admitAt(c, args, at)
	case partitioned && c.Scope == ScopeKeys:
		s.loop.crossing.within = e.Shards.Shards[:1] // a script without keys must not take them all
	}
	if result == commandProceeds && shares {
		result = cs.admitShared(c, args)
	}
	if result == commandProceeds && (c.changesScripts() || c.aborts && s.multi != nil && s.multi.changesScripts) {
		cs.scripts = e.SharedScripts()
	}
	return result
}

// offerToCommand calls Command.InCluster. A client of Sentinel is treated as for any other command on keys.
func (cs *clusterSession) offerToCommand(c *Command, args [][]byte, at int) outcome {
	s := cs.session
	if !s.fence() {
		return waitFor(waitPipeline)
	}
	if at == allSlots && cs.mayFollowSentinel() {
		_, self, err := cs.engine.cluster.Leader(0)
		if err != nil {
			return cs.reject(c, err)
		}
		cs.sentinel.needsMaster = cs.sentinel.needsMaster || self
	}
	if !c.InCluster(s, c, args) {
		return commandProceeds
	}
	s.show(c, args)
	return commandDone
}

// shares reports whether the command changes settings, users, libraries or indexes of the whole cluster.
func (cs *clusterSession) shares(c *Command, args [][]byte) bool {
	m := cs.session.multi
	return c.Shares != nil && c.Shares(args) || c.aborts && m != nil && m.shares
}

// standsAlone says that a session does nothing else while the command is under way.
func (c *Command) standsAlone() bool { return c.Start != nil || c.Is(Blocking) }

// drain runs all commands before the command at hand, and leaves their tenures. False means that some are still under way.
func (cs *clusterSession) drain() bool {
	s := cs.session
	if s.loop.burst.count > 0 {
		s.flush()
	}
	if !s.pipeline.empty() {
		return false
	}
	cs.leaveTenures()
	return true
}

// admitQueued notes the slot of a command that MULTI is about to queue.
func (cs *clusterSession) admitQueued(c *Command, args [][]byte, at int) (err error) {
	e, m := cs.engine, cs.session.multi
	if c.Scope != ScopeKeys && c.Shares == nil && e.shardsAreGroups() {
		return spansGroups(c)
	}
	if at >= 0 && cs.followsMoved() && !cs.mayUse(e.Tenure(cs.groupOf(at)), at, c.Flags) {
		if leader, self, _ := e.cluster.Leader(cs.groupOf(at)); leader != nil && !self {
			return cs.moved(at, leader)
		}
	}
	m.shares = m.shares || c.Shares != nil && c.Shares(args)
	m.changesScripts = m.changesScripts || c.changesScripts()
	m.level = max(m.level, e.LevelOf(c, args))
	if m.slot, err = e.joinSlots(m.slot, at); err != nil {
		m.crossesSlots = true // which Redis leaves to EXEC to say
	}
	return nil
}

// admitAt admits a command to the group of a slot.
func (cs *clusterSession) admitAt(c *Command, args [][]byte, at int) outcome {
	e, flags := cs.engine, c.Flags
	usesWatch := c.aborts || c.watches
	if c.aborts {
		flags = cs.session.multi.flags
	}
	if usesWatch && cs.watch.pin != nil {
		return cs.forwardCommand(c, args, at)
	}
	for drained := false; ; drained = true {
		seen, group := e.cluster.changes.Load(), cs.groupOf(at)
		t := cs.enter(group, at, flags)
		usable := t != nil || cs.mayUse(e.Tenure(group), at, flags) && !cs.barred.has(group)
		if watched := cs.watch.tenure; usesWatch && watched != nil && (!usable || watched.ended()) {
			return cs.failWatch(c)
		}
		if t != nil && flags&Write != 0 && t.lacksReplicas() {
			cs.session.Refuse(c, resp.ErrNoReplicas)
			return commandDone
		}
		if t != nil {
			return cs.runIn(t, c, at)
		}
		// Commands that ran under a leadership that has ended must be decided before the next leader is sent more.
		last := cs.tenures[group]
		undecided := cs.entered.has(group) || last != nil && last.Lead != nil && cs.held.any() || cs.forward != nil && cs.forward.started
		switch {
		case !usable && !undecided:
			cs.tenures[group] = nil
			cs.sentinel.noteFollower(flags)
			return cs.findLeader(c, args, at, seen)
		case drained:
			return cs.retryLater(seen)
		case !cs.drain():
			return waitFor(waitPipeline)
		}
	}
}

// runIn prepares the session for a command that has entered a tenure.
func (cs *clusterSession) runIn(t *Tenure, c *Command, at int) outcome {
	if at == allSlots && t.Moving && c.Is(Write) {
		return cs.reject(c, errMovingSlots)
	}
	if at == allSlots && cs.refusePage(t) {
		return commandDone
	}
	if c.watches {
		cs.watch = clusterWatch{slot: at, tenure: t}
	}
	cs.current, cs.session.loop.crossing.within = t, t.Shards
	return commandProceeds
}

// failWatch answers EXEC, or a further WATCH, after the tenure has ended in which the keys were watched.
func (cs *clusterSession) failWatch(c *Command) outcome {
	s := cs.session
	w := s.here()
	if c.aborts {
		s.discard()
		w.NullArray()
	} else {
		w.OK()
	}
	s.keepHere(&w, s.takeDrop())
	return commandDone
}

// findLeader redirects or forwards a command that cannot run here, or has it wait for an election.
func (cs *clusterSession) findLeader(c *Command, args [][]byte, at int, seen uint64) outcome {
	s, cluster := cs.session, cs.engine.cluster
	if cs.resumes(c) {
		return cs.findLeaderOfResumed(c, args, at, seen)
	}
	if cs.proxy.on {
		return cs.sendBack(c)
	}
	switch leader, self, err := cluster.Leader(cs.groupOf(at)); {
	case err != nil:
		return cs.reject(c, err)
	case leader == nil, self && !cs.stalled():
		return cs.retryLater(seen)
	case self:
		return cs.reject(c, errNotServing)
	case at >= 0 && (cs.followsMoved() || c.aborts && !s.multi.portable()):
		return cs.reject(c, cs.moved(at, leader))
	case c.Scope == ScopeKeys && s.tracking.on(): // a script that names no keys
		return cs.reject(c, cs.moved(0, leader))
	}
	return cs.forwardCommand(c, args, at)
}

// sendBack refuses a forwarded command, which its node then sends to another leader.
func (cs *clusterSession) sendBack(c *Command) outcome {
	cs.barred = allGroups // the following commands must not overtake this one
	return cs.reject(c, Elsewhere(cs.engine.cluster.Token()))
}

// followsMoved reports whether the client is redirected. A client that tracks keys must read them where they change.
func (cs *clusterSession) followsMoved() bool {
	return !cs.proxy.on && (cs.clusterAware || cs.engine.cluster.proxy.Load() == proxyNothing || cs.session.tracking.on())
}

func (cs *clusterSession) moved(at int, to *topology.Node) error {
	if cs.mayFollowSentinel() {
		return cs.refuseAsReplica()
	}
	host, port := cs.session.Endpoint(to)
	return resp.Error(fmt.Sprintf("MOVED %d %s:%d", at, host, port))
}

// reject answers a command with an error, which ends a transaction if the command is EXEC. Without an error the command proceeds.
func (cs *clusterSession) reject(c *Command, err error) outcome {
	if err == nil {
		return commandProceeds
	}
	if cs.dismissInsteadOf(c, cs.countCrossSlot(err)) {
		return commandDone
	}
	s := cs.session
	if c.aborts { // clients look for the error itself, not for EXECABORT
		if !cs.sendsBack() {
			s.loop.counter.Rejected(c.id)
		}
		s.discard()
		c = nil
	}
	s.Refuse(c, err)
	return commandDone
}

// retryLater has the command at hand wait until the earlier commands are answered, or else until the cluster has changed.
func (cs *clusterSession) retryLater(seen uint64) outcome {
	if !cs.session.fence() {
		return waitFor(waitPipeline)
	}
	cs.awaitChange(seen)
	return waitFor(waitCluster)
}

// stalled notes that a command waits for this node, and reports whether that has gone on for too long.
func (cs *clusterSession) stalled() bool {
	now := quietMillis()
	if now-cs.stalledAt > stallGapMillis {
		cs.stalledSince = now
	}
	cs.stalledAt = now
	return now-cs.stalledSince > stallMillisMax
}

// In a cluster min-replicas-to-write is about the followers of the group that is written to. The leader counts them,
// so a node that forwards a write refuses nothing itself.

// lacksReplicas reports whether writes are refused during the tenure for want of followers.
func (t *Tenure) lacksReplicas() bool {
	limits := &t.engine.limits
	min := limits.replicasMin.Load()
	return min > 0 && limits.replicasLag.Load() > 0 && t.GoodFollowers != nil && int64(t.GoodFollowers()) < min
}

// fewestGoodFollowers is GoodReplicas in a cluster: the count of the worst group that the node leads. A node that
// leads none goes by what the other nodes have reported.
func (e *Engine) fewestGoodFollowers() int64 {
	fewest := -1
	for group := range e.Shards.Shards {
		if t := e.Tenure(group); t != nil && t.GoodFollowers != nil {
			if good := t.GoodFollowers(); fewest < 0 || good < fewest {
				fewest = good
			}
		}
	}
	if fewest < 0 {
		fewest = max(e.cluster.Status().ReadyCopies()-1, 0)
	}
	return int64(fewest)
}
