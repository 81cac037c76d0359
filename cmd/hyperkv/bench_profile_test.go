package main

import (
	"encoding/json"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// A profileResult is a part of what --json writes for a promise or a scenario.
type profileResult struct {
	Name, Verdict    string
	Rate             float64 `json:"required_rate"`
	Offered, Fastest struct {
		OfferedRate float64 `json:"offered_rate"`
		Evicted     int64   `json:"evicted_keys"`
		BytesOut    int64   `json:"bytes_sent"`
		ErrorTexts  []any   `json:"error_texts"`
	}
}

// profileStandard runs the profile briefly. Whether the three promises are kept is up to the machine.
func profileStandard(t *testing.T, args ...string) (results []profileResult, text string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "results.json")
	text, errs, failed := hyperkv(t, append([]string{"bench", "--profile", "standard", "-r", "2000", "--test-time", "200ms", "--json", file, "--html", file + ".html"}, args...)...)
	if failed && !strings.Contains(errs, "promises missed") {
		t.Fatal(errs)
	}
	if err := json.Unmarshal([]byte(read(t, file)), &results); err != nil || len(results) != 11 {
		t.Fatalf("%d results, %v", len(results), err)
	}
	for i, name := range []string{"SET", "GET", "70 % GET, 30 % SET"} {
		if r := results[i]; r.Name != name || r.Rate == 0 || r.Offered.OfferedRate < r.Rate {
			t.Errorf("%q at %v/s where the promise %q belongs", r.Name, r.Rate, name)
		}
	}
	return results, text
}

func needsFullServer(r profileResult) bool {
	return strings.HasPrefix(r.Name, "eviction") || r.Name == "memory pressure"
}

func TestProfileStandardHasElevenScenarios(t *testing.T) {
	results, text := profileStandard(t, "--subject", testkit.Binary(t))
	for _, r := range results[3:] {
		if !strings.Contains(text, r.Name) {
			t.Errorf("%q is not in\n%s", r.Name, text)
		}
		want := "pass"
		if needsFullServer(r) && r.Fastest.Evicted == 0 && r.Fastest.BytesOut < 4<<20 {
			want = "not measured" // a busy machine wrote too little
		}
		if r.Verdict != want || r.Fastest.Evicted > 0 && !needsFullServer(r) {
			t.Errorf("%s: %s, %d evicted, %v", r.Name, r.Verdict, r.Fastest.Evicted, r.Fastest.ErrorTexts)
		}
	}
}

// A server that somebody else runs keeps its limit and its data.
func TestProfileStandardEvictsNothingOfOthers(t *testing.T) {
	s := testkit.StartBinary(t, "--disable-aof")
	c := testkit.Connect(t, s)
	testkit.Must(t, c, "SET", "mine", "kept")
	_, port, _ := net.SplitHostPort(s.Addr)
	results, _ := profileStandard(t, "-p", port)
	for _, r := range results[3:] {
		if needsFullServer(r) && r.Verdict != "not measured" || !needsFullServer(r) && r.Verdict != "pass" {
			t.Errorf("%s: %s", r.Name, r.Verdict)
		}
	}
	testkit.Expect(t, c, `"kept"`, "GET", "mine")
	testkit.Expect(t, c, "(integer) 10240", "STRLEN", "key:big:00000999")
	if info := testkit.Must(t, c, "INFO", "all").Text(); !strings.Contains(info, "maxmemory:0\r") || !strings.Contains(info, "cmdstat_ttl:") {
		t.Error(info)
	}
}
