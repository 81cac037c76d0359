package monitoring

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestPrometheusHasDataForEachPanel(t *testing.T) {
	fleet := startFleet(t)
	api := startPrometheus(t, fleet)
	var writers []*testkit.Conn
	for _, w := range fleet[:len(fleet)-1] {
		writers = append(writers, testkit.Connect(t, w.Server))
	}
	queries, round, lacking := boardQueries(t), 0, ""
	testkit.Eventually(t, testkit.Last(func() string { return lacking }), func() bool {
		round++
		for _, c := range writers {
			key := "key:" + strconv.Itoa(round)
			for _, command := range [][]string{{"SET", key, "value", "PX", "2000"}, {"GET", key}, {"GET", "none"}, {"LPUSH", key, "wrong type"}} {
				testkit.Ask(t, c, command...)
			}
		}
		for ; len(queries) > 0; queries = queries[1:] {
			if err := hasData(api, queries[0].expr); err != nil {
				lacking = fmt.Sprintf("data for %s, %s: %v", queries[0].where, queries[0].expr, err)
				return false
			}
		}
		rules, err := get(api + "rules")
		lacking = fmt.Sprintf("an evaluation of all alerts (%v): %s", err, rules)
		return strings.Count(rules, `"health":"ok"`) == len(alerts(t))
	})
}

// hasData returns an error unless Prometheus answers a query with a number.
func hasData(api, query string) error {
	var answer struct {
		Data struct{ Result []struct{ Value [2]any } }
	}
	text, err := get(api + "query?query=" + url.QueryEscape(query))
	if err == nil {
		err = json.Unmarshal([]byte(text), &answer)
	}
	if !slices.ContainsFunc(answer.Data.Result, func(r struct{ Value [2]any }) bool { return r.Value[1] != "NaN" }) {
		return fmt.Errorf("the answer is %q (%v)", text, err)
	}
	return nil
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
