//go:build linux

package chaos

import (
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
)

// What a cluster shares without rising above the floor, the last release has to read. So a new setting, or a new word of a setting,
// fails here. levelOf in engine/replicated then has to name it, and this test needs an exception.
func TestReleaseReadsTheSharedSettings(t *testing.T) {
	t.Parallel()
	old := startCluster(t, setup{nodes: 1, replicas: 1, fsync: "everysec", program: releasedPath(t)}).members[0].dial()
	for _, k := range config.Keys() {
		if k.OfNode() || k.Sensitive {
			continue
		}
		clustered := config.Default()
		clustered.EnableClustering = true
		params := config.NewParams(clustered)
		values := append(regexp.MustCompile(`[a-z][a-z-]+`).FindAllString(k.Type(), -1), k.Default)
		if k.Name == "notify_keyspace_events" {
			values = strings.Split(strings.TrimPrefix(k.Type(), "letters out of "), "")
		}
		for _, value := range values {
			if params.Set([]config.Pair{{Name: k.Name, Value: value}}) != nil {
				continue
			}
			shared := params.Shared()[k.Name]
			if reply := testkit.Ask(t, old, "CONFIG", "SET", k.Name, shared); reply != "OK" {
				t.Errorf("%s %q: the release answers %s", k.Name, shared, reply)
			}
		}
	}
}
