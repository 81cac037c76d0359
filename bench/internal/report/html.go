package report

import (
	"fmt"
	"html"
	"io"
	"math"
	"strings"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

// WriteHTML writes plain runs as one self-contained page.
func WriteHTML(w io.Writer, e comparison.Environment, results []generator.Result) error {
	var b strings.Builder
	openPage(&b, "HyperKV bench")
	writeRows(&b, environmentRows(&comparison.Comparison{Environment: e}))
	var rates, slowest, curves []line
	for _, r := range results {
		rate, worst := line{name: r.Name}, line{name: r.Name}
		for _, s := range r.Series {
			rate.points = append(rate.points, point{s.Second, s.Rate})
			worst.points = append(worst.points, point{s.Second, s.MaxMicros / 1000})
		}
		rates, slowest = append(rates, rate), append(slowest, worst)
		curves = append(curves, curve(r.Name, r.Latency))
	}
	b.WriteString(lineChart("Throughput over time", "seconds", "requests/s", rates, nil, false))
	b.WriteString(lineChart("Slowest reply over time", "seconds", "ms", slowest, nil, true))
	b.WriteString(percentileChart("Latency by percentile", curves))
	for _, t := range runTables(results) {
		b.WriteString(t.html())
	}
	writeNotes(&b, runNotes(results))
	return closePage(w, &b)
}

// WriteComparisonHTML writes a comparison as one self-contained page, in the order of WriteMarkdown.
func WriteComparisonHTML(w io.Writer, c *comparison.Comparison) error {
	var b strings.Builder
	openPage(&b, "HyperKV in comparison")
	fmt.Fprintf(&b, "<p>%s</p>\n", html.EscapeString(summary(c)))
	for _, base := range baselines(c) {
		if groups := ratiosTo(c, base); len(groups) > 0 {
			b.WriteString(ratioChart("Speed and CPU per request, compared with "+base.Name, groups, base.Name))
			fmt.Fprintf(&b, "<p>%s</p>\n", html.EscapeString(ratioNote(base.Name, ", and orange what missed its own")))
		}
	}
	b.WriteString(barChart(memoryChartTitle, "bytes", memoryLegend(c), memoryBars(c), oneDecimal))
	b.WriteString(scalingChartHTML(c.Scaling))
	writeSection(&b, "Targets missed", targetLines(c.Bars, comparison.Fail))
	if !comparison.OnlyScaling(c) {
		b.WriteString("<h2>Further charts</h2>\n")
		writeFurtherCharts(&b, c, serverNames(c))
	}
	b.WriteString("<h2>Tables</h2>\n")
	for _, t := range comparisonTables(c)[1:] {
		for _, part := range t.narrow() {
			b.WriteString(part.html())
		}
	}
	writeSection(&b, "Targets reached", targetLines(c.Bars, comparison.Pass))
	writeSection(&b, "Targets not measured", targetLines(c.Bars, comparison.NotMeasured))
	b.WriteString("<h2>Machine</h2>\n")
	writeRows(&b, environmentRows(c))
	writeSection(&b, "Method", append(methodLines(c), comparisonNotes(c)...))
	return closePage(w, &b)
}

// writeFurtherCharts draws what is not about ratios.
func writeFurtherCharts(b *strings.Builder, c *comparison.Comparison, servers []string) {
	var rates, cpu []bars
	for _, sc := range c.Speed {
		rate, used := bars{name: sc.Name}, bars{name: sc.Name}
		for _, f := range sc.Figures {
			rate.values = append(rate.values, f.Rate)
			used.values = append(used.values, f.ServerMicros)
		}
		rates, cpu = append(rates, rate), append(cpu, used)
	}
	b.WriteString(barChart("Speed", "requests/s", servers, rates, numfmt.Thousands))
	b.WriteString(barChart("Server CPU", "µs per request", servers, cpu, numfmt.Micros))
	for _, sc := range c.Speed {
		var curves []line
		for _, f := range sc.Figures {
			if len(f.Rounds) > 0 {
				curves = append(curves, curve(f.Server, f.Rounds[len(f.Rounds)/2].Latency))
			}
		}
		b.WriteString(percentileChart("Latency by percentile: "+sc.Name, curves))
	}
	var fills []line
	for _, f := range c.Fill {
		l := line{name: f.Server}
		for _, s := range f.Fill.Series {
			l.points = append(l.points, point{s.Second, s.MaxMicros / 1000})
		}
		fills = append(fills, l)
	}
	b.WriteString(lineChart("Slowest reply while filling", "seconds", "ms", fills, nil, true))
}

// nines spreads percentiles so that each further nine takes the same room.
func nines(percentile float64) float64 {
	return -math.Log10(math.Max(1-percentile/100, 1e-6))
}

func curve(name string, l generator.Latency) line {
	c := line{name: name}
	for _, p := range l.Curve {
		if p.Percentile <= 99.999 {
			c.points = append(c.points, point{nines(p.Percentile), p.Micros / 1000})
		}
	}
	return c
}

func percentileChart(title string, curves []line) string {
	marks := []mark{{0, "0"}}
	for _, p := range []struct {
		at    float64
		label string
	}{{50, "50 %"}, {90, "90 %"}, {99, "99 %"}, {99.9, "99.9 %"}, {99.99, "99.99 %"}, {99.999, "99.999 %"}} {
		marks = append(marks, mark{nines(p.at), p.label})
	}
	return lineChart(title, "share of requests", "ms", curves, marks, true)
}

const pageStyle = `body{font:15px/1.5 system-ui,sans-serif;max-width:1100px;margin:2rem auto;padding:0 1rem;color:#1f2937;background:#fff}
h1{font-size:1.5rem}h2{font-size:1.25rem;margin:2rem 0 .4rem}h3{margin:1.6rem 0 .4rem}
table{border-collapse:collapse;font-variant-numeric:tabular-nums;font-size:13px}
th,td{padding:.25rem .7rem;border-bottom:1px solid #e5e7eb;text-align:right;white-space:nowrap}
th:first-child,td:first-child{text-align:left}
.wide{overflow-x:auto}.pass{color:#047857;font-weight:600}.fail{color:#b91c1c;font-weight:600}
figure{margin:1.6rem 0}figcaption{font-weight:600;margin-bottom:.3rem}
svg{width:100%;height:auto;background:#fafafa;border:1px solid #e5e7eb}
svg text{font-size:11px;fill:#4b5563}svg .x{text-anchor:middle}svg .y{text-anchor:end}svg .grid{stroke:#e5e7eb}svg .topic{font-weight:600}svg .target{fill:#111827}svg .reached{fill:#2563eb}svg .missed{fill:#d97706}
.legend{margin:.3rem 0}.legend span{margin-right:1rem;font-size:13px}.legend i{display:inline-block;width:.8em;height:.8em;margin-right:.35em}
dl{display:grid;grid-template-columns:max-content 1fr;gap:.1rem 1rem}dt{color:#6b7280}dd{margin:0}
@media(prefers-color-scheme:dark){body{background:#111827;color:#e5e7eb}th,td,svg{border-color:#374151}
svg{background:#1f2937}svg text{fill:#9ca3af}svg .grid{stroke:#374151}svg .target{fill:#f9fafb}.pass{color:#34d399}.fail{color:#f87171}}`

func openPage(b *strings.Builder, title string) {
	fmt.Fprintf(b, "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">\n"+
		"<title>%s</title>\n<style>%s</style></head><body>\n<h1>%s</h1>\n", html.EscapeString(title), pageStyle, html.EscapeString(title))
}

func closePage(w io.Writer, b *strings.Builder) error {
	b.WriteString("</body></html>\n")
	_, err := io.WriteString(w, b.String())
	return err
}

func writeRows(b *strings.Builder, rows [][2]string) {
	b.WriteString("<dl>")
	for _, row := range rows {
		if row[1] != "" {
			fmt.Fprintf(b, "<dt>%s</dt><dd>%s</dd>", html.EscapeString(row[0]), html.EscapeString(row[1]))
		}
	}
	b.WriteString("</dl>\n")
}

// writeSection writes a section that is a list, if there is anything in it.
func writeSection(b *strings.Builder, title string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(b, "<h2>%s</h2>\n", title)
		writeNotes(b, lines)
	}
}

func writeNotes(b *strings.Builder, notes []string) {
	if len(notes) == 0 {
		return
	}
	b.WriteString("<ul>")
	for _, note := range notes {
		fmt.Fprintf(b, "<li>%s</li>", html.EscapeString(note))
	}
	b.WriteString("</ul>\n")
}
