package object

import (
	"encoding/binary"

	"hyperkv/internal/invariant"
	"hyperkv/shard/ds"
)

// A StreamView is a stream: a log of entries, each with an ID and pairs of texts, and the
// groups of consumers that read it together. It is never packed:
//
//	root: entries 24 │ groups 24 │ last ID 16 │ last deleted ID 16 │ added 8 │ blocks 8
//	           │          └──► one leaf per group, by name: see stream_group.go, and stream_annex.go
//	           └──► blocks of entries, by ID: see stream_block.go
//
// This layout is on disk as well: see stored.go before changing it.
//
// A view holds the states of its trees; there is one at a time for a key.
// Owned by the shard's turn.
type StreamView struct {
	home    Home
	limits  *Limits
	entries Tree
	groups  Tree
}

// Where things are in the root.
const (
	streamEntriesAt = 0
	streamGroupsAt  = TreeStateBytes
	streamLastAt    = 2 * TreeStateBytes
	streamDeletedAt = streamLastAt + idBytes
	streamAddedAt   = streamDeletedAt + idBytes
	streamBlocksAt  = streamAddedAt + 8
	streamRootBytes = streamBlocksAt + 8

	idBytes = 16
)

// EmptyStream is the root of a stream without entries and groups. It is not
// changed by anybody.
var EmptyStream = make([]byte, streamRootBytes)

// StreamOf is the stream at home.
func StreamOf(h Home, l *Limits) (s StreamView) {
	s.home, s.limits = h, l
	loadTrees(h, h.Root(), &s.entries, &s.groups)
	s.groups.hold = s.entries.hold // a Past reads both trees
	return s
}

// Every change of a stream concerns those who watch the key. Those who wait for it need only hear of new entries, and of what is
// released or gone in a group.
func (s *StreamView) changeEntries(more bool) MemberObserver { return s.changeFor(more) }
func (s *StreamView) changeGroups(less bool)                 { s.changeFor(less) }

func (s *StreamView) changeFor(waiters bool) MemberObserver {
	if h, ok := s.home.(SelectiveHome); ok && !waiters {
		return h.ChangeUnawaited()
	}
	return s.home.Change()
}

// save stores the states of the trees after a change.
func (s *StreamView) save() {
	root := s.home.Root()
	s.entries.Save(root[streamEntriesAt:])
	s.groups.Save(root[streamGroupsAt:])
}

// Len is how many entries there are.
func (s *StreamView) Len() int { return s.entries.Len() }

// LastID is the ID that the next entry's has to exceed: as a rule that of the
// entry added last, whether or not it is still there.
func (s *StreamView) LastID() StreamID { return readID(s.home.Root()[streamLastAt:]) }

// MaxDeletedID is the greatest ID that was deleted, other than by trimming.
func (s *StreamView) MaxDeletedID() StreamID { return readID(s.home.Root()[streamDeletedAt:]) }

// Added is how many entries were ever added.
func (s *StreamView) Added() int64 {
	return int64(binary.LittleEndian.Uint64(s.home.Root()[streamAddedAt:]))
}

// Blocks is how many blocks the entries are kept in.
func (s *StreamView) Blocks() int {
	return int(binary.LittleEndian.Uint64(s.home.Root()[streamBlocksAt:]))
}

func (s *StreamView) addBlocks(n int) {
	binary.LittleEndian.PutUint64(s.home.Root()[streamBlocksAt:], uint64(s.Blocks()+n))
}

// SetMeta changes what LastID, MaxDeletedID and Added answer. The last ID must
// not be below that of an entry.
func (s *StreamView) SetMeta(last, maxDeleted StreamID, added int64) {
	s.changeGroups(false) // which read on from there
	if last.Less(s.LastID()) {
		s.requeue(last, s.LastID())
	}
	root := s.home.Root()
	writeID(root[streamLastAt:], last)
	writeID(root[streamDeletedAt:], maxDeleted)
	binary.LittleEndian.PutUint64(root[streamAddedAt:], uint64(added))
}

func readID(p []byte) StreamID {
	return StreamID{binary.LittleEndian.Uint64(p), binary.LittleEndian.Uint64(p[8:])}
}

func writeID(p []byte, id StreamID) {
	binary.LittleEndian.PutUint64(p, id.Ms)
	binary.LittleEndian.PutUint64(p[8:], id.Seq)
}

// unknownRead is a count of entries read that nobody knows, as Redis has it.
const unknownRead = -1

// ReadUpTo is how many entries were added up to and including id, if what the
// stream remembers of deleted ones is enough to tell; otherwise it is below 0.
func (s *StreamView) ReadUpTo(id StreamID) int64 {
	added, last := s.Added(), s.LastID()
	switch {
	case added == 0:
		return 0
	case s.Len() == 0 && !last.Less(id), id == last:
		return added
	case last.Less(id):
		return unknownRead
	}
	first, deleted := s.FirstID(), s.MaxDeletedID()
	if deleted.IsZero() || deleted.Less(first) {
		switch {
		case id.Less(first):
			return max(added-int64(s.Len()), 0) // files may count too few
		case id == first:
			return max(added-int64(s.Len()), 0) + 1
		}
	}
	return unknownRead
}

// DeletedBehind tells whether an entry behind id, or id itself, may have been
// deleted while entries before it are still there.
func (s *StreamView) DeletedBehind(id StreamID) bool {
	deleted := s.MaxDeletedID()
	if s.Len() == 0 || deleted.IsZero() || deleted.Less(s.FirstID()) {
		return false
	}
	return !deleted.Less(id)
}

// EntriesBehind is how many entries have a greater ID.
func (s *StreamView) EntriesBehind(id StreamID) int {
	next, ok := id.Next()
	if !ok || s.Len() == 0 || !id.Less(s.LastEntryID()) {
		return 0
	}
	c := s.entries.Seek(next.key(), nil)
	b := s.block(&c)
	before := c.Rank()
	for at := b.first; at < len(b.bytes); before++ {
		e, following := b.entry(at)
		if !e.ID.Less(next) {
			break
		}
		at = following
	}
	return s.Len() - before
}

// check walks the stream and panics on a broken invariant; for tests.
func (s *StreamView) check() {
	blocks := 0
	s.entries.check(func(ref ds.Ref, key Key, count int) {
		if blocks++; !isAbsent(ref) {
			checkBlock(s.entries.Leaf(ref), key.streamID(), count)
		}
	})
	invariant.Assert(blocks == s.Blocks(), "a stream counts its blocks wrongly")
	s.groups.check(func(ref ds.Ref, key Key, count int) {
		if !isAnnex(s.groups.Leaf(ref)) {
			checkGroup(s, ref, key, count)
		}
	})
	if a, found := s.Annex(); found {
		a.check()
	}
}
