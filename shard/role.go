package shard

import "sync/atomic"

// role is a shard's part in a cluster. Written under the turn.
type role struct {
	// follows says that another node decides when its keys go. Anybody may read it.
	follows atomic.Bool
	// strays says that it may have keys of slots that are not its own, which are on their way.
	strays bool
}

// routeBySlot makes the set that of a cluster which has not said yet who leads what.
func (set *Set) routeBySlot() {
	set.Router.layout = new(atomic.Pointer[Layout])
	set.Router.SetLayout(&Layout{Partitioned: true})
	for _, s := range set.Shards {
		s.role.follows.Store(true)
	}
}

// SetLeading says whether the shard expires and evicts keys itself. Owned by the turn.
func (s *Shard) SetLeading(leads bool) {
	s.role.follows.Store(!leads)
	s.expiry.arm(s, s.set.Now())
	s.eviction.threshold.Store(askFirst)
}

// HideStrays says whether there may be keys of other shards' slots, which no walk shows then. Owned by the turn.
func (s *Shard) HideStrays(on bool) { s.role.strays = on }

// hides says that a key is a stray for a call. The primary sees all that it has put there.
func (s *Shard) hides(c *Call, key []byte) bool {
	return s.role.strays && !c.repeats() && s.set.Of(key, 0) != s
}

// repeats says that the call does what the leader of its shard has done, whose layout may have been another.
func (c *Call) repeats() bool {
	return c.Client != nil && c.Client.Primary && c.set.Router.Partitioned()
}

// usedByShare is what the data would occupy if all shards of the fullest node were as large as those that this
// one leads. So each leader keeps its shards to their share of a limit, and all replicas fit everywhere.
func (set *Set) usedByShare() int64 {
	var bytes, led int64
	for _, s := range set.Shards {
		if !s.role.follows.Load() {
			bytes += s.footprint.publicBytes.Load() + s.eviction.needed.Load()
			led++
		}
	}
	return (bytes - set.Passing()) * max(set.Hosted.Load(), led) / max(led, 1)
}
