package comparison

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// sectionPlan runs single sections with the real servers.
func sectionPlan(t testing.TB, sections ...Section) Plan {
	plan := tinyPlan(t)
	plan.Subject, plan.Sections, plan.Dir = Server{Name: "HyperKV", Brand: HyperKV, Path: testkit.Binary(t)}, sections, t.TempDir()
	plan.Duration, plan.Warmup, plan.Rounds = 100*time.Millisecond, 20*time.Millisecond, 2
	return plan
}

// compareInTime runs the plan, with longer rounds if they were too short for a busy machine to measure anything.
func compareInTime(t testing.TB, plan Plan, measured func(*Comparison) bool) (c *Comparison) {
	t.Helper()
	testkit.InTime(t, "every round measures something", plan.Duration, func(round time.Duration) bool {
		var err error
		plan.Duration = round
		if c, err = Compare(t.Context(), plan); err != nil {
			t.Fatal(err)
		}
		return measured(c)
	})
	return c
}

// spoilt reports whether a round of a case had no request, or whether so many messages fell outside the
// round's window that their number per request is no whole number.
func spoilt(sc SpeedCase) bool {
	for _, f := range sc.Figures {
		for _, r := range f.Rounds {
			perRequest := float64(r.Messages) / float64(r.Requests)
			if r.Requests == 0 || math.Abs(perRequest-math.Round(perRequest)) > 0.2*perRequest {
				return true
			}
		}
	}
	return false
}

// compared runs the plan and checks what every section owes: a figure for each server in each round, a
// verdict for each bar, and an empty directory.
func compared(t testing.TB, plan Plan) *Comparison {
	t.Helper()
	c := compareInTime(t, plan, func(c *Comparison) bool { return !slices.ContainsFunc(slices.Concat(AllSpeedCases(c)...), spoilt) })
	for _, sc := range slices.Concat(AllSpeedCases(c)...) {
		for _, f := range sc.Figures {
			if f.Rate == 0 || f.ServerMicros == 0 || f.P99 == 0 || len(f.Rounds) != plan.Rounds {
				t.Errorf("%s on %s: %+v", sc.Name, f.Server, f)
			}
		}
	}
	for _, row := range c.Connections {
		for _, f := range row.Figures {
			if row.Connections != plan.idle || f.Rounds[0].Before == 0 || f.Rounds[0].After == 0 || len(f.Rounds) != plan.Rounds {
				t.Errorf("%s on %s: %+v", row.Name, f.Server, f)
			}
		}
	}
	if left, _ := filepath.Glob(filepath.Join(plan.Dir, "*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	return c
}

func judged(c *Comparison) (measures []string) {
	for _, b := range c.Bars {
		if b.Verdict != NotMeasured {
			measures = append(measures, b.Measure)
		}
	}
	return measures
}

func TestMessagesOfHyperKVAndRedis(t *testing.T) {
	c := compared(t, sectionPlan(t, SectionMessages))
	want := []string{"PUBLISH to 1 subscriber, pipeline 16", "PUBLISH to 50 subscribers, pipeline 16", "PUBLISH to 10 patterns, pipeline 16",
		"50,000 messages/s to 1 subscriber", "memory of 50 × connection with 3 subscriptions"}
	if got := judged(c); !slices.Equal(got, want) {
		t.Errorf("judged %q", got)
	}
	for i, listeners := range []int64{1, 50, 10, 1} {
		for _, f := range c.Messages[i].Figures {
			for _, r := range f.Rounds {
				// At the edges of the window, a few requests are not in it with all their messages.
				if perRequest := float64(r.Messages) / float64(r.Requests); perRequest < 0.8*float64(listeners) || perRequest > 1.2*float64(listeners) {
					t.Errorf("%s on %s: %.2f messages per request", c.Messages[i].Name, f.Server, perRequest)
				}
			}
		}
	}
	for _, write := range []func(*strings.Builder) error{
		func(b *strings.Builder) error { return Reports.WriteMarkdown(b, c, "", "") },
		func(b *strings.Builder) error { return Reports.WriteComparisonHTML(b, c) },
	} {
		var text strings.Builder
		if err := write(&text); err != nil {
			t.Fatal(err)
		}
		for _, part := range []string{"messages/s", "PUBLISH to 10 patterns", "Memory of silent connections", "connection with 3 subscriptions"} {
			if !strings.Contains(text.String(), part) {
				t.Errorf("a report without %q", part)
			}
		}
	}
}

func TestScriptsOfHyperKVAndRedis(t *testing.T) {
	c := compared(t, sectionPlan(t, SectionScripts))
	if got := judged(c); len(got) != 3 || len(c.Scripts) != 3 {
		t.Errorf("judged %q", got)
	}
}

func TestTLSOfHyperKVAndRedis(t *testing.T) {
	plan := sectionPlan(t, SectionTLS)
	c := compared(t, plan)
	if got := judged(c); len(got) != 2 || len(c.TLS[0].Figures) != 2 || len(c.Notes) != 0 {
		t.Errorf("judged %q, notes %q", got, c.Notes)
	}

	// Who was built without TLS is left out, with a word.
	without := filepath.Join(t.TempDir(), "redis-server")
	script := "#!/bin/sh\ncase \"$*\" in *--tls-port*) echo 'Bad directive: tls-port'; exit 1;; esac\nexec " + plan.Peers[0].Path + " \"$@\"\n"
	if err := os.WriteFile(without, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	plan.Peers = []Server{ServerAt(without)}
	c = compared(t, plan)
	if len(c.Servers) != 2 || len(c.TLS[0].Figures) != 1 || len(c.Notes) != 1 || !strings.HasPrefix(c.Notes[0], "Redis was built without TLS") {
		t.Errorf("servers %v, figures %+v, notes %q", c.Servers, c.TLS[0].Figures, c.Notes)
	}
}

// More connections than there can be do not end a comparison.
func TestConnectionsBeyondTheLimitAreLeftOut(t *testing.T) {
	plan := tinyPlan(t)
	plan.idle = 1 << 40
	c := &Comparison{}
	if err := compareConnections(t.Context(), plan.withDefaults(), c, plan.servers(), subscribedConnections); err != nil {
		t.Fatal(err)
	}
	if len(c.Connections) != 0 || len(c.Notes) != 1 || !strings.Contains(c.Notes[0], "open files are needed") {
		t.Errorf("%+v", c)
	}
}
