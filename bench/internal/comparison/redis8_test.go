package comparison

import (
	"testing"

	"hyperkv/internal/testkit"
)

// Both servers take every case without an error, and a peer that is not Redis is left out.
func TestSectionRedis8(t *testing.T) {
	plan := tinyPlan(t)
	plan.Subject, plan.Sections, plan.Dir = hyperKVServer(t), []Section{SectionRedis8}, t.TempDir()
	plan.Peers = []Server{ServerAt(testkit.NamedProgram(t, "REDIS8")), ServerAt(testkit.NamedProgram(t, "VALKEY9"))}
	c, err := Compare(t.Context(), plan)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Redis8) != len(redis8Cases(plan.Keys)) {
		t.Errorf("%d rows", len(c.Redis8))
	}
	for _, row := range c.Redis8 {
		if len(row.Figures) != 2 || row.Figures[0].Rate == 0 || row.Figures[1].Rate == 0 {
			t.Errorf("%s: %+v", row.Name, row.Figures)
		}
	}
}
