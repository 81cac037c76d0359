package shard

import (
	"slices"
	"sync"

	"hyperkv/internal/accounts"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// Once a lease has the nodes of a paged hash, set or sorted set, it fetches the leaves of each need's Portion, in rounds:
//
//  1. Under the turn, it selects the Portion with the leaves that it has, and notes those that are unread.
//  2. Without a turn, it reads those.
//
// One round is enough for a hash. In a sorted set one leaf leads to the next. No segment can be outdated, because a leaf of
// these types does not become absent again while its value has the same paging.

const (
	// leafRoundsMax is enough for a binary search among equal scores. The command reads what is left.
	leafRoundsMax = 48
	// leafReaders is how many leaves of one lease are read at a time.
	leafReaders = 8
)

// lacks reports whether something has to be fetched for a need, whose key has an entry.
func (s *Shard) lacks(n *Need, e keyspace.Entry) bool {
	if e.IsStub() {
		return true
	}
	g := pagingOf(e)
	if g == nil {
		return false
	}
	unread, all := s.selectFetched(n, e, g, nil)
	return all || len(unread) > 0
}

// selectFetched is step 1 for one need. all says that the need is for the whole value.
func (s *Shard) selectFetched(n *Need, e keyspace.Entry, g *paging, segments map[uint32][]byte) (unread []uint32, all bool) {
	switch {
	case !s.set.suffices(n.portion, e):
		return nil, true
	case object.IsQueue(e.Type()):
		return nil, false
	case s.set.isPopular(g):
		return nil, true
	}
	h := &fetchedHome{Collection: s.collectionOf(n.Database, e), segments: segments}
	_ = CatchReadFailure(func() error { // the command finds that out
		s.pageIn(n.Database, n.Hash, e, func() {
			all = g.marks.Select(e.Type(), h, func(selector *object.Selector) { n.portion.Select(selector, n.args) })
		})
		return nil
	})
	return h.unread, all
}

// A leavesOutcome is how the rounds of a lease have ended.
type leavesOutcome uint8

const (
	leavesFetched leavesOutcome = iota // or left to the commands
	leavesWidened                      // a need has lost its Portion, and the fetch has to begin again
	leavesTooLarge
)

// fetchLeaves takes the rounds. The caller holds no turn.
func (l *Lease) fetchLeaves(limit int64) leavesOutcome {
	budget := accounts.PagedRead.Of(limit)
	if limit == 0 {
		budget = pagedReadBytesDefault
	}
	for _, p := range l.parts {
		var fetched map[*paging]map[uint32][]byte
		for round := 0; p.mayBePaged && round < leafRoundsMax; round++ {
			var unread []leafKey
			widened := false
			if p.shard.visit(func() { unread, widened = p.selectFetched(fetched) }); widened {
				return leavesWidened
			}
			if len(unread) == 0 {
				break
			}
			if budget <= 0 {
				return leavesTooLarge
			}
			if fetched = p.shard.readLeaves(unread, &budget); len(fetched) == 0 {
				break
			}
		}
	}
	return leavesFetched
}

// selectFetched is step 1 for one shard.
func (p *leasePart) selectFetched(fetched map[*paging]map[uint32][]byte) (unread []leafKey, widened bool) {
	s, noted := p.shard, map[leafKey]bool{}
	if len(fetched) > 0 {
		s.call.MakeRoom()
	}
	for g, segments := range fetched {
		g.singleReads += len(segments)
	}
	s.eachNeeded(p.needs, func(need int, e keyspace.Entry) {
		n, g := &p.needs[need], pagingOf(e)
		if g == nil || n.portion == nil {
			return
		}
		segments, all := s.selectFetched(n, e, g, fetched[g])
		if all {
			n.portion, widened = nil, true
		}
		for _, segment := range segments {
			if key := (leafKey{g, segment}); !noted[key] {
				noted[key], unread = true, append(unread, key)
			}
		}
	})
	s.disk.leaves.endCommand()
	return unread, widened
}

// readLeaves is step 2. It stops when the budget is spent, and returns nothing if a read fails. Safe for concurrent use.
func (s *Shard) readLeaves(unread []leafKey, budgetBytes *int64) map[*paging]map[uint32][]byte {
	s.set.LongAhead()
	fetched := map[*paging]map[uint32][]byte{}
	for some := range slices.Chunk(unread, leafReaders) {
		var leaves [leafReaders]cachedLeaf
		var readers sync.WaitGroup
		for i, key := range some {
			if leaves[i].key = key; i > 0 {
				readers.Go(leaves[i].fill)
			}
		}
		leaves[0].fill()
		readers.Wait()
		s.disk.counts.leafReads.Add(uint64(len(some)))
		for i, key := range some {
			if leaves[i].err != nil {
				return nil
			}
			if fetched[key.of] == nil {
				fetched[key.of] = map[uint32][]byte{}
			}
			fetched[key.of][key.segment] = leaves[i].segment
			*budgetBytes -= int64(len(leaves[i].segment))
		}
		if *budgetBytes <= 0 {
			break
		}
	}
	return fetched
}
