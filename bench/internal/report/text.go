package report

import (
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

// runTables are the tables of plain runs.
func runTables(results []generator.Result) []table {
	speed := table{
		title:  "Throughput",
		header: []string{"test", "requests", "seconds", "requests/s", "MB/s in", "MB/s out", "errors", "generator"},
	}
	latency := table{
		title:  "Latency, ms",
		header: []string{"test", "mean", "p50", "p90", "p95", "p99", "p99.9", "p99.99", "max"},
	}
	for _, r := range results {
		name := fmt.Sprintf("%s, %d connections, pipeline %d", r.Name, r.Connections, r.Pipeline)
		load := numfmt.Percent(r.Generator.Busy)
		if r.Generator.Saturated {
			load += " (saturated)"
		}
		rate := numfmt.Thousands(r.Rate)
		if r.OfferedRate > 0 {
			rate += " of " + numfmt.Thousands(r.OfferedRate)
		}
		speed.add(name, numfmt.Thousands(float64(r.Requests)), fmt.Sprintf("%.2f", r.Seconds), rate,
			fmt.Sprintf("%.1f", float64(r.BytesIn)/r.Seconds/1e6), fmt.Sprintf("%.1f", float64(r.BytesOut)/r.Seconds/1e6),
			numfmt.Thousands(float64(r.Errors)), load)
		latency.addLatency(name, r.Latency)
		for _, op := range r.Ops {
			latency.addLatency("  "+op.Name, op.Latency)
		}
	}
	return []table{speed, latency}
}

func (t *table) addLatency(name string, l generator.Latency) {
	t.add(name, numfmt.Millis(l.Mean), numfmt.Millis(l.P50), numfmt.Millis(l.P90), numfmt.Millis(l.P95), numfmt.Millis(l.P99), numfmt.Millis(l.P999), numfmt.Millis(l.P9999), numfmt.Millis(l.Max))
}

// runNotes says what a reader of the tables must know.
func runNotes(results []generator.Result) []string {
	var notes []string
	for _, r := range results {
		if r.Generator.Saturated {
			notes = append(notes, fmt.Sprintf("%s: the load generator was saturated (%s of its %d threads busy or waiting for a core); "+
				"the server may be faster than measured. Compare its CPU time per request, or give the generator more threads.",
				r.Name, numfmt.Percent(r.Generator.Wanted), r.Generator.Threads))
		}
		if r.Unsent > 0 {
			notes = append(notes, fmt.Sprintf("%s: the rate was not reached; %s requests were due and never got out. "+
				"Their waiting time is part of the latency.", r.Name, numfmt.Thousands(float64(r.Unsent))))
		}
		for _, e := range r.ErrorTexts {
			notes = append(notes, fmt.Sprintf("%s: %s × error reply %q", r.Name, numfmt.Thousands(float64(e.Count)), e.Text))
		}
	}
	return notes
}

// WriteText writes the tables of plain runs for a terminal.
func WriteText(w io.Writer, results []generator.Result) error {
	return writeTables(w, runTables(results), runNotes(results))
}

func writeTables(w io.Writer, tables []table, notes []string) error {
	var b strings.Builder
	for i, t := range tables {
		if i > 0 {
			b.WriteByte('\n')
		}
		b.WriteString(t.text())
	}
	for _, note := range notes {
		b.WriteString("\nnote: " + note + "\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// WriteQuiet writes one line per run, as redis-benchmark -q does.
func WriteQuiet(w io.Writer, results []generator.Result) error {
	for _, r := range results {
		if _, err := fmt.Fprintf(w, "%s: %.2f requests per second, p50=%s msec\n", strings.ToUpper(r.Name), r.Rate, numfmt.Millis(r.Latency.P50)); err != nil {
			return err
		}
	}
	return nil
}

// WriteCSV writes one row per run under a header.
func WriteCSV(w io.Writer, results []generator.Result) error {
	out := csv.NewWriter(w)
	rows := [][]string{{"test", "rps", "requests", "errors", "mean_ms", "p50_ms", "p90_ms", "p95_ms", "p99_ms", "p99.9_ms", "p99.99_ms", "max_ms", "generator_busy"}}
	for _, r := range results {
		l := r.Latency
		rows = append(rows, []string{r.Name, strconv.FormatFloat(r.Rate, 'f', 2, 64), strconv.FormatInt(r.Requests, 10), strconv.FormatInt(r.Errors, 10),
			numfmt.Millis(l.Mean), numfmt.Millis(l.P50), numfmt.Millis(l.P90), numfmt.Millis(l.P95), numfmt.Millis(l.P99), numfmt.Millis(l.P999), numfmt.Millis(l.P9999), numfmt.Millis(l.Max),
			strconv.FormatFloat(r.Generator.Busy, 'f', 3, 64)})
	}
	return out.WriteAll(rows)
}

// WriteProfile writes the verdicts of a profile under the hardware line.
func WriteProfile(w io.Writer, e comparison.Environment, results []comparison.ProfileResult) error {
	t := table{header: []string{"promise", "required/s", "reached/s", "p99 below", "p99", "fastest/s", "verdict"}}
	scenarios := table{
		title: "Scenarios", header: []string{"scenario", "reached/s", "p50", "p99", "evicted", "verdict"},
		note: "Each client waits for its reply; a scenario passes without error replies. " +
			"Those that evict need a server that the profile starts itself.",
	}
	var runs []generator.Result
	for _, r := range results {
		runs = append(runs, r.Offered)
		if run := r.Offered; r.Promise.Rate == 0 {
			if run.Requests == 0 {
				scenarios.add(r.Promise.Name, "", "", "", "", string(r.Verdict))
			} else {
				scenarios.add(r.Promise.Name, numfmt.Thousands(run.Rate), numfmt.Millis(run.Latency.P50)+" ms", numfmt.Millis(run.Latency.P99)+" ms",
					numfmt.Thousands(float64(run.Evicted)), string(r.Verdict))
			}
			continue
		}
		t.add(r.Promise.Name, numfmt.Thousands(r.Promise.Rate), numfmt.Thousands(r.Offered.Rate), numfmt.Millis(r.P99Micros)+" ms", numfmt.Millis(r.Offered.Latency.P99)+" ms",
			numfmt.Thousands(r.Fastest.Rate), string(r.Verdict))
	}
	t.title = "Profile seed on " + e.Line()
	t.note = fmt.Sprintf("The required rate is offered in an open loop over %d connections, at most %d requests in flight on each; "+
		"latency counts from the moment a request was due.", results[0].Offered.Connections, comparison.ProfilePipeline)
	return writeTables(w, []table{t, scenarios}, runNotes(runs))
}

// comparisonTables are the tables of a comparison, bars first.
func comparisonTables(c *comparison.Comparison) []table {
	var tables []table
	bars := table{title: "Bars", header: []string{"measure", "target", "measured", "verdict"}}
	for _, b := range c.Bars {
		bars.add(b.Measure, b.Target, b.Measured, string(b.Verdict))
	}
	tables = append(tables, bars)
	peers := comparison.PeersOf(comparison.SubjectOf(c))
	if best := bestPeerTable(c); len(best.rows) > 0 {
		tables = append(tables, best)
	}
	if len(c.Speed) > 0 {
		tables = append(tables, speedTable("Speed, latency and server CPU", peers, c.Speed))
	}
	if len(c.Workloads) > 0 {
		tables = append(tables, workloadTable(c.Workloads, peers))
	}
	if len(c.Tool) > 0 {
		tables = append(tables, toolTable(c.Tool, peers))
	}
	if len(c.Shards) > 0 {
		tables = append(tables, speedTable("One shard and more", comparison.Only(comparison.ShardVariant("1")), c.Shards))
	}
	if len(c.Collections) > 0 {
		tables = append(tables, speedTable("Collections", peers, c.Collections))
	}
	if len(c.Redis8) > 0 {
		tables = append(tables, speedTable("Commands of Redis 8", peers, c.Redis8))
	}
	if len(c.Deletion) > 0 {
		tables = append(tables, deletionTable(c.Deletion))
	}
	if len(c.Messages) > 0 {
		tables = append(tables, messageTable(c.Messages, peers))
	}
	if len(c.Scripts) > 0 {
		tables = append(tables, speedTable("Scripts", peers, c.Scripts))
	}
	if len(c.TLS) > 0 {
		tables = append(tables, speedTable("Over TLS", peers, c.TLS))
	}
	if len(c.Connections) > 0 {
		tables = append(tables, connectionTable(c.Connections, peers))
	}
	if len(c.Idle) > 0 {
		tables = append(tables, idleTable(c.Idle))
	}
	if len(c.Memory) > 0 {
		tables = append(tables, memoryTable(c.Memory, peers))
	}
	if c.Durability != nil {
		tables = append(tables, durabilityTables(c.Durability, peers)...)
	}
	if len(c.Fill) > 0 {
		tables = append(tables, fillTable(c.Fill))
	}
	if len(c.FullSync) > 0 {
		tables = append(tables, fullSyncTable(c.FullSync))
	}
	tables = append(tables, cacheTables(c)...)
	tables = append(tables, clusterTables(c.Cluster)...)
	tables = append(tables, scalingTables(c.Scaling)...)
	if len(c.Startup) > 0 {
		t := table{title: "Start to first PONG", header: []string{"server", "median ms", "slowest ms"}}
		for _, f := range c.Startup {
			slowest := 0.0
			for _, v := range f.Starts {
				slowest = max(slowest, v)
			}
			t.add(f.Server, fmt.Sprintf("%.1f", f.Millis), fmt.Sprintf("%.1f", slowest))
		}
		tables = append(tables, t)
	}
	return tables
}

func speedTable(title string, base comparison.Baseline, cases []comparison.SpeedCase) table {
	t := table{
		title:  title,
		note:   "Medians of the rounds. × compares with " + base.Name + ". A saturated generator limits the speed; CPU per request is then the figure to read.",
		header: []string{"case", "server", "requests/s", "×", "CPU µs/request", "×", "p50 ms", "p99 ms", "p99.9 ms", "max ms", "generator"},
		names:  2, split: 6,
	}
	for _, c := range cases {
		fastest, cheapest := comparison.Fastest(c, base), comparison.Cheapest(c, base)
		for _, f := range c.Figures {
			load := numfmt.Percent(f.Busy)
			if f.Saturated {
				load += " (saturated)"
			}
			t.add(c.Name, f.Server, numfmt.Thousands(f.Rate), numfmt.Ratio(f.Rate, fastest.Rate), numfmt.Micros(f.ServerMicros), numfmt.Ratio(f.ServerMicros, cheapest.ServerMicros),
				numfmt.Millis(f.P50), numfmt.Millis(f.P99), numfmt.Millis(f.P999), numfmt.Millis(f.Max), load)
		}
	}
	return t
}

func toolTable(cases []comparison.ToolCase, peers comparison.Baseline) table {
	t := table{
		title:  "The same by redis-benchmark",
		note:   "Medians of the rounds; server CPU includes the connections' set-up.",
		header: []string{"case", "server", "requests/s", "×", "CPU µs/request", "×", "p50 ms", "p99 ms"},
	}
	for _, c := range cases {
		fastest := comparison.Most(c.Figures, peers, func(f comparison.ToolFigure) (string, float64) { return f.Server, f.Rate })
		cheapest := comparison.Least(c.Figures, peers, func(f comparison.ToolFigure) (string, float64) { return f.Server, f.ServerMicros })
		name := comparison.SpeedCaseName(c.Op, c.Pipeline)
		for _, f := range c.Figures {
			t.add(name, f.Server, numfmt.Thousands(f.Rate), numfmt.Ratio(f.Rate, fastest.Rate), numfmt.Micros(f.ServerMicros), numfmt.Ratio(f.ServerMicros, cheapest.ServerMicros),
				numfmt.Millis(f.P50), numfmt.Millis(f.P99))
		}
	}
	return t
}

func memoryTable(rows []comparison.MemoryRow, peers comparison.Baseline) table {
	t := table{
		title: "Memory: resident bytes over payload per item",
		note: "Growth of the resident set, from a server that was filled and emptied before, divided by the items, minus the bytes that clients sent. " +
			"“Whole process” charges the emptied server's own memory to the items as well.",
		header: []string{"data", "items", "payload", "server", "over payload", "× best peer", "whole process", "resident MiB"},
		names:  4, split: 6,
	}
	for _, r := range rows {
		base := comparison.SmallestMemory(r, peers)
		for _, f := range r.Figures {
			if !f.Supported {
				t.add(r.Name, numfmt.Count(float64(r.Items)), strconv.FormatFloat(r.Payload, 'f', -1, 64), f.Server, "no such command", "–", "–", "–")
				continue
			}
			t.add(r.Name, numfmt.Count(float64(r.Items)), strconv.FormatFloat(r.Payload, 'f', -1, 64), f.Server, fmt.Sprintf("%.1f", f.Overhead), numfmt.Ratio(f.Overhead, base.Overhead),
				fmt.Sprintf("%.1f", f.Whole), fmt.Sprintf("%.1f", float64(f.After)/(1<<20)))
		}
	}
	return t
}

func fillTable(figures []comparison.FillFigure) table {
	t := table{
		title: fmt.Sprintf("Filling %s keys, then a mixed load", numfmt.Count(float64(figures[0].Keys))),
		note: "Closed loop, pipeline 16. The rewrite sends the same load to an index that no longer grows: what is slow there too is not growth. " +
			"Mixed: 70 % GET, 30 % SET over all keys.",
		header: []string{"server", "fill/s", "p99.99 ms", "slowest ms", "rewrite p99.99 ms", "rewrite slowest ms", "mixed/s", "mixed p99 ms", "mixed CPU µs/request", "GC CPU", "heap objects"},
		names:  1, split: 6,
	}
	for _, f := range figures {
		gc, objects := "–", "–"
		if f.Collector != nil {
			gc, objects = fmt.Sprintf("%.2f %%", f.Collector.CPUShare*100), numfmt.Count(f.Collector.ObjectsFull)
		}
		t.add(f.Server, numfmt.Thousands(f.Fill.Rate), numfmt.Millis(f.Fill.Latency.P9999), numfmt.Millis(f.Fill.Latency.Max),
			numfmt.Millis(f.Rewrite.Latency.P9999), numfmt.Millis(f.Rewrite.Latency.Max),
			numfmt.Thousands(f.Mixed.Rate), numfmt.Millis(f.Mixed.Latency.P99), numfmt.Micros(f.Mixed.ServerMicros), gc, objects)
	}
	return t
}

// comparisonNotes are the remarks below the tables of a comparison.
func comparisonNotes(c *comparison.Comparison) []string {
	notes := append([]string(nil), c.Notes...)
	if foreign := foreignShare(c); foreign >= foreignNoted {
		notes = append(notes, fmt.Sprintf("The machine was not quiet: other processes and the hypervisor took up to %s of its cores during a run. "+
			"Speeds and the high percentiles suffer from that; CPU per request and memory hardly do.", numfmt.Percent(foreign)))
	}
	for _, cases := range comparison.AllSpeedCases(c) {
		for _, sc := range cases {
			for _, f := range sc.Figures {
				if f.Saturated {
					notes = append(notes, fmt.Sprintf("%s on %s: the load generator was saturated, so the speed is not comparable and CPU per request is the figure.", sc.Name, f.Server))
				}
			}
		}
	}
	if c.Durability != nil {
		notes = append(notes, snapshotNotes(c.Durability)...)
	}
	return notes
}

// foreignNoted is the foreign share of the cores that a report mentions.
const foreignNoted = 0.05

// foreignShare is the largest foreign share of any speed case, or of reads in a cache.
func foreignShare(c *comparison.Comparison) float64 {
	share := 0.0
	for _, cases := range comparison.AllSpeedCases(c) {
		for _, sc := range cases {
			for _, f := range sc.Figures {
				share = max(share, f.Foreign)
			}
		}
	}
	for _, row := range slices.Concat(comparison.ScalingCurves(c.Scaling)...) {
		for _, f := range row.Figures {
			share = max(share, f.Foreign)
		}
	}
	for _, f := range c.CacheLatency {
		for _, round := range slices.Concat(f.Evicting, f.Without) {
			share = max(share, round.Reader.Foreign)
		}
	}
	return share
}

// WriteComparison writes a comparison for a terminal.
func WriteComparison(w io.Writer, c *comparison.Comparison) error {
	if _, err := fmt.Fprintf(w, "%s\n%s\n\n", c.Environment.Line(), serverLine(c)); err != nil {
		return err
	}
	return writeTables(w, comparisonTables(c), comparisonNotes(c))
}

func serverLine(c *comparison.Comparison) string {
	var names []string
	for _, s := range c.Servers {
		names = append(names, serverLabel(s))
	}
	return strings.Join(names, ", ")
}
