package knn

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
)

// A model keeps the vectors of an index, and answers by brute force.
type model struct {
	*Index
	t       *testing.T
	random  *rand.Rand
	basis   [][]float32
	blobs   [][]byte // by owner
	slotOf  []Slot
	present []uint64 // owners, oldest first
}

func newModel(t *testing.T, o Options) *model {
	m := &model{Index: New(o), t: t, random: rand.New(rand.NewPCG(1, 2)), basis: make([][]float32, 6)}
	for i := range m.basis {
		for range o.Dim {
			m.basis[i] = append(m.basis[i], float32(m.random.NormFloat64()))
		}
	}
	t.Cleanup(m.Close)
	return m
}

func graphOptions(dim int, m Metric) Options {
	return Options{Dim: dim, Metric: m, Graph: true, M: 8, EFConstruction: 40}
}

func graphSize() int {
	if testing.Short() {
		return 600
	}
	return 4000
}

// draw returns a vector from a space of few dimensions, as embeddings are.
func (m *model) draw() []float32 {
	v := make([]float32, m.options.Dim)
	for _, direction := range m.basis {
		weight := float32(m.random.NormFloat64())
		for i, x := range direction {
			v[i] += weight * x
		}
	}
	return v
}

func (m *model) add(v []float32) {
	owner := uint64(len(m.blobs))
	s, err := m.Add(v, owner)
	if err != nil {
		m.t.Fatal(err)
	}
	m.blobs, m.slotOf, m.present = append(m.blobs, blobOf(Float32, v...)), append(m.slotOf, s), append(m.present, owner)
}

func (m *model) fill(n int) {
	for range n {
		m.add(m.draw())
	}
}

func (m *model) removeAt(i int) {
	m.Remove(m.slotOf[m.present[i]])
	m.slotOf[m.present[i]] = 0
	m.present = slices.Delete(m.present, i, i+1)
}

func (m *model) shrinkTo(n int) {
	for len(m.present) > n {
		m.removeAt(m.random.IntN(len(m.present)))
	}
}

func (m *model) distances(query []float32, owners []uint64) (sorted []float64) {
	blob := blobOf(Float32, query...)
	for _, owner := range owners {
		sorted = append(sorted, Distance(m.options.Metric, Float32, blob, m.blobs[owner]))
	}
	slices.Sort(sorted)
	return sorted
}

func (m *model) owners(found []Candidate, err error) (owners []uint64) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
	for _, c := range found {
		if m.slotOf[c.Owner] != c.Slot || slices.Contains(owners, c.Owner) {
			m.t.Fatalf("%+v is removed, or proposed twice", c)
		}
		owners = append(owners, c.Owner)
	}
	return owners
}

// wantRecall judges the graph itself: a search that has to scan counts as a failure.
func (m *model) wantRecall(when string, want float64) {
	m.t.Helper()
	m.Wait()
	m.checkGraph()
	const queries, k, ef = 40, 5, 20
	hits := 0
	for range queries {
		query := m.draw()
		s := m.Begin(query, nil)
		found, _, err := s.Nearest(k, min(ef, m.Len()/scanFactor-1))
		if s.seen == m.Len() || len(found) < k || len(found) > 2*k+10 {
			m.t.Fatalf("%s: saw %d of %d vectors, and proposed %d", when, s.seen, m.Len(), len(found))
		}
		s.End()
		limit := m.distances(query, m.present)[k-1]
		for _, d := range m.distances(query, m.owners(found, err))[:k] {
			if d <= limit {
				hits++
			}
		}
	}
	if recall := float64(hits) / (queries * k); recall < want {
		m.t.Errorf("%s: recall %.3f, want %.3f", when, recall, want)
	} else {
		m.t.Logf("%s: recall %.3f", when, recall)
	}
}

