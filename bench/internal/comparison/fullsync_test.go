package comparison

import (
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// A peer that is not Redis is left out.
func TestSectionFullSync(t *testing.T) {
	plan := tinyPlan(t)
	plan.Subject, plan.Sections, plan.Dir = hyperKVServer(t), []Section{SectionFullSync}, t.TempDir()
	plan.Peers = []Server{ServerAt(testkit.NamedProgram(t, "VALKEY9")), ServerAt(testkit.NamedProgram(t, "REDIS8"))}
	c, err := Compare(t.Context(), plan)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.FullSync) != 2 || c.FullSync[1].Server != "Redis" {
		t.Fatalf("figures %+v", c.FullSync)
	}
	for _, f := range c.FullSync {
		if f.Fields != plan.Keys*fullSyncFactor || f.Seconds <= 0 || f.ValueBytes < float64(f.Fields*ValueBytes) {
			t.Errorf("%+v", f)
		}
	}
	if !slices.ContainsFunc(c.Bars, func(b Bar) bool { return strings.HasPrefix(b.Measure, "full sync") }) {
		t.Error("the full sync is not judged")
	}
}

func TestBarsOfFullSync(t *testing.T) {
	f := func(seconds, peakBytes float64, duration, memory Verdict) {
		t.Helper()
		bars := judgeFullSync([]FullSyncFigure{
			{Server: "HyperKV", FullSyncRound: FullSyncRound{Seconds: seconds, ValueBytes: 100, PeakBytes: peakBytes}},
			{Server: "Redis", FullSyncRound: FullSyncRound{Seconds: 2, ValueBytes: 500, PeakBytes: 500}},
		}, "HyperKV")
		if len(bars) != 2 || bars[0].Verdict != duration || bars[1].Verdict != memory {
			t.Errorf("%v s and %v bytes: %+v", seconds, peakBytes, bars)
		}
	}
	f(2, 200, Pass, Pass)
	f(2.1, 201, Fail, Fail)
	f(1, 0, Pass, NotMeasured)
}
