package topology

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"hyperkv/internal/diskspace"
)

// A Status is a cluster as one node sees it at a moment. What it points to is not to be changed.
type Status struct {
	Self Node `json:"self"`
	// Topology is without what is Shared. It is nil while the node belongs to no cluster, and Waiting says why.
	Topology *Topology `json:"topology"`
	Waiting  string    `json:"waiting,omitempty"`
	// Leaders are by group; "" where none is known and in reach.
	Leaders []string `json:"leaders"`
	// Reports are the last of each node, by its ID.
	Reports map[string]Report `json:"reports"`
	// LevelHeld is that of the topology.
	LevelHeld bool `json:"level_held,omitempty"`
	// Rivals are the addresses of nodes that were heard lately, and belong to another cluster of the same name.
	Rivals []string `json:"rivals,omitempty"`
}

// DiskIsFull reports whether the node's volume takes no more data.
func (r *Report) DiskIsFull() bool { return r.Disk != diskspace.Roomy }

// A Report is what a node says of itself, and how it was heard.
type Report struct {
	Epoch    uint64    `json:"epoch"`
	Replicas []Replica `json:"replicas"`
	Stopping bool      `json:"stopping,omitempty"`
	ClockOff bool      `json:"clock_off,omitempty"` // against most others
	// ElectionMillis is the node's own election timeout.
	ElectionMillis int64 `json:"election_timeout_ms,omitempty"`
	// Room is for how many shards the node's engine has room.
	Room int `json:"room,omitempty"`
	// DataBytes is what the fullest node would hold if all slots were as full as those that this node leads, and MaxBytes
	// is this node's limit for that. Both are 0 if no limit applies.
	DataBytes int64 `json:"data_bytes,omitempty"`
	MaxBytes  int64 `json:"max_bytes,omitempty"`
	// Usage takes the place of DataBytes, unless it is empty: see usageIn.
	Usage Usage `json:"usage,omitzero"`
	// ShardBytes is the data of the node's replicas, by shard group.
	ShardBytes []int64 `json:"shard_bytes,omitempty"`
	// ForClients is in the report and not in the Card, because it changes while the node runs.
	ForClients ClientCard `json:"for_clients,omitzero"`
	// MasterSubscribers reports whether the node has subscribers, and has been the master for clients of Sentinel.
	MasterSubscribers bool `json:"master_subscribers,omitempty"`
	// Indexing reports whether a query at the node would have to wait for a search index that is being built.
	Indexing bool `json:"indexing,omitempty"`
	// BackendFails reports whether the node refuses all writes, because its storage backend cannot be written.
	BackendFails bool `json:"backend_fails,omitempty"`
	// Disk says which writes the volume of the node's Raft log takes. A node of 0.6.0 reports none.
	Disk diskspace.Level `json:"disk,omitempty"`
	// Stream is nil unless the node collects one.
	Stream *Stream `json:"stream,omitempty"`
	// Primary is the address of the server that the node follows by REPLICAOF, while it has a link.
	Primary string `json:"primary,omitempty"`
	// Links is nil if the node has not been heard lately.
	Links *Links `json:"links,omitempty"`

	Reachable bool `json:"reachable,omitempty"`
	// Lost reports whether the node has been out of reach for cluster_replace_after.
	Lost bool `json:"lost,omitempty"`
	// Trouble is why the node is not Reachable.
	Trouble string `json:"trouble,omitempty"`
	// Mismatched reports whether the node runs, but it and this node do not accept each other's password, cluster name,
	// version or certificate. Displaced reports whether another node has its address.
	Mismatched bool `json:"mismatched,omitempty"`
	Displaced  bool `json:"displaced,omitempty"`
	// Level is that of the Card in the node's last hello.
	Level int `json:"level,omitempty"`
	// SinceMillis is from when on it has been reachable, or not, and HeardMillis when it last was; Unix times.
	SinceMillis int64 `json:"since_ms,omitempty"`
	HeardMillis int64 `json:"heard_ms,omitempty"`
}

// A Replica is how a node stands in a group.
type Replica struct {
	Group     int    `json:"group"` // its position in a Status, and its log number between nodes: see LogOf
	Term      uint64 `json:"term"`
	Committed uint64 `json:"committed"`
	Applied   uint64 `json:"applied"`
	// LeadingMillis is the Unix time since which it leads, 0 if it does not.
	LeadingMillis int64 `json:"leading_since_ms,omitempty"`
	// Unready says why it could not lead: "loading", "learning", "barred", or "failed".
	Unready string `json:"unready,omitempty"`
}

