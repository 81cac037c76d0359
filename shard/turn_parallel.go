package shard

import (
	"cmp"
	"slices"

	"hyperkv/internal/invariant"
)

// A ParallelUnit is one unit whose commands run on several goroutines. Each command has all its keys on one shard, and
// the commands of a shard run in their order, on one goroutine at a time.
//
//  1. The owner holds the turns of all shards of the unit, and calls Begin.
//  2. A worker runs the commands of a shard with that shard's Lane. The owner's turn covers the worker.
//  3. When all workers have returned, the owner calls End. As for any unit, one record has all effects, and only then
//     are keyspace events, observers and waiters told. Events keep the order of the commands across shards.
//
// The zero value is ready. Owned by the holder of the turns.
type ParallelUnit struct {
	lanes  []*Lane // by shard index
	events []positionedEvent
}

// A Lane is the part of a ParallelUnit on one shard. Owned by the worker that runs it.
type Lane struct {
	// Call runs the lane's commands. Their arguments must stay valid until the unit ends.
	Call   Call
	events []positionedEvent
}

// A positionedEvent is an event with the position of its command in the unit.
type positionedEvent struct {
	event
	position int
}

// AllowsParallelUnits reports whether shards may be changed by a ParallelUnit. They may not where each command has to
// make room first (eviction, a storage backend), nor in a cluster or a site. Safe for concurrent use.
func (set *Set) AllowsParallelUnits() bool {
	return set.disk.Load() == nil && !(set.Evicts() && set.mayEvict()) && !set.KeepsLedger()
}

// AllowsParallelRepeats reports whether a follower may apply a batch to the shards of the call by a ParallelUnit. A follower
// does not evict, so max_memory is no obstacle. A storage backend and a site are, and so is a blocked client, which has to be
// served before a later command takes away what it waits for.
func (c *Call) AllowsParallelRepeats() bool {
	return len(c.shards) > 1 && c.set.disk.Load() == nil && !c.set.Router.ByPartition() &&
		!slices.ContainsFunc(c.shards, func(s *Shard) bool { return s.WaitingKeys() > 0 })
}

// Begin opens the unit on the shards of whole.
func (u *ParallelUnit) Begin(whole *Call) {
	invariant.Assert(whole.effects.units == 0, "a parallel unit begins inside another unit")
	if u.lanes == nil {
		u.lanes = make([]*Lane, len(whole.set.Shards))
	}
	whole.BeginUnit()
	for _, s := range whole.shards {
		if u.lanes[s.Index] == nil {
			l := new(Lane)
			l.Call.BindTo(s).BeginUnit() // which never ends: End takes what has collected
			l.Call.effects.argsStay = true
			u.lanes[s.Index] = l
		}
	}
}

// Lane returns the lane of one of the unit's shards.
func (u *ParallelUnit) Lane(s *Shard) *Lane { return u.lanes[s.Index] }

// Ran is called after each command of the lane, with the command's position among all commands of the unit.
func (l *Lane) Ran(position int) {
	c := &l.Call
	if len(c.events) == 0 {
		return
	}
	for _, e := range c.events {
		l.events = append(l.events, positionedEvent{e, position})
	}
	clear(c.events)
	c.events, c.eventsLeft = c.events[:0], 0
}

// End ends the unit as Call.EndUnit does.
func (u *ParallelUnit) End(whole *Call) {
	for _, s := range whole.shards {
		l := u.lanes[s.Index]
		whole.effects.list = append(whole.effects.list, l.Call.effects.list...)
		u.events = append(u.events, l.events...)
		clear(l.events)
		l.events = l.events[:0]
	}
	slices.SortStableFunc(u.events, func(a, b positionedEvent) int { return cmp.Compare(a.position, b.position) })
	whole.events = slices.Grow(whole.events, len(u.events))
	for i := range u.events {
		whole.events = append(whole.events, u.events[i].event)
	}
	clear(u.events)
	u.events = u.events[:0]
	whole.EndUnit()
	for _, s := range whole.shards {
		u.lanes[s.Index].Call.effects.reset()
	}
}

// Awaited reports whether a blocked client waits for a key of the shard. Owned by the turn.
func (s *Shard) Awaited(database int, key []byte) bool {
	return s.waiting.queues[waitedKey{database, string(key)}] != nil
}
