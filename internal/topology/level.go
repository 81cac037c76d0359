package topology

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// A feature level counts what nodes understand of each other's messages, log records and topologies. Nothing of a level above
// LevelFloor is written while the Topology's level is lower. A node cannot run in a cluster whose level is above its own.
const (
	// LevelFloor is the highest level that floorRelease, the last release, knows. Nodes and sites refuse a peer that knows less,
	// so no feature up to the floor has a gate. A new cluster begins at the floor, and a stored one rises to the floor as soon as
	// all its cards allow that.
	LevelFloor   = LevelSketches
	floorRelease = "0.6.0"

	// LevelDots has sites whose live values keep their dots, and whose fields have deadlines with dots of their own.
	LevelDots = 7
	// Level is the highest level that this version knows, and LevelRelease the first release that knows it.
	Level        = LevelDots
	LevelRelease = "0.7.0"
)

// The levels up to the floor on which stored data, or a message of the last release, depends.
const (
	// LevelFirst has the data types of Redis itself.
	LevelFirst = 1
	// LevelDeltas has topologies that are deltas: see delta.go.
	LevelDeltas = 4
	// LevelJSON has JSON documents.
	LevelJSON = 5
	// LevelSketches has suggestions, filters and sketches.
	LevelSketches = 6
)

// ErrBelowFloor says that a node or site runs a version beside which this version cannot run.
var ErrBelowFloor = fmt.Errorf("the newer version needs level %d: upgrade to %s first", LevelFloor, floorRelease)

// CheckFloor returns ErrBelowFloor if the node knows less than LevelFloor.
func (n *Node) CheckFloor() error {
	if n.Level >= LevelFloor {
		return nil
	}
	return fmt.Errorf("node %q knows feature level %d, and %w, or stop all nodes for the upgrade", Name(n.ID), n.Level, ErrBelowFloor)
}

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

// HoldLevel keeps the level from rising above LevelFloor, or lets it rise again. A hold keeps the way back to the last release
// open, which the rise to the floor does not close.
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
	if held && level > max(t.Level, LevelFloor) {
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
