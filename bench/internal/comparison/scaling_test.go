package comparison

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"hyperkv/bench/internal/generator"
)

func TestSaturatedGeneratorVoidsAFigure(t *testing.T) {
	f := ScalingFigure{SpeedFigure: SpeedFigure{Rounds: []generator.Result{{Generator: generator.Load{Threads: 4, Wanted: 0.96}}}}}
	if f.reduce(); f.Void != voidSaturated {
		t.Errorf("a saturated generator left the figure %+v", f)
	}
}

func TestScalingReport(t *testing.T) {
	// A negative rate was measured with a saturated generator.
	row := func(name string, cores int, rates ...float64) ScalingRow {
		r := ScalingRow{Name: name + ", pipeline 16", Cores: cores, LoadThreads: 2 * cores}
		for i, rate := range rates {
			load := generator.Load{Busy: 0.5, Wanted: 0.5}
			if rate < 0 {
				rate, load = -rate, generator.Load{Busy: 0.99, Wanted: 0.99}
			}
			f := ScalingFigure{SpeedFigure: SpeedFigure{Server: Arrangements[i],
				Rounds: []generator.Result{{Rate: rate * 1e6, ServerMicros: 1, Latency: generator.Latency{P99: 1500}, Generator: load}}}}
			f.reduce()
			r.Figures = append(r.Figures, f)
		}
		return r
	}
	c := &Comparison{Servers: []ServerInfo{{"HyperKV", "1"}}, Scaling: &Scaling{Cores: 128, CPUs: 256, Rows: []ScalingRow{
		row("GET", 16, 10, 14, 20), row("SET", 16, 13, -19, 20), row("MGET of 10 keys", 16, 9, 9, -10),
		row("GET", 64, 40, 20, 80), row("SET", 64, 39, 30, 80),
	}}}
	want := []string{
		"GET, pipeline 16 on 16 cores: speed: pinned 0.70 ×, unpinned 0.50 ×: pass",
		"SET, pipeline 16 on 16 cores: speed: pinned –, unpinned 0.65 ×: fail",
		"GET, pipeline 16 on 64 cores: speed: pinned 0.25 ×, unpinned 0.50 ×: pass",
		"SET, pipeline 16 on 64 cores: speed: pinned 0.38 ×, unpinned 0.49 ×: fail",
	}
	if diff := cmp.Diff(want, barsOf(c)); diff != "" {
		t.Error(diff)
	}
	if c.Bars = judge(c); len(c.Bars) != 6 {
		t.Errorf("bars of other sections: %+v", c.Bars)
	}

	var raw, text, page strings.Builder
	if err := Reports.WriteJSON(&raw, c); err != nil {
		t.Fatal(err)
	}
	c, err := Reports.ReadComparison(strings.NewReader(raw.String()))
	if err != nil {
		t.Fatal(err)
	}
	if err := Reports.WriteMarkdown(&text, c, "", ""); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		"64 cores  unpinned        40 M  " + strings.Repeat("█", 20) + "\n",
		"          pinned             –\n",
		"| 16 | pinned | 14,000,000 | 0.70 × | 1.500 | 1.00 | 32 × 50 % |",
		"| 16 | pinned | void (1) | – | – | – | 32 × 99 % |",
		"| 16 | pinned | 9,000,000 | – |",
		"(1) the load generator was saturated.",
		"128 cores with 256 CPUs",
	} {
		if !strings.Contains(text.String(), line) {
			t.Errorf("no %q in\n%s", line, &text)
		}
	}
	if err := Reports.WriteComparisonHTML(&page, c); err != nil {
		t.Fatal(err)
	}
	if charts, points := strings.Count(page.String(), "<svg"), strings.Count(page.String(), "<circle"); charts != 3 || points != 13 {
		t.Errorf("%d charts with %d points, want 3 with 13", charts, points)
	}

	// Scaling, which has no peers, can be added to a comparison that has some.
	earlier := earlierComparison()
	c.Environment = earlier.Environment
	if all, err := Merge(earlier, c); err != nil || all.Scaling != c.Scaling || OnlyScaling(all) {
		t.Errorf("merged: %+v, %v", all, err)
	}
}
