package object

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"hyperkv/shard/ds"
)

var queuedPairs = [][]byte{[]byte("n"), []byte("1")}

// claimableIDs returns the milliseconds of the IDs in a group's claim queue.
func claimableIDs(g *StreamGroup, latest int64) (ids []uint64, next int64) {
	next = g.EachClaimable(latest, func(p StreamPending) bool {
		ids = append(ids, p.ID.Ms)
		return true
	})
	return ids, next
}

// The model is a list to which each delivery or release is appended, sorted stably by time.
func TestClaimQueueAgainstAModel(t *testing.T) {
	const entries = 300
	r := rand.New(rand.NewPCG(1, 2))
	var arena ds.Arena
	defer arena.Close()
	h := newStreamHome(&arena)
	s := StreamOf(h, &DefaultLimits)
	for ms := range uint64(entries) {
		s.Append(StreamID{Ms: ms + 1}, queuedPairs)
	}
	g := s.AddGroup([]byte("g"), StreamID{}, 0)
	claimableIDs(&g, 0)
	var model []StreamPending // Time is -1 for a released entry
	for step := range int64(6000) {
		id, name := StreamID{Ms: 1 + r.Uint64N(entries)}, []byte{byte(r.IntN(20))}
		consumer, found := g.Consumer(name)
		if !found {
			consumer = g.AddConsumer(name, 0, 0)
		}
		p := StreamPending{ID: id, Consumer: consumer.Number(), Time: step/10 + r.Int64N(3)}
		model = slices.DeleteFunc(model, func(old StreamPending) bool { return old.ID == id })
		switch choice := r.IntN(100); {
		case choice < 60:
			g.AddPending(&p)
			model = append(model, p)
		case choice < 75:
			g.Release(id, 0)
			model = append(model, StreamPending{ID: id, Consumer: noConsumer, Time: -1})
		case choice < 98:
			g.RemovePending(id)
		default:
			g.RemovePending(id)
			g.RemoveConsumer(name)
			model = slices.DeleteFunc(model, func(old StreamPending) bool { return old.Consumer == p.Consumer })
		}
		if step%50 != 0 {
			continue
		}
		s.check()
		slices.SortStableFunc(model, func(a, b StreamPending) int { return cmp.Compare(a.Time, b.Time) })
		latest, wantNext, released := max(step/10-r.Int64N(20), 0), int64(-1), 0
		var want []uint64
		for _, p := range model {
			if p.Time > latest {
				wantNext = p.Time
				break
			}
			if want = append(want, p.ID.Ms); p.Released() {
				released++
			}
		}
		if got, next := claimableIDs(&g, latest); !slices.Equal(got, want) || next != wantNext || g.Released() != released {
			t.Fatalf("step %d: %v, then %d, with %d released; want %v, %d, %d", step, got, next, g.Released(), want, wantNext, released)
		}
	}
	if n := NodeBytes(Stream, StreamTree, h.root, &arena); int64(n) != arena.Bytes() {
		t.Errorf("%d bytes are counted, %d occupied", n, arena.Bytes())
	}
	if h.free(3); arena.Stats().Objects != 0 {
		t.Errorf("%d objects are left", arena.Stats().Objects)
	}
}

func TestClaimQueueBoundsItsRuns(t *testing.T) {
	var arena ds.Arena
	defer arena.Close()
	s := StreamOf(newStreamHome(&arena), &DefaultLimits)
	for ms := range uint64(500) {
		s.Append(StreamID{Ms: ms + 1}, queuedPairs)
	}
	g := s.AddGroup([]byte("g"), StreamID{}, 0)
	g.AddConsumer(nil, 0, 0)
	claimableIDs(&g, 0)
	for ms := uint64(500); ms > 0; ms-- {
		g.AddPending(&StreamPending{ID: StreamID{Ms: ms}, Time: 7})
	}
	s.check()
	if last := g.numbers.Last(); last.Key().Lo != queueRunsMax-1 {
		t.Errorf("the last run is %d", last.Key().Lo)
	}
}

// A countingHome counts the leaves of entries and of pending entries that a view reads.
type countingHome struct {
	*streamHome
	hold  Hold
	reads int
}

func (h *countingHome) Hold() *Hold { return &h.hold }

// claimReads is how many leaves a claim of up to 10 entries reads.
func claimReads(h *streamHome, latest int64) (reads, claimed int) {
	counting := &countingHome{streamHome: h}
	counting.hold.audience = audience{reader: true, past: &Past{halt: func() { counting.reads++ }}}
	s := StreamOf(counting, &DefaultLimits)
	g, _ := s.Group([]byte("g"))
	g.EachClaimable(latest, func(StreamPending) bool {
		claimed++
		return claimed < 10
	})
	return counting.reads, claimed
}

func TestClaimsReadOnlyWhatTheyClaim(t *testing.T) {
	const entries, readsMax = 50_000, 100
	var arena ds.Arena
	defer arena.Close()
	h := newStreamHome(&arena)
	s := StreamOf(h, &DefaultLimits)
	g := s.AddGroup([]byte("g"), StreamID{}, 0)
	g.AddConsumer(nil, 0, 0)
	for ms := uint64(1); ms <= entries; ms++ {
		s.Append(StreamID{Ms: ms}, queuedPairs)
		g.AddPending(&StreamPending{ID: StreamID{Ms: ms}, Time: 1000 + int64(ms)})
	}
	if g.hasQueue() {
		t.Error("a group has a claim queue before its first claim")
	}
	f := func(what string, latest int64, want int) {
		t.Helper()
		if first, _ := claimReads(h, latest); what == "the first" && first <= readsMax {
			t.Fatalf("building the queue has read only %d leaves", first)
		}
		if reads, claimed := claimReads(h, latest); claimed != want || reads > readsMax {
			t.Errorf("%s: %d leaves were read for %d entries, want %d entries", what, reads, claimed, want)
		}
	}
	f("the first", 0, 0)
	f("few are idle", 1003, 3)
	f("all are idle", math.MaxInt64, 10)
	for ms := uint64(1); ms < entries-1; ms++ {
		s.Delete(StreamID{Ms: ms})
	}
	f("most are deleted", math.MaxInt64, 2)

	// Another site brings a deleted entry back.
	s.Insert(StreamID{Ms: 5}, queuedPairs)
	f("one is back", math.MaxInt64, 3)
	s.check()
}