// checkGraph checks the invariants of an index whose builders are idle.
func (m *model) checkGraph() {
	m.t.Helper()
	slots, removed, duplicates, chained, towers := 0, 0, 0, 0, 0
	for s := m.slots.next(0, allSlots); s != 0; s = m.slots.next(s+1, allSlots) {
		h := m.header(s)
		slots++
		towers += int(h.level)
		if h.removedAt.Load() != 0 {
			removed++
		}
		if h.role != roleNode {
			duplicates++
			continue
		}
		for d := Slot(h.duplicate.Load()); d != 0; d = Slot(m.header(d).duplicate.Load()) {
			chained++
		}
		for level := range int(h.level) + 1 {
			links := m.links(h, level)
			for i := 0; i < len(links) && links[i].Load() != 0; i++ {
				if to := Slot(links[i].Load()); to == s || !m.isPresent(to) || m.header(to).role != roleNode || int(m.header(to).level) < level {
					m.t.Fatalf("slot %d has a bad link to %d on level %d", s, to, level)
				}
			}
		}
	}
	got := []int{m.Len(), m.Unlinked(), m.linked, m.slots.used, m.removedLinked, chained, m.towers.used}
	if want := []int{len(m.present), 0, slots, slots, removed, duplicates, towers}; !slices.Equal(got, want) {
		m.t.Fatalf("counts are %v, want %v", got, want)
	}
}

func TestFlatIsExact(t *testing.T) {
	for _, dim := range []int{5, 70} {
		for _, metric := range metrics {
			m := newModel(t, Options{Dim: dim, Metric: metric})
			m.fill(600)
			m.shrinkTo(400)
			m.fill(100)
			for _, k := range []int{1, 10, 300, 500} {
				query := m.draw()
				want := m.distances(query, m.present)
				s := m.Begin(query, nil)
				found, exhausted, err := s.Nearest(k, 0)
				if got := m.distances(query, m.owners(found, err)); !slices.Equal(got[:k], want[:k]) || len(got) > k+40 || exhausted != (k == 500) {
					t.Errorf("dim %d, metric %d, k %d: wrong nearest among %d; exhausted is %v", dim, metric, k, len(got), exhausted)
				}
				if got := m.distances(query, m.owners(s.Within(want[k-1], 0))); !slices.Equal(got[:k], want[:k]) || len(got) > k+40 {
					t.Errorf("dim %d, metric %d, k %d: wrong range of %d", dim, metric, k, len(got))
				}
				some, slots := m.present[100:150], []Slot{0, 1, math.MaxUint32}
				for _, owner := range some {
					slots = append(slots, m.slotOf[owner], m.slotOf[owner])
				}
				if got, n := m.distances(query, m.owners(s.NearestAmong(k, slots))), min(k, 50); !slices.Equal(got[:n], m.distances(query, some)[:n]) {
					t.Errorf("dim %d, metric %d, k %d: wrong nearest among some", dim, metric, k)
				}
				s.End()
			}
		}
	}
}

// recallMin allows for IP, which is no metric in the mathematical sense, and makes a worse graph.
func recallMin(m Metric) float64 {
	if m == IP {
		return 0.9
	}
	return 0.97
}

func TestRecall(t *testing.T) {
	for _, metric := range metrics {
		for _, dim := range []int{8, 64} {
			m := newModel(t, graphOptions(dim, metric))
			m.fill(graphSize())
			m.wantRecall(fmt.Sprintf("metric %d, dim %d", metric, dim), recallMin(metric))
		}
	}
}

func TestRecallSurvivesChurn(t *testing.T) {
	m, n := newModel(t, graphOptions(8, L2)), graphSize()
	m.fill(n)
	m.Wait()
	mapped := m.MappedBytes()
	for range 30 {
		m.shrinkTo(n - n/10)
		m.fill(n / 10)
		m.Wait()
	}
	m.wantRecall("after three times all vectors", 0.96)
	if m.MappedBytes() > mapped*3/2 {
		t.Errorf("grew from %d to %d bytes", mapped, m.MappedBytes())
	}
}

func TestRecallSurvivesDeletion(t *testing.T) {
	f := func(name string, rebuilds bool, remove func(m *model, n int)) {
		m, n := newModel(t, graphOptions(8, L2)), 2*graphSize()
		m.fill(n)
		m.Wait()
		pin := m.Begin(m.draw(), nil)
		remove(m, n)
		pin.End()
		m.wantRecall(name, 0.95)
		if rebuilt := m.generation.Load() > 0; rebuilt != rebuilds {
			t.Errorf("%s: rebuilt is %v", name, rebuilt)
		}
	}
	f("mended", false, func(m *model, n int) { m.shrinkTo(n * 3 / 10) })
	f("rebuilt", true, func(m *model, n int) { m.shrinkTo(n / 5) })
	f("cut in two", false, func(m *model, n int) {
		for i, owner := range slices.Backward(m.present) {
			if math.Abs(Float32.first(m.blobs[owner])) < 1.5 {
				m.removeAt(i)
			}
		}
	})
}

