package object

import (
	"encoding/binary"

	"hyperkv/internal/invariant"
	"hyperkv/shard/ds"
)

// A StreamAnnex is the state that only some streams have: the idempotency records of producers (stream_producers.go),
// and the counter that orders released pending entries.
//
// The annex is the first leaf in the tree of groups, in the shape of a group without consumers. So a stream without an
// annex costs nothing more, and whatever copies, stores or rolls back groups does the same for the annex.
//
//	records 24 │ empty trees 48 │ zero 16 │ annexMark 8 │ zero 4 │ the numbers of annexField, 8 each
//
// This layout is on disk as well: see stored.go before changing it.
//
// A StreamAnnex holds the state of its tree; there is one at a time for a stream. Owned by the shard's turn.
type StreamAnnex struct {
	stream  *StreamView
	ref     ds.Ref
	records Tree
}

// annexMark stands where a group has its count of entries read, which is never below -1.
const annexMark = -2

// An annexField is one of the numbers of an annex.
type annexField int

const (
	annexDuration annexField = iota // 0 until the stream has idempotency limits of its own
	annexSize
	annexAdded
	annexDuplicates
	annexSerial // the last number that nextSerial has given
	annexSweep  // the hash of the producer at which the next sweep begins
	annexFields
)

func isAnnex(leaf []byte) bool {
	return int64(binary.LittleEndian.Uint64(leaf[groupReadAt:])) == annexMark
}

// Annex returns the annex of the stream, if the stream has one.
func (s *StreamView) Annex() (a StreamAnnex, found bool) {
	if s.groups.depth == 0 {
		return a, false
	}
	c := s.groups.First()
	if c.Key() != (Key{}) {
		return a, false
	}
	leaf := s.groups.Leaf(c.Leaf())
	if !isAnnex(leaf) {
		return a, false
	}
	return StreamAnnex{stream: s, ref: c.Leaf(), records: s.groups.load(leaf[groupPendingAt:])}, true
}

// EnsureAnnex returns the annex of the stream, and adds an empty annex if there is none.
func (s *StreamView) EnsureAnnex() StreamAnnex {
	if a, found := s.Annex(); found {
		return a
	}
	s.changeGroups(false)
	ref := s.groups.NewLeaf(groupNameAt+8*int(annexFields), 0)
	leaf, mark := s.groups.Leaf(ref), int64(annexMark)
	clear(leaf)
	binary.LittleEndian.PutUint64(leaf[groupReadAt:], uint64(mark))
	var first Cursor
	if s.groups.depth > 0 {
		first = s.groups.First()
	}
	insertLeaf(&s.groups, &first, ref, Key{}, true)
	s.save()
	a, _ := s.Annex()
	return a
}

func (a *StreamAnnex) get(f annexField) uint64 {
	return binary.LittleEndian.Uint64(a.stream.groups.Leaf(a.ref)[groupNameAt+8*int(f):])
}

func (a *StreamAnnex) set(f annexField, n uint64) {
	a.stream.changeGroups(false)
	binary.LittleEndian.PutUint64(a.stream.groups.Leaf(a.ref)[groupNameAt+8*int(f):], n)
}

// save stores the state of the tree of records in the leaf of the annex.
func (a *StreamAnnex) save() {
	keepLeaf(a.stream.groups.arena, a.ref) // for a home without a Hold
	a.records.Save(a.stream.groups.Leaf(a.ref)[groupPendingAt:])
}

// nextSerial returns a number above all that it has returned before.
func (a *StreamAnnex) nextSerial() uint64 {
	n := a.get(annexSerial) + 1
	a.set(annexSerial, n)
	return n
}

// check panics on a broken invariant; for tests.
func (a *StreamAnnex) check() {
	fingerprints := map[uint64][]byte{} // by queue: those whose IIDs have not been seen yet
	a.records.check(func(ref ds.Ref, key Key, count int) {
		invariant.Assert(count == 1, "a leaf of an annex is not one record")
		leaf := a.records.Leaf(ref)
		if p := producerRecord(leaf); key.Hi == producerRecords {
			invariant.Assert(p.count() > 0, "a producer has no idempotent ID")
			fingerprints[p.queue()] = p.fingerprints()
			return
		}
		left := fingerprints[key.Hi]
		invariant.Assert(len(left) > 0 && binary.LittleEndian.Uint16(left) == fingerprint(iidRecord(leaf).iid()), "an idempotent ID lacks its fingerprint")
		fingerprints[key.Hi] = left[fingerprintBytes:]
	})
	for _, left := range fingerprints {
		invariant.Assert(len(left) == 0, "a fingerprint lacks its idempotent ID")
	}
}
