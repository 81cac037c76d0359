package streams

import (
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// With a storage backend, blocks of a large stream may be only on disk, and a command ends where it cannot read one. The
// commands of groups read entries between their changes. So they go through those entries once before, which pins their
// blocks.

// pin pins the entries that XREADGROUP is going to deliver from its ith stream. They may be fewer than were asked for.
func (r *reading) pin(c *shard.Call, i int, s *object.StreamView, g *object.StreamGroup) {
	if r.pinned == nil {
		r.pinned, r.pinnedClaims = map[int]object.StreamID{}, map[int]int64{}
	}
	if r.fresh(i) {
		isShort := false
		claimed := r.claimable(c, g, r.count, func(id object.StreamID) bool {
			isShort = !s.PinClaim(id)
			return !isShort
		})
		if isShort {
			s.PinEntry(object.MaxStreamID, true) // for unread
			r.pinned[i], r.pinnedClaims[i] = g.LastID(), int64(len(claimed))
			c.ReadShort()
			return
		}
		until, spent := s.PinBehind(g.LastID(), r.count)
		if r.pinned[i] = until; spent && !r.reachesCount(s, g, len(claimed), until) {
			c.ReadShort()
		}
		return
	}
	consumer, found := g.Consumer(r.consumer)
	if !found {
		return
	}
	from, _ := r.from(i).Next()
	n := int64(0)
	consumer.EachPending(from, func(p *object.StreamPending) bool {
		if !s.PinEntry(p.ID, n == 0) {
			r.pinned[i], _ = p.ID.Prev()
			c.ReadShort()
			return false
		}
		n++
		return n != r.count
	})
}

// reachesCount reports whether the claimed entries, and the group's new entries up to an ID, are as many as COUNT asks for.
func (r *reading) reachesCount(s *object.StreamView, g *object.StreamGroup, claimed int, until object.StreamID) bool {
	if r.count == 0 {
		return false
	}
	entries := int64(claimed)
	from, _ := g.LastID().Next()
	s.Range(from, until, func(*object.StreamEntry) bool {
		entries++
		return entries < r.count
	})
	return entries >= r.count
}

// pinnedUntil is the last ID that XREADGROUP may deliver from its ith stream.
func (r *reading) pinnedUntil(i int) object.StreamID {
	if until, paged := r.pinned[i]; paged {
		return until
	}
	return object.MaxStreamID
}

// pinAutoClaim pins the entries that XAUTOCLAIM is going to look at, and returns how many those are. They may be fewer than it may try.
func pinAutoClaim(c *shard.Call, s *object.StreamView, g *object.StreamGroup, from object.StreamID, count, minIdle int64) (tries int64) {
	d, triesMax := claims{minIdle: minIdle}, count*autoClaimTries
	d.c = c
	g.EachPending(from, func(p *object.StreamPending) bool {
		if !s.PinClaim(p.ID) {
			return false
		}
		if !s.Has(p.ID) || d.idle(p) {
			count--
		}
		tries++
		return tries < triesMax && count > 0
	})
	return tries
}

// pinTrim takes a copy of the view, which PinTrim moves to the heap: the caller's view would go there for every XADD.
//
//go:noinline
func pinTrim(c *shard.Call, s object.StreamView, t *trimming) {
	if c.ScribeOf(c.Key()) != nil {
		s.PinTrimmed(&t.StreamTrim)
	}
	s.PinTrim(&t.StreamTrim)
}
