package bench

import (
	"slices"
	"strings"
	"testing"
)

// What was measured later counts; what was not stays.
func TestMerge(t *testing.T) {
	figures := func(own, peer float64) []SpeedFigure {
		return []SpeedFigure{{Server: "HyperKV", Rate: 1, ServerMicros: own}, {Server: "Redis", Rate: 1, ServerMicros: peer}}
	}
	speed := func(messages ...SpeedCase) *Comparison {
		c := sampleComparison()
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
		"GET, pipeline 100: speed: 2.40 × (generator saturated): pass", "GET, pipeline 100: server CPU per operation: 0.45 ×: fail",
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
		other := sampleComparison()
		change(other)
		if _, err := Merge(earlier, other); err == nil {
			t.Errorf("%+v, %+v was merged", other.Environment, other.Servers)
		}
	}
}
