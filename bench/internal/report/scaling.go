package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

func scalingTables(s *comparison.Scaling) (tables []table) {
	for _, curve := range comparison.ScalingCurves(s) {
		t := table{
			title:  "Scaling: " + curve[0].Name,
			header: []string{"cores", "servers", "requests/s", "× independent", "p99 ms", "CPU µs/request", "generator"},
		}
		var voids []string
		for _, row := range curve {
			for _, f := range row.Figures {
				cores, load := strconv.Itoa(row.Cores), "–"
				if len(f.Rounds) > 0 {
					load = fmt.Sprintf("%d × %s", row.LoadThreads, numfmt.Percent(f.Busy))
				}
				if f.Void == "" {
					t.add(cores, f.Server, numfmt.Thousands(f.Rate), numfmt.Ratio(f.Rate, comparison.ArrangementRate(row, comparison.Independent)), numfmt.Millis(f.P99), numfmt.Micros(f.ServerMicros), load)
					continue
				}
				if !slices.Contains(voids, f.Void) {
					voids = append(voids, f.Void)
				}
				t.add(cores, f.Server, fmt.Sprintf("void (%d)", slices.Index(voids, f.Void)+1), "–", "–", "–", load)
			}
		}
		for i, reason := range voids {
			voids[i] = fmt.Sprintf("(%d) %s.", i+1, strings.TrimSuffix(reason, "."))
		}
		t.note = strings.Join(voids, " ")
		tables = append(tables, t)
	}
	return tables
}

const scalingChartTitle = "Requests per second over cores"

// scalingChartText draws the speeds with characters, a chart for each case. A void figure has no bar.
func scalingChartText(s *comparison.Scaling) string {
	var charts []string
	for _, curve := range comparison.ScalingCurves(s) {
		var groups []bars
		for _, row := range curve {
			g := bars{name: numfmt.Cores(row.Cores)}
			for _, arrangement := range comparison.Arrangements {
				g.values = append(g.values, comparison.ArrangementRate(row, arrangement))
			}
			groups = append(groups, g)
		}
		charts = append(charts, curve[0].Name+"\n"+barText(comparison.Arrangements, groups, numfmt.Count))
	}
	return strings.Join(charts, "\n")
}

// scalingChartHTML draws the same as lines. A void figure has no point.
func scalingChartHTML(s *comparison.Scaling) string {
	var b strings.Builder
	for _, curve := range comparison.ScalingCurves(s) {
		var marks []mark
		for _, row := range curve {
			marks = append(marks, mark{float64(row.Cores), strconv.Itoa(row.Cores)})
		}
		var lines []line
		for _, arrangement := range comparison.Arrangements {
			l := line{name: arrangement, markers: true}
			for _, row := range curve {
				if rate := comparison.ArrangementRate(row, arrangement); rate > 0 {
					l.points = append(l.points, point{float64(row.Cores), rate})
				}
			}
			lines = append(lines, l)
		}
		b.WriteString(lineChart(scalingChartTitle+": "+curve[0].Name, "cores", "requests/s", lines, marks, false))
	}
	return b.String()
}

// scalingMethod says how the scaling was measured.
func scalingMethod(s *comparison.Scaling, settings comparison.Settings) []string {
	if s == nil {
		return nil
	}
	return []string{
		fmt.Sprintf("Scaling had %s with %d CPUs. The server is confined to one CPU of each of its cores and has a shard for each; pinned is cpu_affinity yes. "+
			"Independent is as many servers of one core each, on the same cores, among which keys and connections are divided; no request spans two of them. "+
			"A replica has as many other cores, its CPU time counts, and a run ends when it has caught up.", numfmt.Cores(s.Cores), s.CPUs),
		fmt.Sprintf("Scaling runs without persistence, in a closed loop of %d connections per core, on %s keys of %d bytes with %d-byte values. "+
			"Figures are medians of %d rounds of %.3g s on freshly started servers. Each thread of the generator is pinned to a CPU of a further core; "+
			"the tables say how many threads were how busy. Threads that were busy or waiting for %s of the time void the figure.",
			settings.Connections, numfmt.Count(float64(settings.Keys)), settings.KeyBytes, settings.ValueBytes, settings.Rounds, settings.SecondsPerRun, numfmt.Percent(generator.Saturation)),
	}
}