// Replica is a node's replica of a group, as it has last reported it.
func (s *Status) Replica(id string, group int) Replica {
	for _, r := range s.Reports[id].Replicas {
		if r.Group == group {
			return r
		}
	}
	return Replica{Group: group, Unready: "absent"}
}

// Ready says that a node is in reach, and has a replica of the group that could take over.
func (s *Status) Ready(id string, group int) bool {
	r := s.Reports[id]
	return r.Reachable && !r.Stopping && s.Replica(id, group).Unready == ""
}

// Filling reports whether a node's replica of a group is getting the group's data from a leader, or is about to.
func (s *Status) Filling(id string, group int) bool {
	return group < len(s.Leaders) && s.Leaders[group] != "" && slices.Contains([]string{"absent", "loading", "learning"}, s.Replica(id, group).Unready)
}

// Lag is by how many entries a node's replica is behind the one that is furthest. Reports are of different moments.
func (s *Status) Lag(id string, group int) uint64 {
	applied := s.Replica(id, group).Applied
	furthest := applied
	for other := range s.Reports {
		furthest = max(furthest, s.Replica(other, group).Committed)
	}
	return furthest - applied
}

// CaughtUp says what a node that has just started still lacks before another may stop. Leaders have reported a moment
// ago, so a replica that keeps up has applied what they name.
func (s *Status) CaughtUp() error { return s.CaughtUpWithout(func(int) bool { return false }) }

// CaughtUpWithout is CaughtUp for all groups but the skipped ones.
func (s *Status) CaughtUpWithout(skipped func(group int) bool) error {
	t, self := s.Topology, s.Self.ID
	for _, n := range t.Nodes {
		switch {
		case n.ID == self && n.Card != s.Self.Card:
			return errors.New("the cluster has not yet noted this node's address and version")
		case n.ID != self && Name(n.ID) == Name(self):
			return errors.New("this node does not yet have the replicas of the one that it replaces")
		}
	}
	for number, g := range t.Groups {
		if !slices.Contains(g.Replicas, self) || len(g.Retiring) > 0 || skipped(number) {
			continue
		}
		leader, own := s.Leaders[number], s.Replica(self, number)
		switch committed := s.Replica(leader, number).Committed; {
		case leader == "":
			return fmt.Errorf("group %d has no leader", number)
		case own.Unready != "":
			return fmt.Errorf("the replica of group %d: %s", number, own.Unready)
		case leader != self && own.Applied < committed:
			return fmt.Errorf("the replica of group %d is at entry %d of %d", number, own.Applied, committed)
		}
	}
	return nil
}

// ReachesMajority reports whether the node belongs to a cluster, and a majority of the meta group is up.
func (s *Status) ReachesMajority() bool {
	t := s.Topology
	return t != nil && majorityUp(t.Groups[t.Meta()].Replicas, s.Health)
}

// Filled says which replica a node that has just joined is yet to get, or why the node cannot tell yet: placement moves no replica
// while a node seems down, or while the size of the data is unknown.
func (s *Status) Filled() error {
	for _, n := range s.Topology.Nodes {
		if r := s.Reports[n.ID]; !r.Reachable && r.Trouble == "" {
			return fmt.Errorf("the node has yet to hear from node %s", Name(n.ID))
		}
	}
	if why := s.capacity().unknown; why != "" {
		return errors.New(why)
	}
	for number, g := range s.Projected().Groups {
		if why := s.Replica(s.Self.ID, number).Unready; why != "" && slices.Contains(g.Replicas, s.Self.ID) {
			return fmt.Errorf("the node has yet to get its replica of group %s: %s", s.Topology.GroupName(number), why)
		}
	}
	return nil
}

// CheckStop returns an error if a group would be left without a majority of ready replicas when this node stops.
func (s *Status) CheckStop() error {
	if s.Topology == nil {
		return nil
	}
	for number, g := range s.Topology.Groups {
		if !g.Hosts(s.Self.ID) {
			continue
		}
		// While replicas move, the Retiring ones may or may not vote any more, so both sets need a majority.
		for _, voters := range [][]string{g.Replicas, slices.Concat(g.Replicas, g.Retiring)} {
			ready := 0
			for _, id := range voters {
				if id != s.Self.ID && s.Ready(id, number) {
					ready++
				}
			}
			if 2*ready <= len(voters) {
				return fmt.Errorf("without this node, group %d has %d of %d replicas ready, which is no majority", number, ready, len(voters))
			}
		}
	}
	return nil
}

