package topology

import (
	"fmt"
	"strings"
)

// A feature level counts what nodes understand of each other's messages, log records and topologies. Nothing of a higher
// level is written while the Topology's level is lower. A node cannot run in a cluster whose level is above its own.
const (
	// FirstLevel is the level of the first release, and of every new cluster.
	FirstLevel = 1
	// SecondLevel has idempotent IDs and released entries in streams, and the ACL rules and settings that came with them.
	SecondLevel = 2
	// ThirdLevel has changes to the rules of a running cluster, and recoveries.
	ThirdLevel = 3
	// Level is the highest level that this version knows.
	Level = ThirdLevel
)

// A LevelError says that a cluster cannot go to a level, because some nodes run an older version.
type LevelError struct {
	Needed, Current int
	Nodes           []string // by name
}

func (e *LevelError) Error() string {
	noun := "node"
	if len(e.Nodes) > 1 {
		noun = "nodes"
	}
	return fmt.Sprintf("feature level %d is required, and the cluster is at level %d: upgrade %s %s first",
		e.Needed, e.Current, noun, strings.Join(e.Nodes, ", "))
}

// RaiseLevel raises the topology's level to at least the given one, or returns a *LevelError and changes nothing. It is the
// only way in which the level rises. A change of the topology that older nodes would misread calls RaiseLevel first, so
// that the level and the change are committed together.
func (t *Topology) RaiseLevel(level int) error {
	err := t.checkLevel(level, func(n *Node) int { return n.Level })
	if err == nil {
		t.Level = max(t.Level, level)
	}
	return err
}

// CheckLevel returns a *LevelError if some nodes keep the cluster from a level. The Status must have a Topology.
func (s *Status) CheckLevel(level int) error { return s.Topology.checkLevel(level, s.NodeLevel) }

// NodeLevel is the highest level that a node knows. The Card in the topology lags behind a restart with another version, so
// the node's own word counts while the node is reachable.
func (s *Status) NodeLevel(n *Node) int {
	if r := s.Reports[n.ID]; r.Reachable && r.Level != 0 {
		return r.Level
	}
	return n.Level
}

func (t *Topology) checkLevel(level int, levelOf func(*Node) int) error {
	var older []string
	for i := range t.Nodes {
		if n := &t.Nodes[i]; level > t.Level && levelOf(n) < level {
			older = append(older, Name(n.ID))
		}
	}
	if len(older) == 0 {
		return nil
	}
	return &LevelError{Needed: level, Current: t.Level, Nodes: older}
}
