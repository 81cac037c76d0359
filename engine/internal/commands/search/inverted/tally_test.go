package inverted

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/search/query"
	"hyperkv/internal/search/text"
	"hyperkv/internal/testkit"
)

const threeFields = "SCHEMA title TEXT WEIGHT 1.7 tag TAG body TEXT WEIGHT 0.3"

func (f *fixture) article(u *Update, title, tag, body string) *Update {
	u.Reset(f.Index)
	for field, value := range []string{title, tag, body} {
		u.Add(field, []byte(value))
	}
	return u
}

func (f *fixture) setArticle(key int, title, tag, body string) {
	if err := f.Apply(f.article(&f.update, title, tag, body), f.Admit([]byte(strconv.Itoa(key))), false); err != nil {
		f.Fatal(err)
	}
}

// scores returns the score of each match, by its key.
func (f *fixture) scores(queryText string, m *meter, byRecords bool) map[string]float64 {
	q, err := query.Parse(f.Index, queryText, query.Options{Dialect: 2, Slop: query.AnySlop, Language: text.English})
	if err != nil {
		f.Fatal(err)
	}
	s, scores := NewSearch(f.Layout, q.Root, BM25Standard, m), map[string]float64{}
	defer s.End()
	s.needsRecords = s.needsRecords || byRecords
	matcher := s.On(f.Part)
	s.Weigh()
	matcher.Each(func(d *Match) {
		if _, isKnown := scores[string(d.Key())]; isKnown {
			f.Errorf("%s finds %s twice", queryText, d.Key())
		}
		scores[string(d.Key())] = d.Score
	})
	return scores
}

func randomText(r *rand.Rand, length int) string {
	words := strings.Fields("walk walks walked walking wall cat cats dog 東京都 京都")
	var all strings.Builder
	for range r.IntN(length) {
		all.WriteString(words[r.IntN(1+r.IntN(len(words)))] + " ")
	}
	return all.String()
}

func TestTalliesAndRecordsGiveTheSameScores(t *testing.T) {
	const documents = 5000 // more than a window
	f, r := newFixtureOf(t, threeFields), rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 2 * documents {
		f.setArticle(r.IntN(documents), randomText(r, 4), fmt.Sprint("t", r.IntN(3)), randomText(r, 60))
	}
	for _, queryText := range []string{"walking", "@title:cats", "dog cat -@title:walk", "(dog | wal*) @tag:{t1} ~京", "-dog", "@body:%walt% | @tag:{t0|t2}"} {
		var fast, slow meter
		got, want := f.scores(queryText, &fast, false), f.scores(queryText, &slow, true)
		if !maps.Equal(got, want) || len(want) < 100 || fast.work == slow.work {
			t.Errorf("%s: %d matches with the work %d, and by records %d with %d", queryText, len(got), fast.work, len(want), slow.work)
		}
	}
}

func TestWorkOfAQueryDoesNotFollowTheLengthOfOtherFields(t *testing.T) {
	work := func(words int) int {
		f := newFixtureOf(t, threeFields)
		for key := range 500 {
			f.setArticle(key, "report", "", strings.Repeat("filler ", words))
		}
		var m meter
		if found := len(f.scores("@title:report", &m, false)); found != 500 {
			t.Fatalf("%d documents were found", found)
		}
		return m.work
	}
	if short, long := work(10), work(1000); long != short {
		t.Errorf("the work is %d beside short bodies, and %d beside long ones", short, long)
	}
}

// In each pause, documents change by a few steps. The even ones always match, by ever other words and fields. The odd ones never do,
// although the postings of two of their versions together would.
func TestDocumentsThatChangeDuringAQueryAreTestedByTheirRecords(t *testing.T) {
	const documents = 1000
	f, r, sliced := newFixtureOf(t, threeFields), rand.New(rand.NewPCG(testkit.Seed(t), 0)), new(Update)
	version := func(key int) (title, tag, body string) {
		words := [2]string{fmt.Sprint("cat", r.IntN(300)), fmt.Sprint("dog", r.IntN(300))}
		if key%2 == 1 {
			words[r.IntN(2)] = "other"
		}
		first := r.IntN(2)
		return words[first], "", words[1-first]
	}
	for key := range documents {
		title, tag, body := version(key)
		f.setArticle(key, title, tag, body)
	}
	m := meter{meanwhile: func() {
		if key := r.IntN(documents); f.HasUpdate() {
			_ = f.Resume(1 + r.IntN(3)) // only vectors fail
		} else if r.IntN(4) == 0 {
			f.Enqueue(f.Admit([]byte(strconv.Itoa(key))), 1)
			title, tag, body := version(key)
			f.BeginNext(f.article(sliced, title, tag, body), false)
		}
		f.Compact()
	}}
	for range testkit.Size(200, 20) {
		found := f.scores("cat* dog*", &m, false)
		for key := range documents {
			if _, isFound := found[strconv.Itoa(key)]; isFound != (key%2 == 0) {
				t.Fatalf("document %d is found: %v", key, isFound)
			}
		}
	}
}
