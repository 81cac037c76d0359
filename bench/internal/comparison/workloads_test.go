package comparison

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"hyperkv/internal/testkit"
)

func hyperKVServer(t testing.TB) Server {
	return Server{Name: "HyperKV", Brand: HyperKV, Path: testkit.Binary(t)}
}

// Commands out of order would be answered with errors, which fail a measurement.
func TestTransactionCountsAsOneRequest(t *testing.T) {
	plan := tinyPlan(t).withDefaults()
	p := startedAs(t, plan.Subject)
	c := applicationCases(plan)[0]
	c.requests = 400
	result, err := plan.measureCase(t.Context(), p, c)
	if err != nil || result.Requests != 100 {
		t.Errorf("%d requests, %v", result.Requests, err)
	}
	stats := askProcess(t, p, "INFO", "commandstats")
	for _, command := range []string{"multi", "get", "set", "exec"} {
		if !strings.Contains(stats, "cmdstat_"+command+":calls=100,") {
			t.Errorf("%s in\n%s", command, stats)
		}
	}
	c.pipeline = 6
	if _, err := plan.measureCase(t.Context(), p, c); err == nil {
		t.Error("a pipeline that cuts a transaction was accepted")
	}
}

func TestRunEndsWhenTheReplicaHasCaughtUp(t *testing.T) {
	for _, s := range []Server{hyperKVServer(t), redisServer(t)} {
		plan := tinyPlan(t).withDefaults()
		s.replicated = true
		p := startedAs(t, s)
		if _, err := fill(t.Context(), plan, p, 20_000); err != nil {
			t.Fatal(err)
		}
		if err := p.replica.holds(t.Context(), 20_000); err != nil {
			t.Error(err)
		}
		// A replica that has had data of its own needs a full sync.
		askProcess(t, p.replica, "REPLICAOF", "NO", "ONE")
		askProcess(t, p.replica, "SET", "own", "data")
		host, port, _ := strings.Cut(p.target.Address, ":")
		askProcess(t, p.replica, "REPLICAOF", host, port)
		if _, err := fill(t.Context(), plan, p, 10); !errors.Is(err, errResynced) {
			t.Errorf("%s after a second full sync: %v", s.Name, err)
		}
		if p.stop(); !gone(p.replica.pid) {
			t.Errorf("the replica of %s outlived its primary", s.Name)
		}
	}
}

func TestDefaultSettingsAreTheServersOwn(t *testing.T) {
	for i, s := range []Server{redisServer(t), hyperKVServer(t)} {
		s.defaults = true
		if info := askProcess(t, startedAs(t, s), "INFO", "persistence"); !strings.Contains(info, "aof_enabled:"+strconv.Itoa(i)) {
			t.Errorf("%s: %s", s.Name, info)
		}
	}
}

// The section has the rows with the main targets, each on every server, and no other rows.
func TestTargetsSection(t *testing.T) {
	plan := tinyPlan(t)
	plan.Subject, plan.Sections, plan.IOThreads, plan.Dir = hyperKVServer(t), []Section{SectionTargets}, 2, t.TempDir()
	c, err := Compare(t.Context(), plan)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, topic := range Topics(c) {
		for _, row := range topic.Cases {
			got = append(got, row.Name+" "+strconv.FormatFloat(targetOf(row).cpuMax, 'f', -1, 64))
			for _, server := range []string{"HyperKV", "Redis", "Redis io-threads"} {
				if f := FigureOf(row, server); f == nil || len(f.Rounds) != 1 {
					t.Errorf("%s on %s: %+v", row.Name, server, f)
				}
			}
		}
	}
	want := []string{
		"GET, pipeline 100 0.45", "SET, pipeline 100 0.45", "GET, pipeline 16 0.6", "SET, pipeline 16 0.6", "GET, pipeline 1 0.85",
		"MSET of 10 keys, pipeline 16 0.6", "LPUSH, pipeline 16 0.7", "HSET, pipeline 16 0.7",
		"PUBLISH to 1 subscriber, pipeline 16 0.8", "EVALSHA of a job queue, pipeline 16 0.8",
		"SET, AOF on, 2 shards, pipeline 16 0.6", "SET, AOF on, 16 shards, pipeline 16 0.65", "SET, AOF on, 64 shards, pipeline 16 0.7",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	if len(c.Memory) != 1 || len(c.Memory[0].Figures) != 2 || len(c.Idle) != 2 || len(c.Idle[0].Rounds) != 1 {
		t.Errorf("memory %+v, idle %+v", c.Memory, c.Idle)
	}
}
