package monitoring

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

var withPrometheus = flag.Duration("prometheus", 0, "have a real Prometheus scrape servers under load for so long, and ask it all queries of the board")

// go test ./deploy/monitoring -run Prometheus -prometheus 20s
func TestPrometheusHasDataForEachPanel(t *testing.T) {
	if *withPrometheus == 0 {
		t.Skip("needs -prometheus")
	}
	fleet := startFleet(t)
	api := startPrometheus(t, fleet)
	var writers []*testkit.Conn
	for _, w := range fleet[:len(fleet)-1] {
		writers = append(writers, testkit.Connect(t, w.Server))
	}
	for i, end := 0, time.Now().Add(*withPrometheus); time.Now().Before(end); i++ {
		for _, c := range writers {
			key := "key:" + strconv.Itoa(i%1000)
			for _, command := range [][]string{{"SET", key, "value", "PX", "2000"}, {"GET", key}, {"GET", "none"}, {"LPUSH", key, "wrong type"}} {
				testkit.Ask(t, c, command...)
			}
		}
		time.Sleep(5 * time.Millisecond)
	}
	for _, q := range boardQueries(t) {
		var answer struct {
			Data struct{ Result []struct{ Value [2]any } }
		}
		text, err := get(api + "query?query=" + url.QueryEscape(q.expr))
		if err == nil {
			err = json.Unmarshal([]byte(text), &answer)
		}
		if !slices.ContainsFunc(answer.Data.Result, func(r struct{ Value [2]any }) bool { return r.Value[1] != "NaN" }) {
			t.Errorf("%s has no data (%v): %s\n%s", q.where, err, q.expr, text)
		}
	}
	if rules, err := get(api + "rules"); strings.Count(rules, `"health":"ok"`) != len(alerts(t)) {
		t.Errorf("not all alerts could be evaluated (%v): %s", err, rules)
	}
}

// startPrometheus returns the address of its API.
func startPrometheus(t *testing.T, fleet []watched) string {
	var targets []string
	for _, w := range fleet {
		targets = append(targets, strconv.Quote(w.admin))
	}
	rules, _ := filepath.Abs("alerts.yml")
	dir, address := t.TempDir(), fmt.Sprint("127.0.0.1:", testkit.FreePort(t))
	settings := fmt.Sprintf("global: {scrape_interval: 1s, evaluation_interval: 1s}\nrule_files: [%q]\n"+
		"scrape_configs: [{job_name: hyperkv, static_configs: [{targets: [%s]}]}]\n", rules, strings.Join(targets, ", "))
	if err := os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), testkit.Program(t, "prometheus"), "--config.file", filepath.Join(dir, "prometheus.yml"),
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", address)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	t.Log("Prometheus is at", address)
	return "http://" + address + "/api/v1/"
}
