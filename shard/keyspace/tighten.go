package keyspace

import (
	"bytes"
	"math"

	"hyperkv/shard/object"
)

// Free is what the free slots of all slabs occupy.
func (d *DB) Free() int64 {
	return d.records.FreeBytes() + d.index.arena.FreeBytes() + d.nodes.FreeBytes() + d.deadlines.arena.FreeBytes()
}

// Tighten is Compact for where memory is short: it gives back every slab whose objects find room
// in others, however full it is.
func (d *DB) Tighten(budget int) (more bool) { return d.compact(budget, true) }

// nodeWalk is a walk through all collections that moves their nodes together. A node does not know
// whose it is.
type nodeWalk struct {
	cursor     uint64
	scanned    bool     // the scan has come round
	met        [][]byte // keys of large collections that it has met; the last is at work
	relocation object.Relocation
	stuck      int64 // bytes of free slots that the last walk could not give back
}

// TightenNodes is Tighten for the nodes of collections, none of which may have a Past or a Twin. It
// has to look at every key, so it only begins when there are so many bytes to gain.
func (d *DB) TightenNodes(budget int, gainMin int64) (more bool) {
	w := &d.walk
	if !d.nodes.Vacating() {
		free := d.nodes.FreeBytes()
		if w.stuck = min(w.stuck, free); free-w.stuck <= gainMin {
			return false
		}
		*w = nodeWalk{stuck: max(free-d.nodes.BeginVacating(), 0)}
		return d.nodes.Vacating()
	}
	for budget > 0 {
		switch {
		case len(w.met) > 0:
			budget = d.relocateMet(budget - 1)
		case w.scanned:
			w.stuck += d.nodes.EndVacating()
			return true // more may have been freed meanwhile
		default:
			w.cursor = d.Scan(w.cursor, func(e Entry) {
				if e.TreeBytes() <= smallTreeBytes {
					budget -= d.relocateSmall(e)
				} else {
					w.met = append(w.met, bytes.Clone(e.Key()))
				}
			})
			w.scanned = w.cursor == 0
			budget--
		}
	}
	return true
}

// smallTreeBytes is up to which size a collection is moved in one step.
const smallTreeBytes = 32 << 10

// relocateSmall moves all nodes of a key, and returns how many leaves it has looked at. Its record stays
// where it is.
func (d *DB) relocateSmall(e Entry) (leaves int) {
	if !e.hasTrees() {
		return 0
	}
	v := d.Value(0, e)
	var r object.Relocation
	r.Mark(d.marksOf(e))
	left, _ := r.Step(v.Type(), v.Encoding(), v.Root(), &d.nodes, math.MaxInt32)
	return math.MaxInt32 - left
}

func (d *DB) marksOf(e Entry) *object.Marks {
	if d.owner == nil {
		return nil
	}
	return d.owner.Marks(e)
}

// relocateMet goes on with the key that is at work, and returns what is left of the budget.
func (d *DB) relocateMet(budget int) int {
	w := &d.walk
	last := len(w.met) - 1
	if e := d.Find(Hash(w.met[last]), w.met[last]); e.Exists() && e.hasTrees() {
		v, done := d.Value(0, e), false
		w.relocation.Mark(d.marksOf(e))
		if budget, done = w.relocation.Step(v.Type(), v.Encoding(), v.Root(), &d.nodes, max(budget, 1)); !done {
			return 0
		}
	}
	w.met, w.relocation = w.met[:last], object.Relocation{}
	return budget
}
