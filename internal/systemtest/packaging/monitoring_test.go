package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// What packages are made of has the dashboard and the alerts, where its manual links to them.
func TestInstallBringsMonitoring(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	install := func(args ...string) {
		t.Helper()
		cmd := exec.Command("../../../deploy/install", args...)
		cmd.Env = append(os.Environ(), "BIN="+testkit.Binary(t), "DESTDIR="+root, "PREFIX=/usr")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	install()
	pages, _ := filepath.Glob(root + "/usr/share/doc/hyperkv/docs/*.md")
	reference, _ := filepath.Glob(root + "/usr/share/doc/hyperkv/docs/reference/*.md")
	var linked string
	for _, page := range append(pages, reference...) {
		text, _ := os.ReadFile(page)
		for _, link := range regexp.MustCompile(`\]\(((?:\.\./)+(?:deploy|hyperkv)/[^)#]+)`).FindAllStringSubmatch(string(text), -1) {
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), link[1])); err != nil {
				t.Error(page, err)
			}
			linked += link[1]
		}
	}
	if !strings.Contains(linked, "hyperkv/monitoring/grafana.json") || !strings.Contains(linked, "hyperkv/monitoring/alerts.yml") {
		t.Error("the manual links to", linked)
	}
	unit, _ := os.ReadFile(root + "/usr/lib/systemd/system/hyperkv.service")
	if !regexp.MustCompile(`(?s)\nStartLimitIntervalSec=0\n.*\[Service\].*\nRestartSec=2\n`).Match(unit) {
		t.Errorf("systemd gives up on this unit:\n%s", unit)
	}
	install("--remove")
	if _, err := os.Stat(root + "/usr/share/hyperkv"); err == nil {
		t.Error("/usr/share/hyperkv stays")
	}
}
