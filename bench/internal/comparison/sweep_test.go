package comparison

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/bench/internal/loads"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

func TestTurnsArePairedByRound(t *testing.T) {
	if got, want := pairUp([]float64{10, 2, 300, 8, 5}, []float64{10, 1, 100, 2, 1}), (PairedRatio{2, 3, 4}); got != want {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestCommitOf(t *testing.T) {
	for _, c := range []struct{ commit, dirty, want string }{
		{"", "", ""}, {"00000000", "", ""}, {"0a1b2c30", "0", "0a1b2c30"}, {"0a1b2c30", "1", "0a1b2c30 with changes"},
	} {
		if got := commitOf(map[string]string{"redis_git_sha1": c.commit, "redis_git_dirty": c.dirty}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestChoosingLoads(t *testing.T) {
	for pattern, want := range map[string]int{"^hget,": 2, "CONFIG GET *": 2, "no such load": 0, "(": 0} {
		if chosen, err := chooseLoads(pattern); len(chosen) != want || (err != nil) != (want == 0) {
			t.Errorf("%q: %d loads, want %d; %v", pattern, len(chosen), want, err)
		}
	}
}

func tinySweep(t *testing.T) Plan {
	testkit.Slow(t)
	return Plan{Subject: hyperKVServer(t), Dir: t.TempDir(), Keys: SweepKeyspace / 100, Connections: 2, Rounds: 3, Duration: time.Millisecond,
		Peers: []Server{ServerAt(testkit.NamedProgram(t, "REDIS8")), ServerAt(testkit.NamedProgram(t, "VALKEY9"))}}
}

func TestAPeerSitsOutWhatItLacks(t *testing.T) {
	s, err := RunSweep(t.Context(), tinySweep(t), "^DELIFEQ|^INCREX|WAIT")
	if err != nil || len(s.Loads) != 3 {
		t.Fatal(s, err)
	}
	for i, want := range [][]int{{3, 3, 3, 3}, {3, 3, 0, 3}, {3, 0, 3, 0}} {
		for server, turns := range s.Loads[i].Turns {
			if len(turns.CPUMicros) != want[server] || (turns.Refusal != "") != (want[server] == 0) || slices.Contains(turns.CPUMicros, 0) || slices.Contains(turns.Rate, 0) {
				t.Errorf("%s on %s: %+v", s.Loads[i].Name, s.Servers[server].Name, turns)
			}
		}
	}
}

func TestTheTurnsOfALoadShareItsConnections(t *testing.T) {
	plan := tinySweep(t).withDefaults()
	p, err := start(t.Context(), plan.Peers[0])
	if err != nil {
		t.Fatal(err)
	}
	defer p.stop()
	r := &loadRunner{process: p, plan: plan}
	defer r.conns.Close()
	accepted := func() int64 {
		c, err := p.control(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		n, err := infoNumber(c, "stats", "total_connections_received")
		if err != nil {
			t.Fatal(err)
		}
		return int64(n)
	}
	for _, l := range loads.All()[:2] {
		err := r.begin(t.Context(), l)
		before := accepted()
		for turn := 0; turn < 3 && err == nil; turn++ {
			_, err = r.turn(t.Context(), r.bounded(0), firstTurnSeed)
		}
		if opened := accepted() - before - 1; err != nil || opened != int64(plan.Connections) {
			t.Errorf("%s: three turns have opened %d connections: %v", l.Name, opened, err)
		}
	}
}

// A load that misses its keys, or whose writes change nothing, would measure an early return.
func TestEachLoadDoesItsWork(t *testing.T) {
	plan := tinySweep(t).withDefaults()
	for _, server := range plan.servers() {
		p, err := start(t.Context(), server)
		if err != nil {
			t.Fatal(err)
		}
		defer p.stop()
		c, err := p.control(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		count := func(section, name string) int64 {
			n, err := infoNumber(c, section, name)
			if err != nil {
				t.Fatal(err)
			}
			return int64(n)
		}
		r := &loadRunner{process: p, plan: plan}
		defer r.conns.Close()
		for _, l := range slices.DeleteFunc(loads.All(), func(l loads.Load) bool { return l.Server.Replica || l.Server.Cluster }) {
			err := r.begin(t.Context(), l)
			changes, misses, requests := count("persistence", "rdb_changes_since_last_save"), count("stats", "keyspace_misses"), r.bounded(0)
			if l.Kind == loads.UsesKeys {
				requests = r.bounded(math.MaxInt64)
			}
			if err == nil {
				_, err = r.turn(t.Context(), requests, firstTurnSeed)
			}
			changes, misses = count("persistence", "rdb_changes_since_last_save")-changes, count("stats", "keyspace_misses")-misses
			refusal, _ := errors.AsType[resp.Error](err)
			switch {
			case server.Brand != HyperKV && strings.Contains(string(refusal), "unknown command"), server.Brand == Valkey && strings.HasPrefix(l.Name, "XADD IDMP"):
			case err != nil:
				t.Error(err)
			case l.Kind == loads.Reads && (misses > 0 || changes > 0 && !strings.HasPrefix(l.Name, "PFCOUNT")), // which caches its result
				l.Kind != loads.Reads && changes < requests/2:
				t.Errorf("%s on %s: %d requests have made %d changes, and missed %d keys", l.Name, server.Name, requests, changes, misses)
			}
		}
	}
}

func TestSweepOfPartLoadReconnectsAndClusters(t *testing.T) {
	plan := tinySweep(t)
	plan.Peers = plan.Peers[:1]
	s, err := RunSweep(t.Context(), plan, "GET at 1000 a|new connection|SET in a cluster")
	if err != nil || len(s.Loads) != 3 {
		t.Fatal(s, err)
	}
	for _, l := range s.Loads {
		if s.AgainstPeer(l).Median <= 0 {
			t.Errorf("%s has no ratio: %+v", l.Name, l.Turns)
		}
	}
	if rate := slices.Max(s.Loads[0].Turns[0].Rate); rate > 2000 {
		t.Errorf("%g requests a second were sent, and 1000 were due", rate)
	}
}

func TestALoadThatIsDearerThanOnAnotherBuildIsMeasuredAgain(t *testing.T) {
	testkit.Slow(t)
	previous := hyperKVServer(t)
	plan, err := Plan{Subject: previous, Previous: previous.Path, Dir: t.TempDir(), Keys: SweepKeyspace / 100, Connections: 2, Rounds: 3, Duration: time.Millisecond}.forSweep()
	chosen, _ := chooseLoads("^hget,")
	if err != nil {
		t.Fatal(err)
	}
	s := newSweeper(plan)
	defer s.stop()
	for _, cost := range []float64{1.06, 1.08} {
		s.sweep.Loads = append(s.sweep.Loads, SweepLoad{Turns: []SweepTurns{{CPUMicros: []float64{cost}}, {CPUMicros: []float64{1}}, {CPUMicros: []float64{1}}}})
	}
	if err := s.repeatDearer(t.Context(), chosen); err != nil {
		t.Fatal(err)
	}
	if level, dearer := s.sweep.Loads[0].Again, s.sweep.Loads[1].Again; level != nil || dearer == nil || len(dearer.Turns[0].CPUMicros) != plan.Rounds {
		t.Errorf("measured again: %+v and %+v", level, dearer)
	}
}
