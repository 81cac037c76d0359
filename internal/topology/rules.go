package topology

import (
	"fmt"
	"time"

	"hyperkv/internal/slot"
)

// Rules are chosen when a cluster is bootstrapped. Replicas can change afterwards, and Shards can grow. ElectionMillis stays
// the bootstrap value, which is the least that a node may use. In the settings of a node, 0 Shards are as many as the cluster has.
type Rules struct {
	Shards         int   `json:"shards"`
	Replicas       int   `json:"replication_factor"`
	CrossSlot      bool  `json:"cross_slot"`
	Databases      int   `json:"databases"`
	ElectionMillis int64 `json:"election_timeout_ms"`
}

// ElectionTimeout is how long a leader may be silent.
func (r Rules) ElectionTimeout() time.Duration {
	return time.Duration(r.ElectionMillis) * time.Millisecond
}

func (r Rules) groups() int {
	if r.CrossSlot {
		return 1
	}
	return r.Shards
}

func (r Rules) valid() bool {
	return r.Shards > 0 && r.Shards <= slot.ShardsMax && r.Replicas > 0 && r.Databases > 0 && r.ElectionMillis > 0
}

// Agree returns an error if a node with these settings cannot be a member of a cluster with the given rules. The node follows
// the cluster in all that can change: see Rules.
func (r Rules) Agree(cluster Rules, where string) error {
	if r.ElectionMillis < cluster.ElectionMillis {
		return fmt.Errorf("cluster_election_timeout is %d on this node and %d %s: it cannot be lower than at the cluster's bootstrap",
			r.ElectionMillis, cluster.ElectionMillis, where)
	}
	if r.Replicas, r.ElectionMillis = cluster.Replicas, cluster.ElectionMillis; !cluster.CrossSlot {
		r.Shards = cluster.Shards
	}
	return r.Match(cluster, where)
}

// Match returns an error that names the first setting in which two nodes differ that are to bootstrap a cluster together.
func (r Rules) Match(other Rules, where string) error {
	if r.Shards == 0 || other.Shards == 0 {
		r.Shards = other.Shards
	}
	for _, s := range []struct {
		name        string
		here, there any
	}{
		{"cluster_shards", r.Shards, other.Shards},
		{"replication_factor", r.Replicas, other.Replicas},
		{"cluster_allow_cross_slot", r.CrossSlot, other.CrossSlot},
		{"databases", r.Databases, other.Databases},
		{"cluster_election_timeout", r.ElectionMillis, other.ElectionMillis},
	} {
		if s.here != s.there {
			return fmt.Errorf("%s is %v on this node and %v %s: it must be the same everywhere", s.name, s.here, s.there, where)
		}
	}
	return nil
}
