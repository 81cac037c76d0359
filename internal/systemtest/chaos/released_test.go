//go:build linux

package chaos

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
)

// firstLevelManual is the generated list of settings of 0.2.0, the oldest release that a node at the first level may run.
const firstLevelManual = "219e053:docs/configuration.md"

// What a cluster shares without raising its level, the releases have to read. So a new setting, or a new word of a setting,
// fails here until it is listed as newer.
func TestReleaseReadsTheSettingsOfTheFirstLevel(t *testing.T) {
	t.Parallel()
	old := startCluster(t, setup{nodes: 1, replicas: 1, fsync: "everysec", program: releasedPath(t)}).members[0].dial()
	manual, err := exec.Command("git", "show", firstLevelManual).Output()
	if err != nil {
		t.Fatal(firstLevelManual, err)
	}
	for _, k := range config.Keys() {
		if k.OfNode() || k.Sensitive {
			continue
		}
		absent := !k.Hidden && !strings.Contains(string(manual), "\n| `"+k.Name+"` |") // manuals list no hidden settings
		clustered := config.Default()
		clustered.EnableClustering = true
		params := config.NewParams(clustered)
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
			if reply := testkit.Ask(t, old, "CONFIG", "SET", k.Name, shared); (absent || reply != "OK") != newer {
				t.Errorf("%s %q: listed as newer: %v, absent from %s: %v, and the release answers %s",
					k.Name, shared, newer, firstLevelManual, absent, reply)
			}
		}
	}
}
