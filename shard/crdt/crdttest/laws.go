package crdttest

import (
	"bytes"
	"encoding"
	"fmt"
	"math/rand/v2"
	"testing"

	"hyperkv/shard/crdt"
)

// A Subject is a type to be checked.
type Subject[V crdt.Value[V]] struct {
	// Change returns a random change of a value, whose site has seen so much.
	Change func(r *rand.Rand, e crdt.Event, seen crdt.Vector, value V) V
	// Show writes all that a reader can see of a value.
	Show func(V) string
	// Expect, if it is set, says what Show must write for a site that has seen so much.
	Expect func(seen crdt.Vector) string
	// KeepsDots says that some may be left when all sites have seen everything.
	KeepsDots bool
}

// Check fails the test unless, all through the story of a seed:
//
//   - sites that have seen the same changes show the same, whether these came as deltas or in states, in whichever
//     order, and whatever was settled meanwhile;
//   - the order, the grouping and the repetition of merges do not matter;
//   - Clear leaves nothing that exists;
//   - what is marshaled comes back the same;
//   - in the end all sites are equal to the byte, and no dot is left.
func Check[V crdt.Value[V]](t testing.TB, seed uint64, subject Subject[V]) {
	t.Helper()
	s := newStory(t, seed, subject)
	s.tell()
	s.end()
}

// judge looks at what a site shows.
func (s *story[V]) judge(state crdt.State[V]) {
	seen, shown := fmt.Sprint(state.Seen), s.Show(state.Value)
	want, known := s.shown[seen]
	switch {
	case known:
	case s.Expect != nil:
		want = s.Expect(state.Seen)
	default:
		want = shown
	}
	if s.shown[seen] = want; shown != want {
		s.fail("having seen %s, site %d shows\n\t%s\nand not\n\t%s", seen, state.Site, shown, want)
	}
}

// joined is Replica.Merge without its shortcuts.
func joined[V crdt.Value[V]](a, b crdt.State[V]) crdt.State[V] {
	h := crdt.Horizon{Settled: a.Horizon.Settled.Union(b.Horizon.Settled), Floor: a.Horizon.Floor.Union(b.Horizon.Floor)}
	value := a.Value.Merge(b.Value, crdt.Meeting{Mine: a.Seen, Theirs: b.Seen, Horizon: h, Whole: true})
	return crdt.State[V]{Site: a.Site, Seen: a.Seen.Union(b.Seen), Horizon: h, Value: value}
}

func (s *story[V]) checkLaws() {
	a, b, c := s.anySite().State(), s.anySite().State(), s.anySite().State()
	s.same("a merge with itself changes a state", joined(a, a), a)
	s.same("a merge that is repeated changes a state", joined(joined(a, b), b), joined(a, b))
	s.same("the order of a merge matters", joined(a, b), joined(b, a))
	s.same("the grouping of merges matters", joined(joined(a, b), c), joined(a, joined(b, c)))
	s.judge(joined(a, b))

	cleared := copyOf(s, s.anySite().Replica)
	cleared.Change(0, func(e crdt.Event, value V) V { return value.Clear(e) })
	if cleared.Value().Exists() {
		s.fail("Clear leaves %s", s.Show(cleared.Value()))
	}
}

// same compares two states, as far settled as they may be.
func (s *story[V]) same(otherwise string, a, b crdt.State[V]) {
	a.Site, a.Value, b.Value = b.Site, a.Value.Settle(a.Horizon), b.Value.Settle(b.Horizon)
	if p, q := s.marshal(a), s.marshal(b); !bytes.Equal(p, q) {
		s.fail("%s:\n\t%s\t%q\n\t%s\t%q", otherwise, s.Show(a.Value), p, s.Show(b.Value), q)
	}
}

func (s *story[V]) marshal(m encoding.BinaryMarshaler) []byte {
	p, err := m.MarshalBinary()
	s.must(err)
	return p
}

// copyOf is what a message is after it was stored or sent.
func copyOf[V crdt.Value[V], M any, P interface {
	*M
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}](s *story[V], message P) P {
	sent, arrived := s.marshal(message), P(new(M))
	if s.must(arrived.UnmarshalBinary(sent)); !bytes.Equal(s.marshal(arrived), sent) {
		s.fail("%q comes back as %q", sent, s.marshal(arrived))
	}
	return arrived
}
