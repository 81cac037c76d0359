package comparison

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"

	"hyperkv/bench/internal/generator"
)

func wantBars(t *testing.T, bars []Bar, want ...string) {
	t.Helper()
	var got []string
	for _, b := range bars {
		got = append(got, b.Measured+": "+string(b.Verdict))
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestBarsOfHitRates(t *testing.T) {
	row := func(kind TraceKind, lru, lfu, arc float64) HitRow {
		figure := func(server, policy string, rate float64) HitFigure {
			return HitFigure{Server: server, Policy: policy, HitRate: rate, Resident: 1009}
		}
		return HitRow{Kind: kind, Capacity: 1000, MostProbable: 0.6, Belady: 0.7, Figures: []HitFigure{
			figure("Redis", PolicyLRU, 0.4), figure("Redis", policyLFU, 0.5),
			figure("HyperKV", PolicyLRU, lru), figure("HyperKV", policyLFU, lfu), figure("HyperKV", "allkeys-arc", arc),
		}}
	}
	judged := func(rows ...HitRow) []Bar { return judgeHits(rows, "HyperKV") }
	wantBars(t, judged(row(TraceZipf, 0.4, 0.499, 0.581)), "+0.00 points: pass", "-0.10 points: fail", "ARC 81.0 %: pass")
	wantBars(t, judged(row(TraceZipf, 0.39, 0.579, 0.5)), "-1.00 points: fail", "+7.90 points: pass", "LFU 79.0 %: fail")
	wantBars(t, judged(row(TraceFile, 0.51, 0.5, 0.3)), "+11.00 points: pass", "+0.00 points: pass", "LRU +1.00 points (19.00 below Belady): pass")
	wantBars(t, judged(row(TraceFile, 0.45, 0.4, 0.3)), "+5.00 points: pass", "-10.00 points: fail", "LRU -5.00 points (25.00 below Belady): fail")

	// Redis' better policy is unknown while one of the two had another number of keys.
	off := row(TraceZipf, 0.4, 0.6, 0.6)
	off.Figures[1].Resident = 989
	wantBars(t, judged(off), "+0.00 points: pass", "–: not measured", "–: not measured")

	// One size that is missed decides, whatever the others are.
	wantBars(t, judged(row(TraceChanging, 0.3, 0.4, 0), off), "-10.00 points, +0.00 points: fail", "-10.00 points, –: fail")
}

func TestBarsOfEviction(t *testing.T) {
	writes := func(rate, cpu float64, evicted int64) []Bar {
		return judgeEvictingWrites([]SpeedCase{{Figures: []SpeedFigure{
			{Server: "HyperKV", Rate: rate, ServerMicros: cpu, Rounds: []generator.Result{{Requests: 100, Evicted: evicted}}},
			{Server: "Redis", Rate: 100, ServerMicros: 1, Rounds: []generator.Result{{Requests: 100, Evicted: 100}}},
		}}}, "HyperKV")
	}
	const few = "; HyperKV evicted only 0.50 keys per write: not measured"
	wantBars(t, writes(150, 0.71, 100), "1.50 ×: pass", "0.71 ×: fail")
	wantBars(t, writes(149, 0.7, 100), "1.49 ×: fail", "0.70 ×: pass")
	wantBars(t, writes(200, 0.5, 50), "2.00 ×"+few, "0.50 ×"+few)

	reads := func(p999, rate float64, evicted, evictedWithout int64) []Bar {
		round := func(p999 float64, evicted int64) []BesideWriter {
			return []BesideWriter{{generator.Result{Latency: generator.Latency{P999: p999}}, generator.Result{Rate: rate, Requests: 100, Evicted: evicted}}}
		}
		return judgeEvictionLatency([]EvictionLatency{{"HyperKV", round(p999, evicted), round(1000, evictedWithout)}, {Server: "Redis"}}, "HyperKV")
	}
	const twice = "2.00 ×, 2.000 ms (without: 1.000 ms)"
	wantBars(t, reads(2000, CacheWriteRate, 100, 0), twice+": pass")
	wantBars(t, reads(2010, CacheWriteRate, 100, 0), "2.01 ×, 2.010 ms (without: 1.000 ms): fail")
	wantBars(t, reads(2000, 500, 100, 0), twice+"; the writer reached only 500/s: fail")
	wantBars(t, reads(2000, CacheWriteRate, 50, 0), twice+few)
	wantBars(t, reads(2000, CacheWriteRate, 100, 1), twice+"; keys were evicted in both runs: not measured")

	peak := func(bytes int64) []Bar {
		return judgePeaks([]PeakFigure{{Server: "HyperKV", LimitBytes: 1000, PeakBytes: bytes}, {Server: "Redis", LimitBytes: 1000, PeakBytes: 1200}}, "HyperKV")
	}
	wantBars(t, peak(1030), "+3.0 % (Redis +20.0 %): pass")
	wantBars(t, peak(1031), "+3.1 % (Redis +20.0 %): fail")
	wantBars(t, peak(0), "– (Redis +20.0 %): not measured")
}

// With room for all keys only the first use of each misses, however often it comes in a batch.
func TestPipelineCostsNoHits(t *testing.T) {
	trace := Trace{}
	for i := range uint32(1000) {
		trace.requests = append(trace.requests, i/4)
	}
	var f HitFigure
	err := new(Comparison).withCache(t.Context(), redisServer(t), PolicyLRU, func(p *process) error {
		c, err := p.control(t.Context())
		if err != nil {
			return err
		}
		defer c.Close()
		f, err = playTrace(c, trace, 1500)
		return err
	})
	if err != nil || f.HitRate != 0.75 {
		t.Errorf("%+v, %v", f, err)
	}
}

func TestRefusedPolicyIsANote(t *testing.T) {
	c := &Comparison{}
	err := c.withCache(t.Context(), redisServer(t), "allkeys-none", func(*process) error { return errors.New("it was measured") })
	if err != nil || len(c.Notes) != 1 || !strings.Contains(c.Notes[0], "Redis with allkeys-none") {
		t.Errorf("%q, %v", c.Notes, err)
	}
}

// cacheText is the text report of a comparison's cache sections, without its bars and notes.
func cacheText(t *testing.T, c *Comparison) string {
	t.Helper()
	var text strings.Builder
	cache := &Comparison{Servers: c.Servers, CacheHits: c.CacheHits, CacheWrites: c.CacheWrites, CacheLatency: c.CacheLatency, CacheMemory: c.CacheMemory}
	if err := Reports.WriteComparison(&text, cache); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestProfileCache(t *testing.T) {
	plan := tinyPlan(t)
	plan.Peers, plan.Traces = nil, drawnTraces(300)[:1]
	plan.Traces[0].name, plan.Traces[0].kind = "shop.txt", TraceFile
	c, err := ProfileCache(t.Context(), plan)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.CacheHits) != 5 || len(c.Bars) != 20 || len(c.Notes) != 1 {
		t.Errorf("%d rows of hit rates, %d bars, notes %q", len(c.CacheHits), len(c.Bars), c.Notes)
	}
	for _, row := range c.CacheHits {
		for _, f := range row.Figures {
			// Redis resizes its buffers by the clock, and here they weigh as much as a few keys.
			if f.HitRate <= 0 || f.HitRate >= row.Belady || math.Abs(f.Resident-float64(row.Capacity)) > 8 {
				t.Errorf("%s: %+v; Belady %v with %d keys", HitRowName(row), f, row.Belady, row.Capacity)
			}
		}
	}
	for _, f := range c.CacheMemory {
		if f.Evicted == 0 || f.PeakBytes < f.LimitBytes/2 {
			t.Errorf("%+v", f)
		}
	}

	// All of it survives the raw data, is added to a comparison without it, and replaces itself.
	var raw, markdown, page bytes.Buffer
	if err := Reports.WriteJSON(&raw, c); err != nil {
		t.Fatal(err)
	}
	read, err := Reports.ReadComparison(&raw)
	if err != nil {
		t.Fatal(err)
	}
	merged := &Comparison{Environment: c.Environment, Servers: c.Servers}
	for range 2 {
		if merged, err = Merge(merged, read); err != nil || cacheText(t, merged) != cacheText(t, c) {
			t.Fatalf("merged: %+v, %v", merged, err)
		}
	}
	if err := errors.Join(Reports.WriteMarkdown(&markdown, merged, "", ""), Reports.WriteComparisonHTML(&page, merged)); err != nil {
		t.Fatal(err)
	}
	for _, report := range []string{markdown.String(), page.String()} {
		if strings.Count(report, "Cache: ") != 5 || !strings.Contains(report, "shop.txt at 20 %: hit rate of the best policy") || strings.Contains(report, "NaN") {
			t.Errorf("report:\n%s", report)
		}
	}
}
