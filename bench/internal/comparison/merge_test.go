package comparison

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func earlierComparison() *Comparison {
	c := &Comparison{
		Date:        "2026-01-02 03:04 UTC",
		Environment: Environment{CPU: "CPU 3000", Cores: 2, Memory: "4.0 GiB", Kernel: "Linux 6.1", Go: "go1.26", OS: "linux/amd64"},
		Settings:    Settings{Rounds: 3, SecondsPerRun: 3, WarmupSeconds: 0.5, Connections: 50, Threads: 1, Keys: 1_000_000, KeyBytes: 16, ValueBytes: 32},
		Servers:     []ServerInfo{{"HyperKV", "0.1.0"}, {"Redis", "7.0.15"}},
		Speed: named([]SpeedCase{{Op: "get", Pipeline: 100, Figures: []SpeedFigure{
			{Server: "HyperKV", Rate: 2_400_000, ServerMicros: 0.45, P50: 1900, P99: 3000, P999: 3500, Max: 5000, Busy: 0.97, Saturated: true},
			{Server: "Redis", Rate: 1_000_000, ServerMicros: 1, P50: 4900, P99: 7000, P999: 7500, Max: 9000, Busy: 0.2},
		}}}),
		Memory: []MemoryRow{{Name: memoryCases[0].name, Items: 1_000_000, Payload: 48, Figures: []MemoryFigure{
			newMemoryFigure("HyperKV", 10<<20, 80<<20, 1_000_000, 48), {Server: "Redis"}}}},
	}
	c.Collections = []SpeedCase{{Name: "ZUNIONSTORE of two sorted sets of 100,000", Op: "ZUNIONSTORE out 2 left right", Pipeline: 1, Figures: []SpeedFigure{
		{Server: "HyperKV", Rate: 5, ServerMicros: 151_000.5, P50: 100_000, P99: 150_000, P999: 150_000, Max: 150_000, Busy: 0.01},
		{Server: "Redis", Rate: 10, ServerMicros: 100_000.25, P50: 100_000, P99: 150_000, P999: 150_000, Max: 150_000, Busy: 0.01},
	}}}
	c.Bars = []Bar{
		{"GET, pipeline 100: speed", "≥ 2.0 × the best peer", "2.40 ×", Pass},
		either{speedMin: 1}.judge(c.Collections[0], "HyperKV"),
	}
	return c
}

func TestSampleHasItsBarAndMemoryFigure(t *testing.T) {
	c := earlierComparison()
	if want := (Bar{c.Collections[0].Name, "≥ 1.0 × the best peer's speed", "0.50 × speed, 1.51 × CPU", Fail}); c.Bars[1] != want {
		t.Errorf("%+v, want %+v", c.Bars[1], want)
	}
	if f := c.Memory[0].Figures[0]; !f.Supported || f.After != 80<<20 || fmt.Sprintf("%.1f %.1f", f.Overhead, f.Whole) != "25.4 35.9" {
		t.Errorf("%+v", f)
	}
}

// What was measured later counts; what was not stays.
func TestMerge(t *testing.T) {
	figures := func(own, peer float64) []SpeedFigure {
		return []SpeedFigure{{Server: "HyperKV", Rate: 1, ServerMicros: own}, {Server: "Redis", Rate: 1, ServerMicros: peer}}
	}
	speed := func(messages ...SpeedCase) *Comparison {
		c := earlierComparison()
		c.Messages = messages
		return c
	}
	names := messageCases()
	earlier := speed(SpeedCase{Name: names[0].name, Figures: figures(9, 10)}, SpeedCase{Name: names[1].name, Figures: figures(5, 10)})
	later := &Comparison{
		Date: "2026-02-03 04:05 UTC", Environment: earlier.Environment, Settings: Settings{Rounds: 5, SecondsPerRun: 2},
		Servers:     []ServerInfo{{"HyperKV", "0.2.0"}, earlier.Servers[1]},
		Messages:    []SpeedCase{{Name: names[0].name, Figures: figures(6, 10)}, {Name: names[2].name, Figures: figures(8, 10)}},
		Connections: []ConnectionRow{{Name: subscribedConnections.name, Connections: 10_000, Figures: []ConnectionFigure{{Server: "HyperKV", Bytes: 10241}}}},
		Durability:  &Durability{Log: []SpeedCase{{Name: logCases[0].name, Figures: figures(9, 10)}}},
		Notes:       []string{"Something is missing."},
	}
	c, err := Merge(earlier, later)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, b := range c.Bars {
		if b.Verdict != NotMeasured {
			got = append(got, b.Measure+": "+b.Measured+": "+string(b.Verdict))
		}
	}
	want := []string{
		"GET, pipeline 100: server CPU per operation: 0.45 ×: pass",
		"ZUNIONSTORE of two sorted sets of 100,000: 0.50 × speed, 1.51 × CPU: fail",
		names[0].name + ": 1.00 × speed, 0.60 × CPU: pass", names[1].name + ": 1.00 × speed, 0.50 × CPU: pass", names[2].name + ": 1.00 × speed, 0.80 × CPU: fail",
		"memory of 10 K × connection with 3 subscriptions: 10.0 KiB: fail",
		"memory over payload, 1 M × string, 32-byte value: 25.4 bytes: fail",
		logCases[0].name + ": 1.00 × speed, 0.90 × CPU: fail",
	}
	if !slices.Equal(got, want) {
		t.Errorf("judged\n%s", strings.Join(got, "\n"))
	}
	if notes := strings.Join(c.Notes, "\n"); notes != "Something is missing.\n"+
		"Measured apart from the rest, on 2026-02-03 04:05 UTC with HyperKV 0.2.0, in 5 rounds of 2 s: messages, durability." {
		t.Errorf("notes %s", notes)
	}
	if earlier.Messages[0].Figures[0].ServerMicros != 9 || len(earlier.Notes) != 0 || earlier.Durability != nil {
		t.Errorf("the earlier one was changed: %+v", earlier)
	}

	for _, change := range []func(c *Comparison){
		func(c *Comparison) { c.Environment.CPU = "CPU 4000" },
		func(c *Comparison) { c.Servers[1].Version = "7.2.0" },
		func(c *Comparison) { c.Servers = c.Servers[:1] },
	} {
		other := earlierComparison()
		change(other)
		if _, err := Merge(earlier, other); err == nil {
			t.Errorf("%+v, %+v was merged", other.Environment, other.Servers)
		}
	}
}

func TestMergeDropsTheFailureOfWhatWasMeasuredAgain(t *testing.T) {
	earlier := earlierComparison()
	earlier.Notes = []string{failureNote(SectionStartup), failureNote(SectionTLS)}
	later := &Comparison{Environment: earlier.Environment, Servers: earlier.Servers, Startup: []StartupFigure{{Server: "HyperKV"}}}
	c, err := Merge(earlier, later)
	if err != nil {
		t.Fatal(err)
	}
	if slices.Contains(c.Notes, failureNote(SectionStartup)) || !slices.Contains(c.Notes, failureNote(SectionTLS)) {
		t.Errorf("notes %q, want the failure of tls and not that of startup", c.Notes)
	}
}
