package generator

import (
	"strings"
	"testing"

	"hyperkv/bench/internal/numfmt"
)

func TestResultsOfIndependentServersAddUp(t *testing.T) {
	part := func(requests, nanos int64, micros, wanted float64) Result {
		r := Result{Requests: requests, Rate: float64(requests), ServerMicros: micros, Generator: Load{Threads: 2, Wanted: wanted}, histogram: newRecorder()}
		r.histogram.record(nanos, requests)
		return r
	}
	sum := SumResults([]Result{part(900, 1e6, 1, 0.96), part(100, 5e6, 2, 0.2)})
	if sum.Rate != 1000 || sum.ServerMicros != 1.1 || sum.Generator.Threads != 4 || numfmt.Millis(sum.Latency.P50)[:3] != "1.0" || numfmt.Millis(sum.Latency.P99)[:3] != "5.0" {
		t.Errorf("%+v", sum)
	}
	if sum.Generator.Wanted < Saturation {
		t.Errorf("one saturated generator of two left the sum at %+v", sum.Generator)
	}
}

func TestSummaryAndPercentilesOfAHistogram(t *testing.T) {
	r := newRecorder()
	for i := int64(1); i <= 1000; i++ {
		r.record(i*1000, 1)
	}
	l := r.summary()
	var got []string
	for _, micros := range []float64{l.Mean, l.P50, l.P90, l.P95, l.P99, l.P999, l.P9999, l.Max} {
		got = append(got, numfmt.Millis(micros))
	}
	if want := "0.501 0.500 0.900 0.950 0.990 0.999 1.000 1.000"; strings.Join(got, " ") != want || l.Count != 1000 || len(l.Curve) != len(quantiles) {
		t.Errorf("%+v, want %s ms", l, want)
	}
	var b strings.Builder
	if err := WritePercentiles(&b, []Result{{histogram: r}}); err != nil || !strings.Contains(b.String(), "TotalCount") {
		t.Errorf("%v\n%s", err, b.String())
	}
}
