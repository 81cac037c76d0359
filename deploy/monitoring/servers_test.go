package monitoring

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// A watched server has an admin port.
type watched struct {
	*testkit.Server
	admin string
}

func start(t *testing.T, flags ...string) watched {
	host, port := fmt.Sprintf("127.%d.%d.1", 1+rand.N(250), rand.N(250)), strconv.Itoa(testkit.FreePort(t))
	s := testkit.StartBinary(t, append([]string{"--metrics-host", host, "--metrics-port", port, "--worker-threads", "2"}, flags...)...)
	return watched{s, net.JoinHostPort(host, port)}
}

func get(url string) (string, error) {
	reply, err := (&http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}).Get(url)
	if err != nil {
		return "", err
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	return string(text), err
}

// await returns the metrics once they have a line that fits a pattern.
func (w watched) await(t *testing.T, line string) string {
	t.Helper()
	pattern, page := regexp.MustCompile("(?m)^"+line+"$"), ""
	var err error
	testkit.Eventually(t, testkit.Last(func() string { return fmt.Sprintf("a line %s (%v) in\n%s", line, err, page) }), func() bool {
		page, err = get("http://" + w.admin + "/metrics")
		return pattern.MatchString(page)
	})
	return page
}

func replicaOf(t *testing.T, primary watched) watched {
	testkit.Must(t, testkit.Connect(t, primary.Server), "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	replica := start(t, "--replicaof", strings.Replace(primary.Addr, ":", " ", 1))
	replica.await(t, "hyperkv_primary_link_up 1")
	return replica
}

// startFleet starts a server of each kind, and makes each do what some series begin with. The replica is the last.
func startFleet(t *testing.T) (fleet []watched) {
	authority := testkit.NewAuthority(t, "authority")
	id := authority.Sign("server")
	single := start(t, "--tls-port", strconv.Itoa(testkit.FreePort(t)), "--tls-cert", id.CertFile, "--tls-key", id.KeyFile, "--tls-ca", authority.File)
	c := testkit.Connect(t, single.Server)
	for _, command := range []string{"SET k v", "GET k", "GET none", "CONFIG SET maxmemory 1", "SET k refused", "CONFIG SET maxmemory 1gb"} {
		testkit.Ask(t, c, strings.Fields(command)...)
	}
	fleet = append(fleet, single, start(t, "--storage-backend", "lmdb", "--max-memory", "64mb"))
	network := fmt.Sprintf("127.%d.%d.", 1+rand.N(250), rand.N(250))
	ports := map[int]int{1: testkit.FreePort(t), 2: testkit.FreePort(t)}
	for site := 1; site <= 2; site++ {
		fleet = append(fleet, start(t, "--host", fmt.Sprint("127.0.0.1 ", network, site), "--site-id", strconv.Itoa(site), "--site-port", strconv.Itoa(ports[site]),
			"--site-peers", fmt.Sprint(3-site, "=", network, 3-site, ":", ports[3-site])))
	}
	cluster := testkit.StartCluster(t, 3)
	for i, node := range cluster.Nodes {
		fleet = append(fleet, watched{node, net.JoinHostPort(cluster.Host(i), strconv.Itoa(testkit.NodePort+1))})
	}
	return append(fleet, replicaOf(t, single))
}

var (
	selectorPattern = regexp.MustCompile(`\b(\w+_\w+|up)\b(\{[^}]*\})?`)
	matcherPattern  = regexp.MustCompile(`(\w+)(=~|!=|!~|=)"([^"]*)"`)
	groupingPattern = regexp.MustCompile(`\b(?:by|on|without|ignoring) \(([^)]*)\)`)
	shownPattern    = regexp.MustCompile(`\{\{ ?(?:\$labels\.)?(\w+) ?\}\}`)
	ratePattern     = regexp.MustCompile(`\b(?:rate|increase)\((\w+)`)
)

// selectors are the metrics in an expression, each with its matchers.
func selectors(expr string) (all [][2]string) {
	for _, m := range selectorPattern.FindAllStringSubmatch(expr, -1) {
		if m[1] != "histogram_quantile" && m[1] != "__rate_interval" {
			all = append(all, [2]string{m[1], m[2]})
		}
	}
	return all
}

// exposed are the values that were seen, by metric and label.
type exposed map[string]map[string][]string

func (x exposed) add(page string) {
	for _, m := range regexp.MustCompile(`(?m)^(\w+)(\{.*\})? `).FindAllStringSubmatch(page+"up 1\n", -1) {
		if x[m[1]] == nil {
			x[m[1]] = map[string][]string{"job": nil, "instance": nil} // as up, of Prometheus
		}
		for _, label := range matcherPattern.FindAllStringSubmatch(m[2], -1) {
			x[m[1]][label[1]] = append(x[m[1]][label[1]], label[3])
		}
	}
}

// lacks lists what a query uses and no server has. With values, those of labels count too.
func (x exposed) lacks(q query, values bool) (missing []string) {
	labels := map[string]bool{}
	for _, s := range selectors(q.expr) {
		if x[s[0]] == nil {
			missing = append(missing, "metric "+s[0])
		}
		for label := range x[s[0]] {
			labels[label] = true
		}
		for _, m := range matcherPattern.FindAllStringSubmatch(s[1], -1) {
			if seen, has := x[s[0]][m[1]]; !has || values && seen != nil && !slices.Contains(seen, m[3]) {
				missing = append(missing, m[0]+" of "+s[0])
			}
		}
	}
	for _, m := range slices.Concat(groupingPattern.FindAllStringSubmatch(q.expr, -1), shownPattern.FindAllStringSubmatch(q.text, -1)) {
		for label := range strings.SplitSeq(m[1], ", ") {
			if !labels[label] {
				missing = append(missing, "label "+label)
			}
		}
	}
	for _, m := range ratePattern.FindAllStringSubmatch(q.expr, -1) {
		if !strings.HasSuffix(m[1], "_total") && !strings.HasSuffix(m[1], "_bucket") {
			missing = append(missing, "counter "+m[1])
		}
	}
	return missing
}

func TestServersExposeWhatIsUsed(t *testing.T) {
	t.Parallel()
	x := exposed{}
	for _, w := range startFleet(t) {
		x.add(w.await(t, "hyperkv_loading 0"))
	}
	queries := boardQueries(t)
	for _, a := range alerts(t) {
		queries = append(queries, query{a.Alert, a.Expr, a.Annotations["summary"] + a.Annotations["description"]})
	}
	for _, q := range queries {
		if missing := x.lacks(q, true); missing != nil || selectors(q.expr) == nil {
			t.Errorf("%s: no server has %q: %s", q.where, missing, q.expr)
		}
	}
	for _, c := range alertCases(t) {
		for _, s := range c.Series {
			if missing := x.lacks(query{expr: s.Series}, false); missing != nil {
				t.Errorf("the case of %s: no server has %q", c.Name, missing)
			}
		}
	}
	// The test would notice.
	for _, q := range []query{{expr: "hyperkv_no_such"}, {expr: `hyperkv_up{cmd="get"}`}, {expr: `hyperkv_expired_total{kind="keys"}`},
		{expr: "sum by (cmd) (hyperkv_up)"}, {expr: "hyperkv_up", text: "{{ $labels.site }}"}, {expr: "rate(hyperkv_db_keys[1m])"}} {
		if len(x.lacks(q, true)) != 1 {
			t.Errorf("%v lacks %q", q, x.lacks(q, true))
		}
	}
}

// The metrics that alerts on disk and replication rest on follow what happens.
func TestMetricsFollowTrouble(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	primary := start(t, "--data-dir", dir, "--save", "3600 1", "--max-connections", "77")
	c := testkit.Connect(t, primary.Server)
	testkit.Must(t, c, "SET", "k", "v")
	for _, line := range []string{"max_connections 77", "log_enabled 1", `log_bytes [1-9].*`, "snapshot_interval_seconds 3600", "snapshot_missing_changes 1",
		"snapshot_failing 0", "writes_refused 0", "replicas 0"} {
		if page := primary.await(t, "hyperkv_"+line); strings.Contains(page, "\nhyperkv_primary_link_up") {
			t.Fatal("a primary has a link to its primary")
		}
	}
	testkit.Must(t, c, "SAVE")
	primary.await(t, "hyperkv_snapshot_missing_changes 0")

	replica := replicaOf(t, primary)
	primary.await(t, "hyperkv_replicas 1")
	primary.await(t, "hyperkv_replica_full_syncs_total 1")
	testkit.Must(t, c, "CONFIG", "SET", "requirepass", "new")
	testkit.Must(t, c, "CLIENT", "KILL", "TYPE", "replica")
	replica.await(t, "hyperkv_primary_link_up 0")

	blockSnapshots(t, dir)
	testkit.Must(t, c, "BGSAVE")
	primary.await(t, "hyperkv_snapshot_failing 1")
	primary.await(t, "hyperkv_writes_refused 1")
	_ = primary.Signal(os.Kill) // it would not stop without a snapshot
}

// blockSnapshots puts a file in the place of their folder.
func blockSnapshots(t *testing.T, dir string) {
	folder := filepath.Join(dir, "snapshots")
	if err := os.RemoveAll(folder); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(folder, nil, 0o600); err != nil {
		t.Fatal(err)
	}
}
