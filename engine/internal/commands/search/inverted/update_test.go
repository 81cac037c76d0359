package inverted

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
)

// A meter counts the work. It pauses only if it has something to do meanwhile.
type meter struct {
	work      int
	meanwhile func()
}

func (m *meter) Pause(work int) bool {
	if m.work += work; m.meanwhile != nil {
		m.meanwhile()
	}
	return m.meanwhile != nil
}

func (*meter) Fail(reply error) { panic(reply) }
func (*meter) Charge(int)       {}

type fixture struct {
	*testing.T
	*Part
	update Update
}

func newFixture(t *testing.T) *fixture {
	return newFixtureOf(t, "SCHEMA body TEXT n NUMERIC v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2")
}

func newFixtureOf(t *testing.T, args string) *fixture {
	definition, err := schema.Parse(strings.Fields(args))
	if err != nil {
		t.Fatal(err)
	}
	layout := NewLayout(definition)
	f := &fixture{T: t, Part: NewPart(layout, 0)}
	t.Cleanup(func() { f.Close(); layout.Close() })
	return f
}

func (f *fixture) fill(u *Update, body string, n float64) *Update {
	u.Reset(f.Index)
	u.Add(0, []byte(body))
	u.AddNumber(1, n)
	u.Add(2, []byte{1, 2})
	return u
}

func (f *fixture) set(key, body string, n float64) {
	if err := f.Apply(f.fill(&f.update, body, n), f.Admit([]byte(key)), false); err != nil {
		f.Fatal(err)
	}
}

// find returns the keys that match, and the work that it took.
func (f *fixture) find(text string) (keys []string, work int) {
	q, err := query.Parse(f.Index, text, query.Options{Dialect: 2, Slop: query.AnySlop})
	if err != nil {
		f.Fatal(err)
	}
	var m meter
	s := NewSearch(f.Layout, q.Root, Unscored, &m)
	defer s.End()
	s.On(f.Part).Each(func(d *Match) { keys = append(keys, string(d.Key())) })
	return keys, m.work
}

func TestLongDocumentIsOneVersionAfterEachStep(t *testing.T) {
	f := newFixture(t)
	version := func(name string) (body string) {
		for i := range 50 {
			body += fmt.Sprint("common ", name, i, " ")
		}
		return body
	}
	f.set("k", version("old"), 1)
	document, _ := f.Find([]byte("k"))
	f.Enqueue(document, 1)
	f.BeginNext(f.fill(new(Update), version("new"), 2), false)
	steps := 0
	for ; f.HasUpdate(); steps++ {
		old, _ := f.find("common old0 old49 @n:[1 1] -new*")
		fresh, _ := f.find("common new0 new49 @n:[2 2] -old*")
		if len(old)+len(fresh) != 1 || f.HasReached(f.Ticket()) {
			t.Fatalf("after %d steps the old version is found %d times, and the new one %d times", steps, len(old), len(fresh))
		}
		f.set("other", version("old")[:steps%100], 3) // shares terms with the old version, and frees them again
		if err := f.Resume(1); err != nil {
			t.Fatal(err)
		}
	}
	f.set("other", "", 3)
	var c Counts
	if f.Count(&c); steps < 200 || c.Terms != 51 || c.Postings != 51 || c.Words != 100 || f.Vectors[2].Len() != 2 {
		t.Errorf("after %d steps: %+v, %d vectors", steps, c, f.Vectors[2].Len())
	}
}

func TestWorkFollowsTheRarestCondition(t *testing.T) {
	const documents = 20_000
	f := newFixture(t)
	for i := range documents {
		f.set(strconv.Itoa(i), fmt.Sprint("common rare", i), float64(i))
	}
	for _, text := range []string{"rare777", "common rare777", "@n:[777 777] common", "rare777 -@n:[0 10]", "(rare777 | none) @n:[0 +inf]"} {
		if keys, work := f.find(text); !slices.Equal(keys, []string{"777"}) || work > documents/10 {
			t.Errorf("%s: %q, with the work %d", text, keys, work)
		}
	}
}

func TestCompactionKeepsTheDocuments(t *testing.T) {
	const documents = 40_000
	f := newFixture(t)
	for i := range documents {
		f.set(strconv.Itoa(i), fmt.Sprint("common rare", i), float64(i))
	}
	before := f.arena.Stats().Touched
	for i := range documents {
		if document, _ := f.Find([]byte(strconv.Itoa(i))); i%100 != 0 {
			f.update.Reset(f.Index)
			if err := f.Apply(&f.update, document, true); err != nil {
				t.Fatal(err)
			}
		}
	}
	for f.Compact() {
	}
	keys, _ := f.find("common rare* @n:[0 +inf]")
	if after := f.arena.Stats().Touched; len(keys) != documents/100 || after > before/4 {
		t.Errorf("%d documents are left in %d bytes, of %d", len(keys), after, before)
	}
	for f.Retire() {
	}
	if n := f.Vectors[2].Len(); n != 0 {
		t.Errorf("%d vectors are left", n)
	}
}
