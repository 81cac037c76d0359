package report

import (
	"bytes"
	"encoding/xml"
	"errors"
	"strings"
	"testing"

	"hyperkv/bench/internal/comparison"
)

// sweepOf has the subject, two peers and the control. Each load is their CPU times on a machine whose speed drifts.
func sweepOf(costs map[string][4]float64) *comparison.Sweep {
	s := &comparison.Sweep{ControlOf: 1, Keyspace: comparison.SweepKeyspace,
		Servers: []comparison.SweepServer{{Name: "HyperKV", Brand: comparison.HyperKV}, {Name: "Redis", Brand: comparison.Redis}, {Name: "Valkey", Brand: comparison.Valkey}, {Brand: comparison.Redis}}}
	for name, byServer := range costs {
		l := comparison.SweepLoad{Name: name, Main: strings.HasPrefix(name, "main"), Turns: make([]comparison.SweepTurns, len(byServer))}
		for i, cost := range byServer {
			if cost > 0 {
				l.Turns[i].CPUMicros = []float64{cost, 8 * cost, 2 * cost}
			}
		}
		s.Loads = append(s.Loads, l)
	}
	return s
}

func TestSweepPage(t *testing.T) {
	s := sweepOf(map[string][4]float64{"AHEAD": {1, 8, 9, 8}, "BEHIND": {4, 8, 2, 8}, "OURS": {1, 0, 0, 0}, "main: GET": {3, 1, 1, 1}})
	var page strings.Builder
	if err := WriteSweepMarkdown(&page, s, "my run.svg", "run.json"); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{"geometric mean 0.50; above 1 on 1 of 2 loads": true, "| BEHIND | 8.00 | 2.00 (2.00–2.00) | Valkey |": true,
		"| main: GET | 6.00 | 3.00": true, "(my%20run.svg)": true, "(run.json)": true, "AHEAD": false, "OURS": false} {
		if strings.Contains(page.String(), text) != want {
			t.Errorf("%q should be there: %v\n%s", text, want, &page)
		}
	}
}

func TestSweepChartHasADotForEachComparedLoad(t *testing.T) {
	var svg bytes.Buffer
	err := WriteSweepChart(&svg, sweepOf(map[string][4]float64{"<AHEAD>": {1, 100, 100, 100}, "LEVEL": {1, 1, 2, 1}, "BEHIND": {99, 1, 1, 1}, "OURS": {1, 0, 0, 0}}))
	var chart struct {
		Dots []struct {
			X     float64 `xml:"cx,attr"`
			Title string  `xml:"title"`
		} `xml:"circle"`
	}
	if err = errors.Join(err, xml.Unmarshal(svg.Bytes(), &chart)); err != nil || len(chart.Dots) != 3 {
		t.Fatal(err, &svg)
	}
	const left, right = familyNameWidth, chartWidth - familyMeanWidth
	for _, dot := range chart.Dots {
		if want := map[string]float64{"<AHEAD>: 0.01": left, "LEVEL: 1.00": (left + right) / 2, "BEHIND: 99.00": right}[dot.Title]; dot.X != want {
			t.Errorf("%q is at %g, want %g", dot.Title, dot.X, want)
		}
	}
}

func TestANoisySweepIsNotPublished(t *testing.T) {
	for name, costs := range map[string]map[string][4]float64{
		"one load":           {"A": {1, 1, 1, 1.06}},
		"errors that cancel": {"A": {1, 1, 1, 1.1}, "B": {1, 1, 1, 0.9}},
		"no control":         {"A": {1, 0, 1, 0}},
	} {
		var page, text strings.Builder
		if err := WriteSweepMarkdown(&page, sweepOf(costs), "", ""); err == nil || page.Len() > 0 {
			t.Errorf("%s: published as\n%s", name, &page)
		}
		if err := WriteSweep(&text, sweepOf(costs)); err != nil || !strings.Contains(text.String(), "NOT RELIABLE") {
			t.Errorf("%s: %v\n%s", name, err, &text)
		}
	}
}

func TestOnlyLoadsThatWereDearerTwiceAreNamed(t *testing.T) {
	s := sweepOf(map[string][4]float64{"TWICE": {1.2, 1, 1, 1}, "ONCE": {1.2, 1, 1, 1}, "LEVEL": {1.06, 1, 1, 1}})
	s.Servers[2].Brand = comparison.HyperKV
	for i, l := range s.Loads {
		if again := map[string]float64{"TWICE": 1.08, "ONCE": 1.06}[l.Name]; again > 0 {
			s.Loads[i].Again = &sweepOf(map[string][4]float64{l.Name: {again, 1, 1, 1}}).Loads[0]
		}
	}
	var file, text bytes.Buffer
	if err := WriteSweepJSON(&file, s); err != nil {
		t.Fatal(err)
	}
	read, err := ReadSweep(&file)
	if err != nil || WriteSweep(&text, read) != nil || strings.Count(text.String(), "twice: ") != 1 || !strings.Contains(text.String(), "twice: TWICE, at 1.20 and 1.08") {
		t.Errorf("%v\n%s", err, &text)
	}
}
