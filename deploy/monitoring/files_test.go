package monitoring

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"hyperkv/internal/testkit"
)

type rule struct {
	Alert, Expr         string
	Labels, Annotations map[string]string
}

type panel struct {
	ID                       int
	Type, Title, Description string
	Targets                  []struct{ Expr, LegendFormat string }
	Panels                   []panel
}

// A query is an expression of the board or of an alert, with the text that names labels of its result.
type query struct{ where, expr, text string }

func decode(t *testing.T, file string, unmarshal func([]byte, any) error, into any) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		err = unmarshal(text, into)
	}
	if err != nil {
		t.Fatal(file, err)
	}
}

func alerts(t *testing.T) (all []rule) {
	var file struct{ Groups []struct{ Rules []rule } }
	decode(t, "alerts.yml", yaml.Unmarshal, &file)
	for _, g := range file.Groups {
		all = append(all, g.Rules...)
	}
	if len(all) < 20 {
		t.Fatalf("only %d alerts", len(all))
	}
	return all
}

// filled puts in what Grafana would.
var filled = strings.NewReplacer("$job", "hyperkv", "$instance", ".+", "$__rate_interval", "1m")

// boardQueries are those of all panels, also in folded rows, and of the variables.
func boardQueries(t *testing.T) (all []query) {
	var board struct {
		Panels     []panel
		Templating struct {
			List []struct{ Name, Type, Query string }
		}
	}
	decode(t, "grafana.json", json.Unmarshal, &board)
	ids := map[int]bool{}
	for panels := board.Panels; len(panels) > 0; panels = append(panels[1:], panels[0].Panels...) {
		p := panels[0]
		if ids[p.ID] || p.Type != "row" && (len(p.Targets) == 0 || p.Description == "") {
			t.Errorf("panel %q needs an ID of its own, a query and a description", p.Title)
		}
		ids[p.ID] = true
		for _, target := range p.Targets {
			for _, s := range selectors(target.Expr) {
				if !strings.Contains(s[1], `job=~"$job", instance=~"$instance"`) {
					t.Errorf("panel %q: %s ignores which servers are chosen", p.Title, s[0])
				}
			}
			all = append(all, query{"panel " + p.Title, filled.Replace(target.Expr), target.LegendFormat})
		}
	}
	for _, v := range board.Templating.List {
		if v.Type != "query" {
			continue
		}
		parts := regexp.MustCompile(`^label_values\((.+), (\w+)\)$`).FindStringSubmatch(v.Query)
		if parts == nil {
			t.Fatalf("variable %s: %s", v.Name, v.Query)
		}
		all = append(all, query{"variable " + v.Name, filled.Replace(parts[1]), "{{" + parts[2] + "}}"})
	}
	if len(all) < 50 {
		t.Fatalf("only %d queries", len(all))
	}
	return all
}

func promtool(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command(testkit.Program(t, "promtool"), args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func TestAlertsFireAndAreQuiet(t *testing.T) {
	t.Parallel()
	promtool(t, "check", "rules", "--lint-fatal", "alerts.yml")
	promtool(t, "test", "rules", "alerts_test.yml")
}

type alertCase struct {
	Name   string
	Series []struct{ Series string } `yaml:"input_series"`
	Tests  []struct {
		Expr    string
		Samples []any `yaml:"exp_samples"`
	} `yaml:"promql_expr_test"`
}

func alertCases(t *testing.T) []alertCase {
	var file struct{ Tests []alertCase }
	decode(t, "alerts_test.yml", yaml.Unmarshal, &file)
	return file.Tests
}

func TestEachAlertHasAdviceAndCase(t *testing.T) {
	cases := alertCases(t)
	for _, a := range alerts(t) {
		if !slices.Contains([]string{"warning", "critical"}, a.Labels["severity"]) || !strings.Contains(a.Annotations["summary"], "$labels.instance") || a.Annotations["description"] == "" {
			t.Errorf("%s needs a severity, a summary with the server, and a description", a.Alert)
		}
		fires, quiet := false, false
		for _, c := range cases {
			for _, test := range c.Tests {
				fires = fires || strings.Contains(test.Expr, `"`+a.Alert+`"`) && len(test.Samples) > 0
			}
			for _, s := range c.Series {
				quiet = quiet || strings.HasPrefix(s.Series, selectors(a.Expr)[0][0]+`{job="hyperkv",instance="good"`)
			}
		}
		if !fires || !quiet {
			t.Errorf("%s has no case in which it fires for one server and is quiet for another", a.Alert)
		}
	}
}

// promtool parses the board's expressions as those of rules.
func TestBoardParses(t *testing.T) {
	t.Parallel()
	var rules []map[string]string
	for _, q := range boardQueries(t) {
		rules = append(rules, map[string]string{"record": "board", "expr": q.expr})
	}
	text, err := yaml.Marshal(map[string]any{"groups": []any{map[string]any{"name": "board", "rules": rules}}})
	file := filepath.Join(t.TempDir(), "board.yml")
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", "--lint=none", file)
}
