package search

import (
	"bytes"
	"math"
	"reflect"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/config"
	"hyperkv/internal/search/aggregate"
)

var someReport = report{
	statistics: &inverted.Statistics{Documents: 3, Words: []int64{0, 9}, Frequencies: [][2]int64{{1, 2}}},
	total:      7, distances: []float64{math.Inf(1)}, texts: []string{"", "\xff"}, census: census{failures: 2, obstacle: "OOM", progress: 0.5},
	hits: []*hit{{found: found{key: "k"}, score: 1.5, payload: []byte{}, fields: []aggregate.Property{{Name: "n", Value: aggregate.StringOf("v")}}}, {}},
	rows: []*aggregate.Row{{Key: "g", Values: []aggregate.Value{{}, {Kind: aggregate.List, List: []aggregate.Value{aggregate.NumberOf(-2), {Kind: aggregate.Null, Shown: new("[null]")}}}}}},
}

func TestReportArrivesWholeOrNotAtAll(t *testing.T) {
	message := encode(&someReport)
	if got := new(report); decode(message, got) != nil || !reflect.DeepEqual(*got, someReport) {
		t.Errorf("%+v", got)
	}
	for length := range len(message) {
		if decode(message[:length], new(report)) == nil {
			t.Errorf("%d of %d bytes pass for a report", length, len(message))
		}
	}
}

func FuzzReport(f *testing.F) {
	f.Add(encode(&someReport))
	f.Add(encode(&report{spellings: []spelling{{1, "word", 2, true}}}))
	f.Fuzz(func(t *testing.T, message []byte) {
		var first, second report
		if decode(message, &first) == nil && (decode(encode(&first), &second) != nil || !bytes.Equal(encode(&first), encode(&second))) {
			t.Errorf("%+v comes back as %+v", first, second)
		}
	})
}

// Whatever another node asks for, it gets a report.
func FuzzErrand(f *testing.F) {
	settings, err := config.FromMap(map[string]string{"worker_threads": "2"})
	if err != nil {
		f.Fatal(err)
	}
	e, err := engine.New(engine.Options{Config: settings, Families: []engine.Family{Family}})
	if err != nil {
		f.Fatal(err)
	}
	defer e.Close()
	s := serverOf(e.Shards)
	if err := s.Define(indexes.Definition{Name: "i", Args: []string{"SCHEMA", "t", "TEXT", "g", "TAG"}}); err != nil {
		f.Fatal(err)
	}
	for kind, args := range [][]string{{"word"}, {"*", "GROUPBY", "1", "@g"}, nil, {"g"}, nil, {"FT.CURSOR", "READ", "i", "1"}, {"word"}} {
		seed := errand{kind: errandKind(kind), index: "i", fingerprint: s.catalog.Load().indexes[0].fingerprint(), args: args, nanosLeft: never, bytesMax: 1 << 20, hits: 3, user: "default"}
		f.Add(encode(&seed))
		seed.statistics = &inverted.Statistics{Words: []int64{1, 0}, Frequencies: [][2]int64{{1, 1}}}
		seed.groups = [][]string{{"g", "word", "term"}, nil}
		f.Add(encode(&seed))
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		if err := decode(s.RunErrand(message, e.Shards.Shards[1:], false, func() bool { return false }), new(report)); err != nil {
			t.Error(err)
		}
	})
}
