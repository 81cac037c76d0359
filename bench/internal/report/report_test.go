package report

import (
	"encoding/json"
	"encoding/xml"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/generator"
)

func sampleResult() generator.Result {
	latency := generator.Latency{
		Count: 1000, Mean: 500.6, P50: 500, P90: 900, P95: 950, P99: 990, P999: 999, P9999: 1000, Max: 1000,
		Curve: []generator.CurvePoint{{Percentile: 0, Micros: 1}, {Percentile: 50, Micros: 500}, {Percentile: 99.999, Micros: 1000}, {Percentile: 100, Micros: 1000}},
	}
	return generator.Result{
		Name: "get", Connections: 50, Pipeline: 16, Requests: 1_234_567, Seconds: 2, Rate: 617_283.5, BytesIn: 50_000_000, BytesOut: 40_000_000,
		Errors: 2, ErrorTexts: []generator.ErrorText{{Text: "ERR <b>", Count: 2}}, Latency: latency, Generator: generator.Load{Threads: 1, Busy: 0.97, Wanted: 0.99, Saturated: true},
		Series: []generator.Sample{{Second: 0.1, Rate: 600_000, MaxMicros: 900}, {Second: 0.2, Rate: 630_000, MaxMicros: 1000}},
	}
}

func TestTextReport(t *testing.T) {
	var b strings.Builder
	if err := WriteText(&b, []generator.Result{sampleResult()}); err != nil {
		t.Fatal(err)
	}
	want := `Throughput
  test                               requests  seconds  requests/s  MB/s in  MB/s out  errors         generator
  get, 50 connections, pipeline 16  1,234,567     2.00     617,284     25.0      20.0       2  97 % (saturated)

Latency, ms
  test                               mean    p50    p90    p95    p99  p99.9  p99.99    max
  get, 50 connections, pipeline 16  0.501  0.500  0.900  0.950  0.990  0.999   1.000  1.000

note: get: the load generator was saturated (99 % of its 1 threads busy or waiting for a core); the server may be faster than measured. Compare its CPU time per request, or give the generator more threads.

note: get: 2 × error reply "ERR <b>"
`
	if diff := cmp.Diff(want, b.String()); diff != "" {
		t.Error(diff)
	}
}

func sampleComparison() *comparison.Comparison {
	c := &comparison.Comparison{
		Date:        "2026-01-02 03:04 UTC",
		Environment: comparison.Environment{CPU: "CPU 3000", Cores: 2, Memory: "4.0 GiB", Kernel: "Linux 6.1", Go: "go1.26", OS: "linux/amd64"},
		Settings:    comparison.Settings{Rounds: 3, SecondsPerRun: 3, WarmupSeconds: 0.5, Connections: 50, Threads: 1, Keys: 1_000_000, KeyBytes: 16, ValueBytes: 32},
		Servers:     []comparison.ServerInfo{{Name: "HyperKV", Version: "0.1.0"}, {Name: "Redis", Version: "7.0.15"}},
		Speed: []comparison.SpeedCase{{Name: comparison.SpeedCaseName("get", 100), Op: "get", Pipeline: 100, Figures: []comparison.SpeedFigure{
			{Server: "HyperKV", Rate: 2_400_000, ServerMicros: 0.45, P50: 1900, P99: 3000, P999: 3500, Max: 5000, Busy: 0.97, Saturated: true, Rounds: []generator.Result{sampleResult()}},
			{Server: "Redis", Rate: 1_000_000, ServerMicros: 1, P50: 4900, P99: 7000, P999: 7500, Max: 9000, Busy: 0.2, Rounds: []generator.Result{sampleResult()}},
		}}},
		Memory: []comparison.MemoryRow{{Name: "string, 32-byte value", Items: 1_000_000, Payload: 48, Figures: []comparison.MemoryFigure{
			{Server: "HyperKV", Supported: true, Before: 10 << 20, After: 80 << 20, Overhead: 25.4, Whole: 35.9}, {Server: "Redis"}}}},
	}
	c.Collections = []comparison.SpeedCase{{Name: "ZUNIONSTORE of two sorted sets of 100,000", Op: "ZUNIONSTORE out 2 left right", Pipeline: 1, Figures: []comparison.SpeedFigure{
		{Server: "HyperKV", Rate: 5, ServerMicros: 151_000.5, P50: 100_000, P99: 150_000, P999: 150_000, Max: 150_000, Busy: 0.01},
		{Server: "Redis", Rate: 10, ServerMicros: 100_000.25, P50: 100_000, P99: 150_000, P999: 150_000, Max: 150_000, Busy: 0.01},
	}}}
	c.Bars = []comparison.Bar{
		{Measure: "GET, pipeline 100: speed", Target: "≥ 2.0 × the best peer", Measured: "2.40 ×", Verdict: comparison.Pass},
		{Measure: c.Collections[0].Name, Target: "≥ 1.0 × the best peer's speed", Measured: "0.50 × speed, 1.51 × CPU", Verdict: comparison.Fail},
	}
	return c
}

