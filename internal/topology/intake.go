package topology

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"hyperkv/internal/slot"
)

// An Intake is the right of a node to write what another server has, or has done, into some slots. While there is
// one, no slots move and no keys expire.
type Intake struct {
	Epoch uint64       `json:"epoch"` // at which it began
	Slots []slot.Range `json:"slots"`
}

// Has says whether a slot is one of it.
func (in Intake) Has(at int) bool {
	return slices.ContainsFunc(in.Slots, func(r slot.Range) bool { return r.Has(at) })
}

// Whole says that all are.
func (in Intake) Whole() bool { return slices.Contains(in.Slots, slot.Range{Last: slot.Count - 1}) }

func (in Intake) overlaps(other Intake) bool {
	return slices.ContainsFunc(slices.Concat(in.Slots, other.Slots), func(r slot.Range) bool { return in.Has(r.First) && other.Has(r.First) })
}

// ErrSlotsTaken says that an Intake cannot begin, or go on.
var ErrSlotsTaken = errors.New("another node follows a primary with the same slots")

// BeginIntake gives slots to a node, in the place of those that it had. It takes them from nodes that are not up.
func (t *Topology) BeginIntake(id string, slots []slot.Range, health func(id string) Health) error {
	if t.Recovering() {
		return ErrRecovering
	}
	if t.Move != nil {
		return fmt.Errorf("slots %v are moving", t.Move.Slots)
	}
	all := map[string]Intake{id: {t.Epoch, slots}}
	for other, in := range t.Intakes {
		switch {
		case other == id || t.Node(other) == nil:
		case !in.overlaps(all[id]):
			all[other] = in
		case health(other) == Up:
			return fmt.Errorf("%w: %q", ErrSlotsTaken, Name(other))
		}
	}
	t.Intakes = all
	return nil
}

// EndIntake takes them from it.
func (t *Topology) EndIntake(id string) {
	t.Intakes = maps.Clone(t.Intakes)
	delete(t.Intakes, id)
}

// EndIntakesOf ends those of some nodes, and reports whether there were any. An heir's stays: the cluster has no data without it.
func (t *Topology) EndIntakesOf(isGone func(id string) bool) (ended bool) {
	for id := range t.Intakes {
		if id != t.Heir && isGone(id) {
			t.EndIntake(id)
			ended = true
		}
	}
	return ended
}

// TakesIn says that a member has an Intake.
func (t *Topology) TakesIn() bool {
	return slices.ContainsFunc(t.Nodes, func(n Node) bool { return t.Intakes[n.ID].Epoch != 0 })
}

var errTakesIn = errors.New("no slots move while a node follows a primary, or brings the data of a single server")

// Inheriting says why no client is served yet, nil as a rule.
func (t *Topology) Inheriting() error {
	if t.Heir == "" {
		return nil
	}
	return fmt.Errorf("the cluster waits for the data of a single server, which node %q brings", Name(t.Heir))
}

// ErrBringsData refuses a node that Brings data to a cluster which is founded.
var ErrBringsData = errors.New("data_dir holds the data of a single server, which only a founder of a cluster can bring: " +
	"give this node an empty one, and add the data with \"hyperkv import OLD_DATA_DIR --to HOST:PORT\"")
