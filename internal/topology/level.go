package topology

import (
	"cmp"
	"errors"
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
	// FourthLevel has topologies that are deltas: see delta.go.
	FourthLevel = 4
	// FifthLevel has JSON documents and search indexes.
	FifthLevel = 5
	// SixthLevel has the suggestions, synonyms and dictionaries of search, and the filters and sketches with their settings.
	SixthLevel = 6
	// SeventhLevel has sites whose live values keep their dots, and whose fields have deadlines with dots of their own.
	SeventhLevel = 7
	// Level is the highest level that this version knows.
	Level = SeventhLevel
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

// ErrLevelHeld says that an operator keeps the cluster at its level.
var ErrLevelHeld = errors.New(`an operator holds the level, so that the upgrade can be rolled back: "hyperkv cluster set feature-level auto" accepts the upgrade`)

// keyLevelHeld is an entry of Shared, because older nodes keep the entries that they do not know.
const keyLevelHeld = "hold/level"

// LevelHeld reports whether an operator holds the level. Status.LevelHeld says it for the Topology of a Status.
func (t *Topology) LevelHeld() bool { return t.Shared[keyLevelHeld] != nil }

// HoldLevel keeps the level from rising, or lets it rise again.
func (t *Topology) HoldLevel(held bool) {
	switch {
	case !held:
		delete(t.Shared, keyLevelHeld)
	case t.Shared == nil:
		t.Shared = map[string][]byte{keyLevelHeld: {1}}
	default:
		t.Shared[keyLevelHeld] = []byte{1}
	}
}

func (t *Topology) checkHold(level int, held bool) error {
	if held && level > t.Level {
		return fmt.Errorf("feature level %d is required, and the cluster is at level %d: %w", level, t.Level, ErrLevelHeld)
	}
	return nil
}

// CheckRaise is CheckLevel that also heeds a hold.
func (s *Status) CheckRaise(level int) error {
	return cmp.Or(s.CheckLevel(level), s.Topology.checkHold(level, s.LevelHeld))
}

// RaiseLevel raises the topology's level to at least the given one, or returns an error and changes nothing. It is the
// only way in which the level rises. A change of the topology that older nodes would misread calls RaiseLevel first, so
// that the level and the change are committed together.
func (t *Topology) RaiseLevel(level int) error {
	err := cmp.Or(t.checkLevel(level, func(n *Node) int { return n.Level }), t.checkHold(level, t.LevelHeld()))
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
