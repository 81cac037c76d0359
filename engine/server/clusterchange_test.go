package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"hyperkv/engine"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

// A shakyCluster has two leaders that are 70% full, and a slot with all data of the first. Its first looks are at a failure.
type shakyCluster struct {
	engine.Cluster
	looks, failedLooks int
	leaders            []string // during the failure
	err                error    // of SlotBytes, during the failure
}

const shakyLimitBytes = 100 << 20

func (c *shakyCluster) FreshStatus(context.Context) *topology.Status {
	nodes := []topology.Node{{ID: "a/1"}, {ID: "b/1"}}
	s := &topology.Status{
		Topology: topology.Found("id", topology.Rules{Shards: 2, Replicas: 2, Databases: 1, ElectionMillis: 300}, nodes),
		Leaders:  []string{"a/1", "b/1", "a/1"}, Reports: map[string]topology.Report{},
	}
	for number, n := range nodes {
		s.Topology.Nodes[number].Level = topology.Level
		s.Reports[n.ID] = topology.Report{
			Reachable: true, Room: slot.ShardsMax, MaxBytes: shakyLimitBytes, Replicas: []topology.Replica{{Group: number, LeadingMillis: 1}},
			Usage: topology.Usage{KeyspaceBytes: shakyLimitBytes * 70 / 100, LimitBytes: shakyLimitBytes},
		}
	}
	if c.looks++; c.looks <= c.failedLooks {
		copy(s.Leaders, c.leaders)
	}
	return s
}

func (c *shakyCluster) SlotBytes(context.Context, int, slot.Range) (int64, error) {
	if c.looks <= c.failedLooks && c.err != nil {
		return 0, c.err
	}
	return shakyLimitBytes * 35 / 100, nil
}

func TestMoveIsMeasuredThroughAFailure(t *testing.T) {
	const overfills, unknown, forever = "leader b would count", "it is not known whether there is room", 1 << 30
	for name, row := range map[string]struct {
		shakyCluster
		want string
	}{
		"none":                     {shakyCluster{}, overfills},
		"an election at the giver": {shakyCluster{failedLooks: 3, leaders: []string{""}}, overfills},
		"an election at the taker": {shakyCluster{failedLooks: 3, leaders: []string{"a/1", ""}}, overfills},
		"two elections":            {shakyCluster{failedLooks: 3, leaders: []string{"", ""}}, overfills},
		"a lost answer":            {shakyCluster{failedLooks: 3, err: errors.New("reset")}, overfills},
		"no leader":                {shakyCluster{failedLooks: forever, leaders: []string{""}}, unknown},
		"no answer":                {shakyCluster{failedLooks: forever, err: errors.New("reset")}, unknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			move := func(t *topology.Topology) error { return t.BeginMove(slot.Range{First: 7, Last: 7}, 1) }
			if _, err := vetSkew(&row.shakyCluster, false, move); !strings.Contains(fmt.Sprint(err), row.want) {
				t.Errorf("%s: %v, want %q", name, err, row.want)
			}
			if _, err := vetSkew(&row.shakyCluster, true, move); err != nil {
				t.Errorf("%s, by force: %v", name, err)
			}
		})
	}
}
