package config

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The Helm chart has its own list of the settings' other names, and of what no pod starts with.
func TestChartKnowsTheNamesOfSettings(t *testing.T) {
	aliases, unavailable := map[string]string{}, []string{}
	for _, k := range Keys() {
		for _, name := range k.spellings()[1:] {
			if aliases[name] = k.Name; k.Secret && !k.Unlisted {
				aliases[name+"_file"] = k.Name + "_file"
			}
		}
		if k.Effect == Unavailable {
			unavailable = append(unavailable, k.Name)
		}
	}
	for _, name := range foreignDirectives {
		unavailable = append(unavailable, snake(name))
	}
	slices.Sort(unavailable)
	want := "# What templates/_helpers.tpl knows of the server's settings. A test of internal/config keeps it complete.\n\n" +
		"unavailable: [" + strings.Join(unavailable, ", ") + "]\n\naliases:\n"
	for _, name := range slices.Sorted(maps.Keys(aliases)) {
		want += "  " + name + ": " + aliases[name] + "\n"
	}
	written, err := os.ReadFile("../../deploy/helm/settings.yaml")
	if diff := cmp.Diff(string(written), want); err != nil || diff != "" {
		t.Errorf("deploy/helm/settings.yaml (%v) needs these changes:\n%s\nAll of it:\n%s", err, diff, want)
	}
}
