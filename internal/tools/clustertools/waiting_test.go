package clustertools

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// settledAt is the status of node a, which leads all groups, when it has just heard all nodes.
func settledAt(millis int64) *topology.Status {
	card := topology.Card{Level: topology.Level}
	nodes := []topology.Node{{ID: "a/1", Card: card}, {ID: "b/1", Card: card}, {ID: "c/1", Card: card}}
	t := topology.Found("id", topology.Rules{Shards: 1, Replicas: 3, Databases: 1, ElectionMillis: 300}, nodes)
	t.Level = topology.Level
	s := &topology.Status{Self: nodes[0], Topology: t, Leaders: []string{"a/1", "a/1"}, Reports: map[string]topology.Report{}}
	for _, n := range nodes {
		s.Reports[n.ID] = topology.Report{Epoch: 1, Reachable: true, HeardMillis: millis,
			Replicas: []topology.Replica{{Group: 0, Committed: 9, Applied: 9}, {Group: 1, Committed: 2, Applied: 2}}}
	}
	return s
}

func TestWaitSaysOnceWhyTheNodeCannotBeAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var told strings.Builder
		tool := Tool{Out: io.Discard, Err: &told, Dial: func(string) (*client.Conn, error) { return nil, resp.ErrWrongPass }}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := tool.Status(ctx, false, true); err == nil || strings.Count(told.String(), "WRONGPASS") != 1 {
			t.Errorf("%v, after %q", err, &told)
		}
	})
}

func TestWaitBelievesOnlyNewReports(t *testing.T) {
	f := func(want string, change func(c *topology.Report)) {
		t.Helper()
		w, s := waiting{first: settledAt(1000)}, settledAt(2000)
		c := s.Reports["c/1"]
		change(&c)
		s.Reports["c/1"] = c
		if err := w.unsettled(s); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	f("", func(*topology.Report) {})
	f("node c has not answered", func(c *topology.Report) { c.HeardMillis = 900 })
	f("node c is down", func(c *topology.Report) { c.Reachable = false })
	f("node c is catching up with group 0", func(c *topology.Report) { c.Replicas[0].Applied = 3 })
	if new(waiting).unsettled(settledAt(1000)) == nil {
		t.Error("the first status is enough")
	}
}