// Led are the groups with keys that a node leads.
func (s *Status) Led(id string) (groups []int) {
	for number, leader := range s.Leaders {
		if leader == id && number != s.Topology.Meta() {
			groups = append(groups, number)
		}
	}
	return groups
}

// Serves says that every slot has a leader, and its keys.
func (s *Status) Serves() bool {
	return s.Topology != nil && s.Topology.Heir == "" && !s.Topology.Recovering() && !slices.Contains(s.leadersInUse(), "")
}

// ServesSome says that at least one group with keys has a leader, and its keys.
func (s *Status) ServesSome() bool {
	return s.Topology != nil && s.Topology.Heir == "" && slices.ContainsFunc(s.leadersInUse(), func(id string) bool { return id != "" })
}

// leadersInUse are the Leaders of the groups that have slots.
func (s *Status) leadersInUse() (leaders []string) {
	for group, id := range s.Leaders[:s.Topology.Meta()] {
		if len(s.Topology.SlotsOf(group)) > 0 {
			leaders = append(leaders, id)
		}
	}
	return leaders
}

// Primary is the node that clients are sent to for a group: its leader, or else a node that will know the next one.
func (s *Status) Primary(group int) string {
	replicas := s.Topology.Groups[group].Replicas
	ready := slices.IndexFunc(replicas, func(id string) bool { return s.Ready(id, group) })
	return cmp.Or(s.Leaders[group], replicas[max(ready, 0)])
}

// Listed is the set of groups, as bits, for whose slots CLUSTER SLOTS lists this node: those that it leads, or if it
// leads none, those of which it has a ready replica. A group without a leader is left to the outcome of its election,
// and is in the second set.
func (s *Status) Listed() (listed, undecided uint64) {
	if s.Topology == nil {
		return 0, 0
	}
	self := s.Self.ID
	leadsAny := len(s.Led(self)) > 0
	for number, leader := range s.Leaders[:s.Topology.Meta()] {
		switch {
		case leader == "":
			undecided |= 1 << number
		case leader == self, !leadsAny && s.Ready(self, number) && slices.Contains(s.Topology.Groups[number].Replicas, self):
			listed |= 1 << number
		}
	}
	return listed, undecided
}

// Settled says that all replicas are ready, and that they, their leaders and the slots are where they belong.
func (s *Status) Settled() bool {
	t := s.Topology
	if t == nil || t.Move != nil || t.Resharding != 0 || t.Heir != "" || t.Recovering() || slices.Contains(s.Leaders, "") {
		return false
	}
	for number, g := range t.Groups {
		behind := func(id string) bool {
			return !s.Ready(id, number) || s.Reports[id].Epoch != t.Epoch || s.Reports[id].Indexing || slices.ContainsFunc(g.Replicas, s.Reports[id].Links.Misses)
		}
		if len(g.Retiring) > 0 || slices.ContainsFunc(g.Replicas, behind) {
			return false
		}
	}
	return len(s.Transfers()) == 0 && s.KnowsMemory() && !t.Next().Place(s.Conditions())
}

// Health says whether a node is Up or Down.
func (s *Status) Health(id string) Health {
	if r := s.Reports[id]; r.Reachable && !r.Stopping {
		return Up
	}
	return Down
}

// DecodeStatus reads the JSON of a node that belongs to a cluster.
func DecodeStatus(text []byte) (*Status, error) {
	s := new(Status)
	if err := json.Unmarshal(text, s); err != nil {
		return nil, fmt.Errorf("the status of the node: %w", err)
	}
	t := s.Topology
	switch {
	case t == nil:
		return nil, fmt.Errorf("node %s belongs to no cluster yet: %s", Name(s.Self.ID), s.Waiting)
	case !t.valid() || len(s.Leaders) != len(t.Groups) || slices.ContainsFunc(s.Leaders, func(id string) bool { return id != "" && t.Node(id) == nil }):
		return nil, errors.New("the parts of the node's status do not fit together")
	}
	return s, nil
}