func TestRecallSurvivesDuplicatesAndOddVectors(t *testing.T) {
	for _, metric := range metrics {
		m, n := newModel(t, graphOptions(64, metric)), graphSize()
		popular, zero, broken := m.draw(), make([]float32, 64), m.draw()
		broken[3] = float32(math.NaN())
		for range 100 {
			m.add(broken)
			m.add(zero)
		}
		for i := range n {
			m.fill(1)
			m.add([][]float32{popular, zero}[i%2])
		}
		m.wantRecall(fmt.Sprint("metric ", metric), recallMin(metric))
		m.shrinkTo(n)
		m.wantRecall(fmt.Sprint("half of metric ", metric), recallMin(metric))
		if metric != IP {
			s := m.Begin(popular, nil)
			want := slices.IndexFunc(m.distances(popular, m.present), func(d float64) bool { return d > 0 })
			got := slices.DeleteFunc(m.distances(popular, m.owners(s.Within(0, 0.01))), func(d float64) bool { return d > 0 })
			if len(got) != want {
				t.Errorf("metric %d: found %d of %d duplicates", metric, len(got), want)
			}
			s.End()
		}
	}
}

func TestRangeInGraph(t *testing.T) {
	m := newModel(t, graphOptions(64, Cosine))
	m.fill(graphSize())
	m.Wait()
	const queries, inRange = 10, 4 * rangeBreadth
	hits := 0
	for range queries {
		query := m.draw()
		radius := m.distances(query, m.present)[inRange-1]
		s := m.Begin(query, nil)
		for _, d := range m.distances(query, m.owners(s.Within(radius, 0.01))) {
			if d <= radius {
				hits++
			}
		}
		if s.seen == m.Len() {
			t.Error("the search scanned")
		}
		s.End()
	}
	if hits < queries*inRange*99/100 {
		t.Errorf("found %d of %d", hits, queries*inRange)
	}
}

func TestWriteIsFoundWhileBuildersAreHeldUp(t *testing.T) {
	m := newModel(t, graphOptions(8, L2))
	m.fill(300)
	m.Wait()
	m.building.Lock()
	defer m.building.Unlock()
	v := m.draw()
	m.add(v)
	s := m.Begin(v, nil)
	defer s.End()
	if found, _, _ := s.Nearest(1, 5); found[0].Owner != 300 || m.Unlinked() != 1 || s.seen > 6 {
		t.Errorf("found %v after %d vectors, with %d unlinked", found, s.seen, m.Unlinked())
	}
	if found, exhausted, _ := s.Nearest(301, 5); len(found) != 301 || !exhausted {
		t.Errorf("found %d of all; exhausted is %v", len(found), exhausted)
	}
}

func TestRemovedSlotsStayForOlderSearches(t *testing.T) {
	for _, isGraph := range []bool{false, true} {
		o := graphOptions(8, L2)
		o.Graph = isGraph
		m := newModel(t, o)
		m.fill(300)
		query := Float32.Decode(nil, m.blobs[7])
		older := m.Begin(query, nil)
		m.shrinkTo(0)
		m.fill(300)
		m.Wait()
		if found, _, _ := older.Nearest(1, 15); found[0].Owner != 7 {
			t.Errorf("graph %v: the older search found %v", isGraph, found)
		}
		newer := m.Begin(query, nil)
		if found, exhausted, err := newer.Nearest(1000, 0); len(m.owners(found, err)) != 300 || !exhausted {
			t.Errorf("graph %v: the newer search found %d", isGraph, len(found))
		}
		newer.End()
		older.End()
		m.shrinkTo(0)
		if m.Wait(); m.MappedBytes() != 0 {
			t.Errorf("graph %v: an empty index keeps %d bytes", isGraph, m.MappedBytes())
		}
	}
}

func TestPagesBeginSmallAndGoBack(t *testing.T) {
	m := newModel(t, Options{Dim: 784})
	if m.fill(1); m.MappedBytes() > 64<<10 {
		t.Errorf("one vector maps %d bytes", m.MappedBytes())
	}
	m.fill(999)
	if used := int64(1000 * m.SlotBytes()); m.MappedBytes() < used || m.MappedBytes() > used*3/2 {
		t.Errorf("%d bytes are mapped for %d", m.MappedBytes(), used)
	}
	full := m.MappedBytes()
	for len(m.present) > 100 {
		m.removeAt(0)
	}
	if m.Wait(); m.MappedBytes() > full/3 {
		t.Errorf("%d of %d bytes stay", m.MappedBytes(), full)
	}
}

