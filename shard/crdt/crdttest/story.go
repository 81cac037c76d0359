package crdttest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"hyperkv/shard/crdt"
)

const (
	storySteps = 300
	sitesMax   = 5
	// settleRounds is how often all sites have to report until all is settled.
	settleRounds = 4
)

type story[V crdt.Value[V]] struct {
	Subject[V]
	t         testing.TB
	seed      uint64
	rand      *rand.Rand
	step      int
	lossShare float64 // of messages

	sites    []*site[V]
	lastSite crdt.Site
	// moves are what is left to do for a site that joins or leaves, in this order.
	moves []func()
	shown map[string]string // by what was seen
}

type site[V crdt.Value[V]] struct {
	*crdt.Replica[V]
	clock       crdt.Clock
	aheadMillis int64
	inbox       []func(*site[V]) error
}

func newStory[V crdt.Value[V]](t testing.TB, seed uint64, subject Subject[V]) *story[V] {
	s := &story[V]{Subject: subject, t: t, seed: seed, rand: rand.New(rand.NewPCG(seed, 0)), shown: map[string]string{}}
	s.lossShare = pick(s.rand, 0, 0, 0, 0.05, 0.3, 1)
	for range pick(s.rand, 2, 2, 3, 3, 4, sitesMax) {
		newcomer := s.newSite()
		for _, old := range s.sites {
			old.AddPeer(s.lastSite)
		}
		s.sites = append(s.sites, newcomer)
	}
	return s
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (s *story[V]) anySite() *site[V] { return pick(s.rand, s.sites...) }

func (s *story[V]) newSite() *site[V] {
	s.lastSite++
	newcomer := &site[V]{Replica: crdt.NewReplica[V](s.lastSite), clock: crdt.Clock{SkewMax: 5 * time.Second}}
	newcomer.aheadMillis = pick(s.rand, 0, 0, 0, time.Hour, -time.Hour).Milliseconds()
	for _, old := range s.sites {
		newcomer.AddPeer(old.State().Site)
	}
	return newcomer
}

// nowMillis stands still for some steps, so that there are ties.
func (s *story[V]) nowMillis(at *site[V]) int64 { return 1e12 + int64(s.step/8) + at.aheadMillis }

func (s *story[V]) fail(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("seed %d, step %d: %s", s.seed, s.step, fmt.Sprintf(format, args...))
}

func (s *story[V]) must(err error) {
	if s.t.Helper(); err != nil {
		s.fail("%v", err)
	}
}

// tell takes random steps. How often each kind is taken differs from story to story.
func (s *story[V]) tell() {
	var steps []func(*site[V])
	for _, kind := range []struct {
		take    func(*site[V])
		weights []int
	}{
		{s.change, []int{4, 8, 20}},
		{s.receiveOne, []int{10, 30, 60}},
		{s.receiveAll, []int{0, 4, 12}},
		{s.sendState, []int{1, 8}},
		{s.sendReports, []int{0, 10}},
		{s.tellReports, []int{0, 20}},
		{func(*site[V]) { s.settleAll() }, []int{2, 12}},
		{func(at *site[V]) { at.Settle() }, []int{5, 15}},
		{func(at *site[V]) { at.Replica = copyOf(s, at.Replica) }, []int{0, 2}},
		{s.move, []int{0, 0, 3}},
		{func(*site[V]) { s.checkLaws() }, []int{2}},
	} {
		steps = append(steps, slices.Repeat([]func(*site[V]){kind.take}, pick(s.rand, kind.weights...))...)
	}
	for s.step = range storySteps {
		at := s.anySite()
		pick(s.rand, steps...)(at)
		s.judge(at.State())
	}
}

func (s *story[V]) change(at *site[V]) {
	seen := at.State().Seen
	delta := at.Change(at.clock.Next(s.nowMillis(at)), func(e crdt.Event, value V) V { return s.Change(s.rand, e, seen, value) })
	sent := *copyOf(s, &delta)
	s.sendAll(at, func(to *site[V]) error {
		to.clock.Observe(sent.Stamp, s.nowMillis(to))
		return to.Apply(sent)
	})
}

func (s *story[V]) sendState(from *site[V]) {
	sent, to := *copyOf(s, new(from.State())), s.anySite()
	to.inbox = append(to.inbox, func(to *site[V]) error { return to.Merge(sent) })
}

func (s *story[V]) sendReports(from *site[V]) {
	sent := *copyOf(s, new(from.Report()))
	s.sendAll(from, func(to *site[V]) error { return to.Hear(sent) })
}

// tellReports overtakes all that is on its way, so that sites settle as early as they can.
func (s *story[V]) tellReports(from *site[V]) {
	from.Settle()
	for _, to := range s.sites {
		_ = to.Hear(from.Report()) // it may be a stranger
	}
}

func (s *story[V]) settleAll() {
	for range settleRounds {
		for _, at := range s.sites {
			s.tellReports(at)
		}
	}
}

func (s *story[V]) sendAll(from *site[V], message func(to *site[V]) error) {
	for _, to := range s.sites {
		if to != from && s.rand.Float64() >= s.lossShare {
			to.inbox = append(to.inbox, message)
		}
	}
}

func (s *story[V]) receiveOne(at *site[V]) {
	if len(at.inbox) == 0 {
		return
	}
	if i := pick(s.rand, 0, s.rand.IntN(len(at.inbox))); s.receive(at, at.inbox[i]) && s.rand.IntN(8) > 0 {
		at.inbox = slices.Delete(at.inbox, i, i+1)
	}
}

func (s *story[V]) receiveAll(at *site[V]) {
	at.inbox = slices.DeleteFunc(at.inbox, func(message func(*site[V]) error) bool { return s.receive(at, message) })
}

// receive says whether the message is done with.
func (s *story[V]) receive(at *site[V], message func(*site[V]) error) bool {
	err := message(at)
	if errors.Is(err, crdt.ErrLeftBehind) {
		s.must(err)
	}
	s.judge(at.State())
	return !errors.Is(err, crdt.ErrEarly)
}

// move takes the next step for a site that joins or leaves, of which the others hear one after the other.
func (s *story[V]) move(at *site[V]) {
	switch {
	case len(s.moves) > 0:
		s.moves[0]()
		s.moves = s.moves[1:]
	case len(s.sites) == sitesMax || len(s.sites) > 2 && s.rand.IntN(2) == 0:
		s.sites = slices.DeleteFunc(s.sites, func(other *site[V]) bool { return other == at })
		for _, other := range s.sites {
			s.moves = append(s.moves, func() { other.RemovePeer(at.State().Site) })
		}
	default:
		newcomer := s.newSite()
		for _, other := range s.sites {
			s.moves = append(s.moves, func() { other.AddPeer(newcomer.State().Site) })
		}
		s.moves = append(s.moves, func() {
			s.must(newcomer.Merge(at.State()))
			s.sites = append(s.sites, newcomer)
		})
	}
}

// end lets all sites hear everything.
func (s *story[V]) end() {
	for _, move := range s.moves {
		move()
	}
	for _, at := range s.sites {
		s.receiveAll(at)
	}
	first := s.sites[0]
	for _, other := range s.sites {
		s.must(first.Merge(other.State()))
	}
	for _, other := range s.sites {
		s.must(other.Merge(first.State()))
	}
	s.settleAll()
	s.settleAll() // the first may have been held up by what was proposed before
	for _, at := range s.sites {
		s.judge(at.State())
		s.same("sites differ in the end", at.State(), first.State())
		if left := at.Unsettled(); left > 0 && !s.KeepsDots {
			s.fail("%d dots are left in %q", left, s.marshal(at.State()))
		}
	}
}
