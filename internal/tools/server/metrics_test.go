package server_test

import (
	"bytes"
	"os"
	"regexp"
	"slices"
	"testing"

	"hyperkv/internal/testkit"
)

var metricPattern = regexp.MustCompile("(?m)^\\| `(hyperkv_\\w+)")

// docs/metrics.md describes what the admin port shows, all of it and no more.
func TestMetricsPage(t *testing.T) {
	page, err := os.ReadFile("../../../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	out := new(bytes.Buffer)
	tenant := map[string]string{"database_limits": "db=1 maxops=100"}
	open(t, testkit.ServerOptions{Shards: 2, Inline: true, Flags: tenant}).WriteMetrics(out)
	var shown, described []string
	for _, match := range regexp.MustCompile(`(?m)^# TYPE (\w+)`).FindAllStringSubmatch(out.String(), -1) {
		shown = append(shown, match[1])
	}
	for _, match := range metricPattern.FindAllStringSubmatch(string(page), -1) {
		described = append(described, match[1])
	}
	slices.Sort(shown)
	slices.Sort(described)
	if !slices.Equal(shown, described) {
		t.Errorf("shown:     %q\ndescribed: %q", shown, described)
	}
}
