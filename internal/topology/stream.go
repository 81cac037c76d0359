package topology

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// A Stream is what a node reports while it collects the effects of all groups for servers that follow the cluster.
type Stream struct {
	Followers []Follower `json:"followers,omitempty"`
	// Needed has, by log number, the index from which on each replica keeps its log. A group that is missing keeps all.
	Needed map[int]uint64 `json:"needed,omitempty"`
	// AloneMillis is for how long it has had no follower.
	AloneMillis int64 `json:"alone_ms,omitempty"`
	// NowMillis is the node's Unix time at the report.
	NowMillis int64 `json:"now_ms"`
}

// A Follower is a server or a tool that follows the whole cluster.
type Follower struct {
	Address string `json:"address"`
	// Online is false during a full synchronization.
	Online bool `json:"online,omitempty"`
	// Diverged reports whether it has said that it could not apply some writes.
	Diverged bool `json:"diverged,omitempty"`
	// MarkMillis is the Unix time up to which it has confirmed all writes of the cluster; 0 if it has confirmed none.
	MarkMillis int64 `json:"mark_ms,omitempty"`
	// SinceMillis is when it has connected.
	SinceMillis int64 `json:"since_ms"`
}

// LagMillis is for how long a follower may lack writes.
func (s *Stream) LagMillis(f Follower) int64 {
	if f.MarkMillis == 0 {
		return max(s.NowMillis-f.SinceMillis, 0)
	}
	return max(s.NowMillis-f.MarkMillis, 0)
}

// LongestLagMillis is that of the slowest follower, or for how long the stream has had none.
func (s *Stream) LongestLagMillis() (lag int64) {
	for _, f := range s.Followers {
		lag = max(lag, s.LagMillis(f))
	}
	return max(lag, s.AloneMillis)
}

// keyFollowed is an entry of Shared, because older nodes keep the entries that they do not know.
const keyFollowed = "stream/followed"

// FollowedSince names the period in which the cluster has been followed without a break; it is empty if it is not followed.
// During that period, shards leave alone the keys that they do not serve.
func (t *Topology) FollowedSince() string { return string(t.Shared[keyFollowed]) }

// SetFollowedSince begins a period, or ends it for an empty name.
func (t *Topology) SetFollowedSince(name string) {
	switch {
	case name == "":
		delete(t.Shared, keyFollowed)
	case t.Shared == nil:
		t.Shared = map[string][]byte{keyFollowed: []byte(name)}
	default:
		t.Shared[keyFollowed] = []byte(name)
	}
}

// Has reports whether a follower has an address. The Stream may be nil.
func (s *Stream) Has(address string) bool {
	return s != nil && slices.ContainsFunc(s.Followers, func(f Follower) bool { return f.Address == address })
}

// FollowerLines describe the followers of the nodes that are in reach. lagMillis is the longest lag among them.
func (s *Status) FollowerLines() (lines []string, lagMillis int64) {
	for _, n := range s.Topology.Nodes {
		r := s.Reports[n.ID]
		if r.Stream == nil || !r.Reachable {
			continue
		}
		if lagMillis = max(lagMillis, r.Stream.LongestLagMillis()); len(r.Stream.Followers) == 0 {
			lines = append(lines, fmt.Sprintf("node %s has had no follower for %v, and keeps the stream for one that returns", Name(n.ID), seconds(r.Stream.AloneMillis)))
		}
		for _, f := range r.Stream.Followers {
			how := fmt.Sprintf("%v behind", seconds(r.Stream.LagMillis(f)))
			if f.Diverged {
				how += ", and could not apply some writes"
			} else if !f.Online {
				how = "in a full synchronization"
			}
			lines = append(lines, fmt.Sprintf("%s follows the cluster through node %s: %s", f.Address, Name(n.ID), how))
		}
	}
	return lines, lagMillis
}

func seconds(millis int64) time.Duration {
	return (time.Duration(millis) * time.Millisecond).Round(time.Second)
}

// ImportLines describe the nodes that write the data of another server into the cluster.
func (s *Status) ImportLines() (lines []string) {
	for _, n := range s.Topology.Nodes {
		if _, imports := s.Topology.Intakes[n.ID]; imports && n.ID != s.Topology.Heir {
			lines = append(lines, fmt.Sprintf("node %s imports from %s: no keys expire and no slots move until it is sent REPLICAOF NO ONE",
				Name(n.ID), cmp.Or(s.Reports[n.ID].Primary, "another server")))
		}
	}
	return lines
}
