package engine

import (
	"fmt"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// In a cluster a command that has passed the gate is admitted to its group, or finds the leader:
//
//	its tenure can be entered ──► it runs as on a single server, and its reply is held      held.go
//	another node leads ─────────► MOVED, or it is handed on                                 handover.go
//	nobody leads yet ───────────► the session waits, and parses it again
type admission uint8

const (
	admitted admission = iota
	diverted           // it is answered, or will be
	deferred           // the session is held
)

const (
	// stallMillisMax is how long commands wait for a node that is elected and does not serve. stallGapMillis without
	// one that waits end a stall.
	stallMillisMax = 5000
	stallGapMillis = 500

	errMovingSlots resp.Error = "TRYAGAIN Slots are being moved"
)

// shardFor is where a command with one key runs, if nothing about the cluster wants a closer look at it.
func (s *Session) shardFor(c *Command, key []byte, hash uint64) (index int, ok bool) {
	router := s.engine.Shards.Router
	if s.visit == nil {
		return router.IndexOf(key, hash), true
	}
	at, layout := slot.Of(key), router.Layout()
	t := s.enter(layout.GroupOf(at), at, c.Flags)
	if t == nil || c.Is(Write) && t.lacksReplicas() {
		return 0, false
	}
	return int(t.layout.Slots[at]), true
}

// enter enters the tenure of a group for a command, and returns nil if that cannot run here now.
func (s *Session) enter(group, at int, flags Flags) *Tenure {
	v, t := s.visit, s.engine.Tenure(group)
	if !v.mayUse(t, at, flags) || v.barred.has(group) || flags&(Write|MayReplicate) != 0 && t.Lead.Full() {
		return nil
	}
	if !v.entered.has(group) {
		// Earlier commands on the same keys may be undecided in another tenure, or at another node.
		if t != v.tenures[group] && (v.held.any() || v.handover != nil) || !t.Enter() {
			return nil
		}
		v.tenures[group] = t
		v.entered |= 1 << group
	}
	return t
}

func (v *visit) mayUse(t *Tenure, at int, flags Flags) bool {
	return t != nil && t.Serves(at) &&
		(t.Lead != nil || onlyReads(flags) && !v.proxied.on && (v.Followers || v.Level == ReadStale) && t.Fresh(v.Staleness))
}

func onlyReads(f Flags) bool { return f&(Read|Write|MayReplicate) == Read }

// admit decides about a command. Its arguments may have moved afterwards.
func (s *Session) admit(c *Command, args [][]byte) ([][]byte, admission) {
	at, err := s.locate(c, args)
	if err == nil && c.Is(PubSub) && at >= 0 {
		at, err = noSlot, s.admitChannel(c, at)
	}
	if err != nil {
		return args, s.turnAway(c, err)
	}
	if s.multi != nil && !c.Is(Transparent) {
		return args, s.turnAway(c, s.admitQueued(c, args, at))
	}
	shares := s.shares(c, args)
	if c.standsAlone() || at == allSlots || shares || c.Session != nil && c.Flags&(Immediate|Follows) == 0 {
		// It may take long or change how the session reads: those before it are to have their tickets.
		if args = s.settle(args); args == nil {
			return nil, deferred
		}
	}
	result := admitted
	s.visit.current, s.loop.crossing.within = nil, nil
	switch partitioned := s.engine.Shards.Router.Partitioned(); {
	case at == allSlots && partitioned && !s.visit.proxied.on:
		return args, s.spread(c, args)
	case at != noSlot:
		args, result = s.admitAt(c, args, at)
	case partitioned && c.Scope == ScopeKeys:
		s.loop.crossing.within = s.engine.Shards.Shards[:1] // a script without keys must not take them all
	}
	if result == admitted && shares {
		seen := s.engine.cluster.changes.Load()
		if s.visit.sharing, err = s.engine.cluster.Sharing(); s.visit.sharing == nil && err == nil {
			return nil, s.park(seen)
		}
		result = s.turnAway(c, err)
	}
	return args, result
}

// shares reports whether the command changes settings, users or libraries of the whole cluster.
func (s *Session) shares(c *Command, args [][]byte) bool {
	return c.Shares != nil && c.Shares(args) || c.aborts && s.multi != nil && s.multi.shares
}

// standsAlone says that a session does nothing else while the command is under way.
func (c *Command) standsAlone() bool { return c.Start != nil || c.Is(Blocking) }

// settle runs all commands before the one at hand, and leaves their tenures. It returns the arguments, or nil if
// the session has to wait for that.
func (s *Session) settle(args [][]byte) [][]byte {
	if s.loop.burst.count > 0 {
		args = s.loop.flushKeeping(s, args)
	}
	if !s.pipeline.empty() {
		s.hold = holdFence
		return nil
	}
	s.leaveTenures()
	return args
}

// admitQueued notes the slot of a command that MULTI is about to queue.
func (s *Session) admitQueued(c *Command, args [][]byte, at int) (err error) {
	e, m := s.engine, s.multi
	if c.Scope != ScopeKeys && c.Shares == nil && e.Shards.Router.Partitioned() {
		return spansGroups(c)
	}
	if at >= 0 && s.followsMoved() && !s.visit.mayUse(e.Tenure(s.groupOf(at)), at, c.Flags) {
		if leader, self, _ := e.cluster.Leader(s.groupOf(at)); leader != nil && !self {
			return s.moved(at, leader)
		}
	}
	m.shares = m.shares || c.Shares != nil && c.Shares(args)
	if m.slot, err = e.joinSlots(m.slot, at); err != nil {
		m.crossesSlots = true // which Redis leaves to EXEC to say
	}
	return nil
}

// admitAt admits a command to the group of a slot.
func (s *Session) admitAt(c *Command, args [][]byte, at int) ([][]byte, admission) {
	e, v, flags := s.engine, s.visit, c.Flags
	usesWatch := c.aborts || c.watches
	if c.aborts {
		flags = s.multi.flags
	}
	if usesWatch && v.watch.pin != nil {
		return args, s.handOn(c, args, at)
	}
	for settled := false; ; settled = true {
		seen, group := e.cluster.changes.Load(), s.groupOf(at)
		t := s.enter(group, at, flags)
		usable := t != nil || v.mayUse(e.Tenure(group), at, flags) && !v.barred.has(group)
		if watched := v.watch.tenure; usesWatch && watched != nil && (!usable || watched.ended()) {
			return args, s.failWatch(c)
		}
		if t != nil && flags&Write != 0 && t.lacksReplicas() {
			s.Refuse(c, resp.ErrNoReplicas)
			return args, diverted
		}
		if t != nil {
			return args, s.runIn(t, c, at)
		}
		// What was done under a lead that is over is to be decided before the next leader hears of more.
		last := v.tenures[group]
		behind := v.entered.has(group) || last != nil && last.Lead != nil && v.held.any() || v.handover != nil && v.handover.started
		switch {
		case !usable && !behind:
			v.tenures[group] = nil
			return args, s.findLeader(c, args, at, seen)
		case settled:
			return nil, s.park(seen)
		}
		if args = s.settle(args); args == nil {
			return nil, deferred
		}
	}
}

// runIn prepares the session for a command that has entered a tenure.
func (s *Session) runIn(t *Tenure, c *Command, at int) admission {
	if at == allSlots && t.Moving && c.Is(Write) {
		return s.turnAway(c, errMovingSlots)
	}
	if c.watches {
		s.visit.watch = clusterWatch{slot: at, tenure: t}
	}
	s.visit.current, s.loop.crossing.within = t, t.Shards
	return admitted
}

// failWatch answers EXEC, or a further WATCH, after the watched keys were out of sight.
func (s *Session) failWatch(c *Command) admission {
	w := s.here()
	if c.aborts {
		s.discard()
		w.NullArray()
	} else {
		w.OK()
	}
	s.keepHere(&w, s.takeDrop())
	return diverted
}

// findLeader sees off a command that cannot run here.
func (s *Session) findLeader(c *Command, args [][]byte, at int, seen uint64) admission {
	e, v, group := s.engine, s.visit, s.groupOf(at)
	if v.proxied.on {
		v.barred = ^groupSet(0) // what follows must not overtake it
		return s.turnAway(c, Elsewhere(e.cluster.Token()))
	}
	switch leader, self, err := e.cluster.Leader(group); {
	case err != nil:
		return s.turnAway(c, err)
	case leader == nil, self && !s.stalled():
		return s.park(seen)
	case self:
		return s.turnAway(c, resp.Error("TRYAGAIN The shard is being loaded, or its slots are being moved"))
	case at >= 0 && (s.followsMoved() || c.aborts && !s.multi.portable()):
		return s.turnAway(c, s.moved(at, leader))
	case c.Scope == ScopeKeys && s.tracking.Load() != nil: // a script that names no keys
		return s.turnAway(c, s.moved(0, leader))
	}
	return s.handOn(c, args, at)
}

// followsMoved says that the client is told where a slot is. One that tracks keys must read them where they change.
func (s *Session) followsMoved() bool {
	v := s.visit
	return !v.proxied.on && (v.speaksCluster || s.engine.cluster.proxy.Load() == proxyNothing || s.tracking.Load() != nil)
}

func (s *Session) moved(at int, to *topology.Node) error {
	host, port := s.Endpoint(to)
	return resp.Error(fmt.Sprintf("MOVED %d %s:%d", at, host, port))
}

// turnAway answers a command with an error, if there is one. A transaction is over then.
func (s *Session) turnAway(c *Command, err error) admission {
	if err == nil {
		return admitted
	}
	if c.aborts { // clients look for the error itself, not for EXECABORT
		if !s.sendsBack() {
			s.loop.counter.Rejected(c.id)
		}
		s.discard()
		c = nil
	}
	s.Refuse(c, err)
	return diverted
}

// park holds the session until its earlier commands are over, or else until the cluster has changed.
func (s *Session) park(seen uint64) admission {
	if s.fence() {
		s.hold = holdCluster
		s.awaitCluster(seen)
	}
	return deferred
}

// stalled notes that a command waits for this node, and says whether that has gone on for too long.
func (s *Session) stalled() bool {
	v, now := s.visit, quietMillis()
	if now-v.stalledAt > stallGapMillis {
		v.stalledSince = now
	}
	v.stalledAt = now
	return now-v.stalledSince > stallMillisMax
}

// admitsNext says that a script may run in the tenure of the one before it.
func (s *Session) admitsNext(c *Command, args [][]byte) bool {
	if s.visit == nil {
		return true
	}
	at, err := s.engine.slotOf(c, args)
	return err == nil && at != noSlot && s.visit.mayUse(s.visit.current, at, c.Flags)
}
