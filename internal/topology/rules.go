package topology

import (
	"fmt"
	"time"

	"hyperkv/internal/slot"
)

// Rules are chosen when a cluster is founded. In the settings of a node, 0 Shards are as many as the cluster has.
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

// Agree says in which setting a node's rules differ from those that are found somewhere.
func (r Rules) Agree(other Rules, where string) error {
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
