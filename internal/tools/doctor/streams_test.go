package doctor

import (
	"strings"
	"testing"

	"hyperkv/internal/topology"
)

func TestFollowersOfACluster(t *testing.T) {
	const now = 1_000_000
	followed := func(f topology.Follower) *topology.Stream {
		f.Address = "10.0.0.9:6379"
		return &topology.Stream{NowMillis: now, Followers: []topology.Follower{f}}
	}
	for _, c := range []struct {
		stream *topology.Stream
		level  Level
		text   string
	}{
		{nil, OK, "nothing"},
		{followed(topology.Follower{Online: true, MarkMillis: now - 1000}), Note, "10.0.0.9:6379 follows the cluster through node a: 1s behind"},
		{followed(topology.Follower{Online: true, MarkMillis: now - 31_000}), Warning, "31s behind"},
		{followed(topology.Follower{SinceMillis: now - 5000}), Note, "in a full synchronization"},
		{&topology.Stream{NowMillis: now, AloneMillis: 60_000}, Warning, "has had no follower for 1m0s"},
	} {
		var f findings
		checkStreams(&topology.Status{
			Topology: &topology.Topology{Nodes: []topology.Node{{ID: "a/1"}}},
			Reports:  map[string]topology.Report{"a/1": {Reachable: true, Stream: c.stream}},
		}, &f)
		if f.otherwise("nothing"); len(f.all) != 1 || f.all[0].Level != c.level || !strings.Contains(f.all[0].Text, c.text) {
			t.Errorf("want %v with %q, got %d findings, first %+v", c.level, c.text, len(f.all), f.all[0])
		}
	}
}
