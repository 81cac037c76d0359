package comparison

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"hyperkv/bench/internal/generator"
)

func versus(name string, own float64, other string, theirs float64) []SpeedCase {
	return []SpeedCase{{Name: name, Figures: []SpeedFigure{{Server: ownCluster, Rate: own, ServerMicros: own}, {Server: other, Rate: theirs, ServerMicros: theirs}}}}
}

// pauses are so many short ones, but for the first.
func pauses(count int, first generator.Pause) []PauseRow {
	return []PauseRow{{Name: "event", Pauses: append([]generator.Pause{first}, slices.Repeat([]generator.Pause{{Millis: 1}}, count-1)...)}}
}

func TestClusterBars(t *testing.T) {
	f := func(figures ClusterFigures, want ...Verdict) {
		t.Helper()
		if bars := figures.judge(); !slices.EqualFunc(bars, want, func(b Bar, v Verdict) bool { return b.Verdict == v }) {
			t.Errorf("%+v, want %v", bars, want)
		}
	}
	f(ClusterFigures{})
	f(ClusterFigures{Set: versus("SET", 3, "Redis"+WithoutLog, 2)}, NotMeasured, Pass, NotMeasured)
	f(ClusterFigures{Set: versus("SET", 2, "Redis"+withLog, 2)}, Pass, NotMeasured, NotMeasured)
	f(ClusterFigures{Set: versus("SET", 2.1, "Redis"+withLog, 2)}, Fail, NotMeasured, NotMeasured)
	f(ClusterFigures{Set: versus("SET", 2, "Valkey"+withLog, 2)}, NotMeasured, NotMeasured, NotMeasured)
	f(ClusterFigures{Set: versus("SET", 2, ownForwarded, 4)}, NotMeasured, NotMeasured, Pass)
	f(ClusterFigures{Set: versus("SET", 2, ownForwarded, 4.1)}, NotMeasured, NotMeasured, Fail)
	f(ClusterFigures{Get: versus("GET", 1.09, OwnSingle, 1)}, Pass)
	f(ClusterFigures{Get: versus("GET", 1.11, OwnSingle, 1)}, Fail)
	f(ClusterFigures{Get: versus("GET", 0, OwnSingle, 0)}, NotMeasured)
	f(ClusterFigures{Sync: versus("SET", 100, EtcdCluster, 10)}, Pass)
	f(ClusterFigures{Sync: versus("SET", 99, EtcdCluster, 10)}, Fail)
	f(ClusterFigures{Sync: versus("SET", 100, "another", 10)}, NotMeasured)
	f(ClusterFigures{Idle: []IdleFigure{{"a", []float64{0.02, 0.5, 0.03}}}}, Pass)
	f(ClusterFigures{Idle: []IdleFigure{{"a", []float64{0.031}}, {"b", []float64{0.01}}}}, Fail)
	f(ClusterFigures{Killed: pauses(50, generator.Pause{Millis: 1499})}, Pass)
	f(ClusterFigures{Killed: pauses(50, generator.Pause{Millis: 1500})}, Fail)
	f(ClusterFigures{Killed: pauses(100, generator.Pause{Millis: 1500})}, Pass)
	f(ClusterFigures{Killed: pauses(49, generator.Pause{Millis: 1})}, NotMeasured)
	f(ClusterFigures{Planned: pauses(9, generator.Pause{Millis: 99})}, Pass)
	f(ClusterFigures{Planned: pauses(9, generator.Pause{Millis: 100})}, Fail)
	f(ClusterFigures{Planned: pauses(9, generator.Pause{Failures: map[string]int{"TRYAGAIN": 1}})}, Fail)
}

// Sections that were measured one by one make one report, in which the later of two counts.
func TestClusterSectionsAreMerged(t *testing.T) {
	all := &Comparison{Servers: []ServerInfo{{Name: "HyperKV"}}}
	for _, figures := range []ClusterFigures{
		{Killed: pauses(50, generator.Pause{Millis: 9999})},
		{Sync: versus("synced SET", 120, EtcdCluster, 10), EtcdVersion: "3.4.5"},
		{Set: versus("SET", 3, "Redis"+withLog, 2)},
		{Get: versus("GET", 5, OwnSingle, 4)},
		{Idle: []IdleFigure{{"a", []float64{0.0234}}}},
		{Planned: pauses(3, generator.Pause{Failures: map[string]int{"TRYAGAIN": 2}})},
		{Killed: pauses(50, generator.Pause{Millis: 777})},
	} {
		var raw bytes.Buffer
		if err := Reports.WriteJSON(&raw, &Comparison{Servers: all.Servers, Cluster: figures}); err != nil {
			t.Fatal(err)
		}
		later, err := Reports.ReadComparison(&raw)
		if err == nil {
			all, err = Merge(all, later)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	var text strings.Builder
	if err := Reports.WriteMarkdown(&text, all, "", ""); err != nil || strings.Contains(text.String(), "9999") {
		t.Fatalf("%v\n%s", err, &text)
	}
	for _, want := range []string{"12.00 ×", "etcd 3.4.5", "1.50 ×", "1.25 ×", "| a | 2.34 |", "2 × TRYAGAIN", "777 ms over 50"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("the report lacks %q", want)
		}
	}
}

// Redis would answer MOVED to a key that was routed wrongly, and that fails a contest.
func TestContestOnARedisCluster(t *testing.T) {
	plan := tinyPlan(t).withDefaults()
	plan.Subject.Dir = t.TempDir()
	redis := contender{"Redis", func(c *cluster) error { return c.startRedis(t.Context(), plan.Subject, "", 2) }}
	cases, err := contest{contenders: []contender{redis}, cases: named([]SpeedCase{{Op: "set", Pipeline: 16}}), filled: true}.run(t.Context(), plan)
	if err != nil {
		t.Fatal(err)
	}
	if f := FigureOf(cases[0], "Redis"); len(f.Rounds) != 1 || f.Rounds[0].Requests > 0 && f.ServerMicros == 0 {
		t.Errorf("%+v", f)
	}
	if left, _ := os.ReadDir(plan.Subject.Dir); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestKillIsNoticedByTheWriter(t *testing.T) {
	plan := sectionPlan(t, SectionClusterKill)
	plan.Kills = 2
	c, err := Compare(t.Context(), plan)
	if err != nil {
		t.Fatal(err)
	}
	// Nobody leads before an election timeout is over, however fast the machine is.
	if row := c.Cluster.Killed[0]; len(row.Pauses) != 2 || PausePercentile(row, 100) < 100 {
		t.Errorf("%+v", row)
	}
	if left, _ := os.ReadDir(plan.Dir); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}