// A report is made from the raw data alone.
func TestMarkdownReport(t *testing.T) {
	var raw, b strings.Builder
	if err := WriteJSON(&raw, sampleComparison()); err != nil {
		t.Fatal(err)
	}
	c, err := ReadComparison(strings.NewReader(raw.String()))
	if err != nil {
		t.Fatal(err)
	}
	if err := WriteMarkdown(&b, c, "results.json", ""); err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile("testdata/report.md")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), b.String()); diff != "" {
		t.Error(diff)
	}
	for _, nothing := range []string{"", "{}", "[]"} {
		if _, err := ReadComparison(strings.NewReader(nothing)); err == nil {
			t.Errorf("%q is a comparison", nothing)
		}
	}
}

// No chart and no table is wider than a page, 100 characters.
func TestReportFitsPage(t *testing.T) {
	c := sampleComparison()
	lines := ratioText(ratiosTo(c, comparison.PeersOf("HyperKV")), comparison.BestPeer) + barText(memoryLegend(c), memoryBars(c), oneDecimal)
	c.Durability = &comparison.Durability{Log: c.Speed, Keys: 5_000_000, Snapshots: []comparison.SnapshotFigure{{Server: "HyperKV", Bytes: 202e6, Plain: 255e6, Load: 6_744_067, Seconds: 5}},
		Recovery: []comparison.RecoveryFigure{{Server: "HyperKV", Rate: 1_801_881}}}
	c.Fill = []comparison.FillFigure{{Server: "HyperKV", Keys: 10_000_000, Fill: sampleResult(), Rewrite: sampleResult(), Mixed: sampleResult()}}
	for _, table := range comparisonTables(c)[1:] {
		for _, part := range table.narrow() {
			part.note = ""
			lines += part.text()
		}
	}
	for line := range strings.Lines(lines) {
		if n := utf8.RuneCountInString(strings.TrimSpace(line)); n > 100 {
			t.Errorf("%d characters: %s", n, line)
		}
	}
}

// The pages must stand alone and be well formed, whatever the server said.
func TestHTMLReportsStandAlone(t *testing.T) {
	check := func(page string) {
		t.Helper()
		for _, bad := range []string{"http://", "https://", "<script", "src=", "NaN", "Inf", "<b>"} {
			if strings.Contains(page, bad) {
				t.Errorf("page contains %q", bad)
			}
		}
		decoder := xml.NewDecoder(strings.NewReader(page))
		decoder.Strict = false
		decoder.AutoClose = []string{"meta"}
		decoder.Entity = xml.HTMLEntity
		for {
			if _, err := decoder.Token(); err == io.EOF {
				break
			} else if err != nil {
				t.Fatalf("not well formed: %v", err)
			}
		}
	}
	var single, compared strings.Builder
	if err := WriteHTML(&single, comparison.Environment{CPU: "CPU 3000"}, []generator.Result{sampleResult()}); err != nil {
		t.Fatal(err)
	}
	check(single.String())
	if n := strings.Count(single.String(), "<svg"); n != 3 {
		t.Errorf("%d charts, want 3", n)
	}
	if err := WriteComparisonHTML(&compared, sampleComparison()); err != nil {
		t.Fatal(err)
	}
	check(compared.String())
	if n := strings.Count(compared.String(), "<svg"); n != 5 {
		t.Errorf("%d charts, want 5", n)
	}
}

