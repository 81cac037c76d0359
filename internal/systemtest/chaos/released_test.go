//go:build linux

package chaos

import (
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
)

// What a cluster shares without raising its level, the release has to read. So a new setting, or a new word of a setting,
// fails here until it is listed as newer.
func TestReleaseReadsTheSettingsOfTheFirstLevel(t *testing.T) {
	t.Parallel()
	old := startCluster(t, setup{nodes: 1, replicas: 1, fsync: "everysec", program: releasedPath(t)}).members[0].dial()
	for _, k := range config.Keys() {
		if k.OfNode() || k.Sensitive {
			continue
		}
		params := config.NewParams(config.Default())
		values := append(regexp.MustCompile(`[a-z][a-z-]+`).FindAllString(k.Type(), -1), k.Default)
		if k.Name == "notify_keyspace_events" {
			values = strings.Split(strings.TrimPrefix(k.Type(), "letters out of "), "")
		}
		for _, value := range values {
			pair := config.Pair{Name: k.Name, Value: value}
			newer := params.SharesNewer(pair)
			if params.Set([]config.Pair{pair}) != nil {
				continue
			}
			shared := params.Shared()[k.Name]
			if reply := testkit.Ask(t, old, "CONFIG", "SET", k.Name, shared); (reply == "OK") == newer {
				t.Errorf("%s %q: listed as newer: %v, and the release answers %s", k.Name, shared, newer, reply)
			}
		}
	}
}
