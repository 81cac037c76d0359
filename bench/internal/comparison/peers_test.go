package comparison

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"hyperkv/bench/internal/generator"
	"hyperkv/internal/testkit"
)

func TestFindPeers(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, name := range []string{"redis-server", "valkey-server", "other"} {
		if err := os.WriteFile(name, nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	f := func(path, redis, valkey string, want ...string) {
		t.Helper()
		t.Setenv("PATH", path)
		t.Setenv("REDIS8", redis)
		t.Setenv("VALKEY9", valkey)
		peers, err := FindPeers()
		var got []string
		for _, s := range peers {
			got = append(got, string(s.Brand)+" "+strings.TrimPrefix(s.Path, dir))
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
	}
	f("", "", "")
	f(dir, "", "", "redis /redis-server", "valkey /valkey-server")
	f(dir, "./other", "", "redis /other", "valkey /valkey-server")
	f("", "", filepath.Join(dir, "redis-server"), "valkey /redis-server") // Valkey installs that name too

	t.Setenv("REDIS8", filepath.Join(dir, "absent"))
	if _, err := FindPeers(); err == nil || !strings.Contains(err.Error(), "REDIS8") {
		t.Errorf("a variable that names nothing: %v", err)
	}
}

func TestServersOfAPlanHaveDistinctNames(t *testing.T) {
	redis := ServerAt("redis-server")
	plan := Plan{Subject: ServerAt("hyperkv"), Peers: []Server{redis, redis}, Previous: "old", IOThreads: 3, Dir: "disk"}
	var got []string
	for _, s := range plan.withDefaults().withDefaults().withIOThreads().servers() {
		got = append(got, s.Name+"|"+s.Dir+"|"+strings.Join(s.Args[:min(2, len(s.Args))], " "))
	}
	want := []string{"HyperKV|disk|", "previous HyperKV|disk|", "Redis|disk|", "Redis (2)|disk|",
		"Redis io-threads|disk|--io-threads 3", "Redis (2) io-threads|disk|--io-threads 3"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// barsOf returns the judged bars of a comparison as lines.
func barsOf(c *Comparison) (lines []string) {
	for _, b := range judge(c) {
		if b.Verdict != NotMeasured {
			lines = append(lines, b.Measure+": "+b.Measured+": "+string(b.Verdict))
		}
	}
	return lines
}

// The fastest peer is the 1 of speed and the cheapest the 1 of CPU time. An earlier HyperKV is no peer.
func TestBestPeerIsChosenForEachFigure(t *testing.T) {
	c := &Comparison{
		Servers: []ServerInfo{{"HyperKV", "2"}, {previousName, "1"}, {"Redis", "8.8.0"}, {"Valkey", "9.1.0"}, {"Valkey io-threads", "9.1.0"}},
		Collections: []SpeedCase{{Name: "HSET over 1,000 keys, pipeline 16", Figures: []SpeedFigure{
			{Server: "HyperKV", Rate: 600, ServerMicros: 1}, {Server: previousName, Rate: 900, ServerMicros: 0.5},
			{Server: "Redis", Rate: 300, ServerMicros: 2}, {Server: "Valkey", Rate: 200, ServerMicros: 3}, {Server: "Valkey io-threads", Rate: 500, ServerMicros: 4},
		}}},
		Memory: []MemoryRow{{Name: "entry of one stream", Items: 1000, Figures: []MemoryFigure{
			{Server: "HyperKV", Supported: true, Overhead: 5}, {Server: previousName},
			{Server: "Redis", Supported: true, Overhead: 6}, {Server: "Valkey", Supported: true, Overhead: 4},
		}}},
	}
	want := []string{
		"HSET over 1,000 keys, pipeline 16: speed: 1.20 ×: fail",
		"HSET over 1,000 keys, pipeline 16: server CPU per operation: 0.50 ×: pass",
		"memory over payload, 1 K × entry of one stream: 5.0 bytes (Valkey 4.0): fail",
	}
	if diff := cmp.Diff(want, barsOf(c)); diff != "" {
		t.Error(diff)
	}
	var report strings.Builder
	if err := Reports.WriteMarkdown(&report, c, "", ""); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		"| HSET over 1,000 keys, pipeline 16 | Valkey io-threads 9.1.0 | Redis 8.8.0 |",
		"| entry of one stream, 1 K | – | Valkey 9.1.0 |",
		"| HyperKV | 600 | 1.20 × | 1.00 | 0.50 × |",
		"compared with the best peer", "compared with previous HyperKV",
	} {
		if !strings.Contains(report.String(), line) {
			t.Errorf("no %q in\n%s", line, &report)
		}
	}
}

func TestBarsAgainstThePreviousBuild(t *testing.T) {
	f := func(want string, rounds ...[4]float64) {
		t.Helper()
		own, previous := SpeedFigure{Server: "HyperKV"}, SpeedFigure{Server: previousName}
		for _, r := range rounds {
			own.Rounds = append(own.Rounds, generator.Result{Rate: r[0], ServerMicros: r[1]})
			previous.Rounds = append(previous.Rounds, generator.Result{Rate: r[2], ServerMicros: r[3]})
		}
		c := &Comparison{Servers: []ServerInfo{{Name: "HyperKV"}}, Workloads: []SpeedCase{{Name: "w", Figures: []SpeedFigure{own, previous}}}}
		if got := strings.TrimPrefix(strings.Join(barsOf(c), "\n"), "w: against the previous HyperKV: "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f("0.96 × speed (0.96 to 0.96), 1.04 × CPU (1.04 to 1.04): pass", [4]float64{96, 104, 100, 100})
	f("0.94 × speed (0.94 to 0.94), 1.00 × CPU (1.00 to 1.00): fail", [4]float64{94, 100, 100, 100})
	f("1.00 × speed (1.00 to 1.00), 1.06 × CPU (1.06 to 1.06): fail", [4]float64{100, 106, 100, 100})
	// The machine slowed down within the second round: the medians of the servers are 50 and 100.
	f("1.00 × speed (0.50 to 1.00), 1.00 × CPU (1.00 to 1.00): pass", [4]float64{100, 1, 100, 1}, [4]float64{50, 1, 100, 1}, [4]float64{50, 1, 50, 1})
	f("", [4]float64{100, 0, 100, 0})
}

func TestBarsOfShardsAndIdleConnections(t *testing.T) {
	c := &Comparison{
		Servers: []ServerInfo{{Name: "HyperKV"}}, Durability: &Durability{},
		Idle: []IdleCPUFigure{{"HyperKV", 10_000, []float64{0.5, 0.021, 0.01}}, {"Redis", 10_000, []float64{0.012}}},
	}
	for i, cpu := range []float64{0.58, 0.66, 0.7} {
		c.Durability.Log = append(c.Durability.Log, SpeedCase{Name: shardedLogCases[i].name(),
			Figures: []SpeedFigure{{Server: "HyperKV", ServerMicros: cpu}, {Server: "Redis", ServerMicros: 1}}})
	}
	want := []string{
		"10,000 idle connections: CPU: 2.10 % (Redis 1.20 %): fail",
		"SET, AOF on, 2 shards, pipeline 16: server CPU per operation: 0.58 ×: pass",
		"SET, AOF on, 16 shards, pipeline 16: server CPU per operation: 0.66 ×: fail",
		"SET, AOF on, 64 shards, pipeline 16: server CPU per operation: 0.70 ×: pass",
		"SET, AOF on, pipeline 16: CPU per operation at 64 shards ÷ at 2: 1.21 (0.70 ÷ 0.58 µs): fail",
	}
	if diff := cmp.Diff(want, barsOf(c)); diff != "" {
		t.Error(diff)
	}
}

// startedAs starts a server for one test.
func startedAs(t *testing.T, s Server) *process {
	t.Helper()
	s.Dir = t.TempDir()
	p, err := start(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.stop)
	return p
}

// askProcess returns the reply to a command as text.
func askProcess(t *testing.T, p *process, command ...string) string {
	t.Helper()
	return testkit.Must(t, testkit.ConnectTo(t, p.target.Network, p.target.Address), command...).Text()
}

func TestPeersRunWithIOThreads(t *testing.T) {
	testkit.Slow(t)
	peers, err := FindPeers()
	if err != nil || len(peers) == 0 {
		testkit.Lacking(t, "no peer: ", err)
	}
	for _, s := range (Plan{Peers: peers, IOThreads: 2}).withIOThreads().Peers[len(peers):] {
		p := startedAs(t, s)
		testkit.Expect(t, testkit.ConnectTo(t, p.target.Network, p.target.Address), "1) \"io-threads\"\n2) \"2\"", "CONFIG", "GET", "io-threads")
	}
}