func TestErrors(t *testing.T) {
	f := func(err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	m := newModel(t, Options{Dim: 784})
	m.fill(1000)
	_, err := m.Add(nil, 0)
	f(err, ErrDimension)
	_, err = m.Begin(nil, nil).Within(1, 0)
	f(err, ErrDimension)

	stopped := m.Begin(m.draw(), func() bool { return true })
	_, _, err = stopped.Nearest(1, 0)
	f(err, ErrStopped)
	if stopped.seen > 500 {
		t.Errorf("stopped after %d vectors", stopped.seen)
	}
	stopped.End()
	stopped.End()

	running := m.Begin(m.draw(), nil)
	m.Close()
	m.Wait()
	_, err = m.Add(m.draw(), 0)
	f(err, ErrClosed)
	_, err = m.Begin(m.draw(), nil).NearestAmong(1, nil)
	f(err, ErrClosed)
	if found, _, _ := running.Nearest(1000, 0); len(found) != 1000 {
		t.Errorf("a running search found %d vectors after Close", len(found))
	}
	running.End()
	m.Wait()
	if m.removeAt(0); m.MappedBytes() != 0 {
		t.Errorf("%d bytes stay after Close", m.MappedBytes())
	}
}

func TestWalkDoesNotAllocate(t *testing.T) {
	m := newModel(t, graphOptions(64, L2))
	m.fill(600)
	m.Wait()
	s := m.Begin(m.draw(), nil)
	defer s.End()
	if n := testing.AllocsPerRun(10, func() { _, _, _ = s.Nearest(10, 30) }); n > 1 {
		t.Errorf("%g allocations beside the result", n-1)
	}
}

// Writers replace the vectors of documents, a little at a time, while readers look for the documents. A burst of other
// vectors comes and goes, so that the graph is also discarded, and pages are unmapped.
func TestConcurrentUpdatesHideNoDocument(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(6))
	const documents, writers, readers = 200, 2, 2
	for _, isGraph := range []bool{false, true} {
		x := New(Options{Dim: 2, Graph: isGraph, M: 8, EFConstruction: 30})
		place := func(document int) []float32 { return []float32{float32(document % 16), float32(document / 16)} }
		add := func(v []float32, owner int) Slot {
			s, err := x.Add(v, uint64(owner))
			if err != nil {
				t.Error(err)
			}
			return s
		}
		var slots [documents]Slot
		for d := range slots {
			slots[d] = add(place(d), d)
		}
		var writing, reading sync.WaitGroup
		var isDone atomic.Bool
		for w := range writers {
			writing.Go(func() {
				random := rand.New(rand.NewPCG(3, uint64(w)))
				for i := range 2 * graphSize() {
					d := random.IntN(documents/writers)*writers + w
					v, old := place(d), slots[d]
					v[0] += random.Float32() / 10 * float32(i%2)
					slots[d] = add(v, d)
					x.Remove(old)
					if i%20 == 0 {
						x.Wait()
					}
				}
			})
		}
		writing.Go(func() {
			var burst []Slot
			for i := range 5 * documents {
				burst = append(burst, add([]float32{float32(20 + i%30), float32(i / 30)}, documents))
			}
			x.Wait()
			for _, s := range burst {
				x.Remove(s)
			}
		})
		var searches, misses atomic.Int64
		for range readers {
			reading.Go(func() {
				for d := 0; !isDone.Load(); d = (d + 7) % documents {
					s := x.Begin(place(d), nil)
					runtime.Gosched()
					found, _, err := s.Nearest(1, 10)
					s.End()
					if searches.Add(1); err != nil || len(found) == 0 || found[0].Owner != uint64(d) {
						misses.Add(1)
					}
				}
			})
		}
		writing.Wait()
		isDone.Store(true)
		reading.Wait()
		t.Logf("graph %v: %d of %d searches missed; generation %d", isGraph, misses.Load(), searches.Load(), x.generation.Load())
		if misses.Load() > 0 && (!isGraph || misses.Load() > 1+searches.Load()/100) {
			t.Errorf("graph %v: %d of %d searches missed", isGraph, misses.Load(), searches.Load())
		}
		if x.Wait(); isGraph {
			(&model{Index: x, t: t, present: make([]uint64, documents)}).checkGraph()
		}
		x.Close()
	}
}