func TestMachineReadableReports(t *testing.T) {
	var b strings.Builder
	if err := WriteJSON(&b, Report{Results: []generator.Result{sampleResult()}}); err != nil {
		t.Fatal(err)
	}
	var back Report
	if err := json.Unmarshal([]byte(b.String()), &back); err != nil || back.Results[0].Latency.P99 != sampleResult().Latency.P99 {
		t.Errorf("%v, %+v", err, back)
	}
	b.Reset()
	if err := WriteCSV(&b, []generator.Result{sampleResult()}); err != nil || !strings.HasPrefix(b.String(), "test,rps,") || strings.Count(b.String(), "\n") != 2 {
		t.Errorf("%v\n%s", err, b.String())
	}
	b.Reset()
	if err := WriteQuiet(&b, []generator.Result{sampleResult()}); err != nil || b.String() != "GET: 617283.50 requests per second, p50=0.500 msec\n" {
		t.Errorf("%v\n%s", err, b.String())
	}
}

// onlyScaling decides which bars a comparison has, and must agree with the tables on what was measured.
// The rows are found by reflection, so that a new section which onlyScaling overlooks fails here.
func TestOnlyScalingAgreesWithTheTables(t *testing.T) {
	c := &comparison.Comparison{Scaling: &comparison.Scaling{}, Durability: &comparison.Durability{}}
	agree := func(what string) (alone bool) {
		t.Helper()
		const barsTable = 1
		alone = comparison.OnlyScaling(c)
		if tables := len(comparisonTables(c)); alone != (tables == barsTable) {
			t.Errorf("%s: onlyScaling is %v with %d tables", what, alone, tables)
		}
		return alone
	}
	if !agree("no rows") {
		t.Error("scaling alone is not only scaling")
	}
	withFigures := map[reflect.Type]any{
		reflect.TypeFor[comparison.SpeedCase]():       comparison.SpeedCase{Figures: make([]comparison.SpeedFigure, 1)},
		reflect.TypeFor[comparison.EvictionLatency](): comparison.EvictionLatency{Evicting: make([]comparison.BesideWriter, 1)},
		reflect.TypeFor[comparison.PeakFigure]():      comparison.PeakFigure{PeakBytes: 1},
	}
	for _, owner := range []any{c, c.Durability, &c.Cluster} {
		for field, rows := range reflect.ValueOf(owner).Elem().Fields() {
			if rows.Kind() != reflect.Slice || slices.Contains([]string{"Servers", "Bars", "Notes"}, field.Name) {
				continue
			}
			rows.Set(reflect.MakeSlice(field.Type, 1, 1))
			agree("an empty row in " + field.Name)
			if row, ok := withFigures[field.Type.Elem()]; ok {
				rows.Index(0).Set(reflect.ValueOf(row))
			}
			if agree("a row in " + field.Name) {
				t.Errorf("a row in %s is no measurement", field.Name)
			}
			rows.SetZero()
		}
	}
}

func TestTextTellsOfUnsentRequests(t *testing.T) {
	var text strings.Builder
	r := generator.Result{Name: "set", OfferedRate: 1000, Requests: 200, Unsent: 300}
	if err := WriteText(&text, []generator.Result{r}); err != nil || !strings.Contains(text.String(), "the rate was not reached; 300 requests") {
		t.Errorf("%v\n%s", err, &text)
	}
}
