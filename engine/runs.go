package engine

import (
	"hyperkv/internal/effect"
	"hyperkv/shard"
)

// A Run is consecutive units whose values are fetched from a storage backend together.
type Run struct {
	Units int
	// Bytes is about how much memory the units add: their arguments, their values on disk, and the values that they make.
	Bytes int64
}

// SplitIntoRuns divides units into runs, so that the Fetch for one run keeps at most about bytesMax in memory beside the
// run's largest value. A unit is never divided, whatever it needs. Unit i ends before changes[ends[i]].
// The caller holds no turn.
func (e *Engine) SplitIntoRuns(changes []effect.Effect, ends []int, bytesMax int64) []Run {
	costs, begin := e.costsOf(changes), 0
	var runs []Run
	var run runSize
	for _, end := range ends {
		before := run.Run
		if run.add(costs[begin:end]); before.Units > 0 && run.keptBytes-run.largestBytes > bytesMax {
			runs, run = append(runs, before), runSize{}
			run.add(costs[begin:end])
		}
		begin = end
	}
	return append(runs, run.Run)
}

// A changeCost is what a change needs in memory.
type changeCost struct {
	argumentBytes int64
	values        []valueCost
	// copies reports whether the change may store as much as it reads, as COPY and SUNIONSTORE do.
	copies bool
}

// A valueCost is a value that a change needs, and the size to which the change grows that value at least.
type valueCost struct {
	shard.ValueSize
	hash       uint64
	grownBytes int64
}

func (e *Engine) costsOf(changes []effect.Effect) []changeCost {
	costs := make([]changeCost, len(changes))
	var needs shard.Needs
	var keys keyFinder
	var values []valueCost
	for i, change := range changes {
		for _, arg := range change.Args {
			costs[i].argumentBytes += int64(len(arg))
		}
		if len(change.Args) == 0 || change.Database < 0 || change.Database >= e.config.Databases {
			continue
		}
		c, err := resolve(e.Table.Lookup(change.Args[0]), change.Args)
		if err != nil {
			continue
		}
		keys = keys[:0]
		keys.addNeeds(&needs, e.Shards, c, change.Database, change.Args)
		first := len(values)
		for _, at := range keys {
			values = append(values, valueCost{hash: shard.Hash(change.Args[at])})
		}
		if c.ValueBytes != nil && len(keys) > 0 {
			values[first].grownBytes = min(c.ValueBytes(change.Args), unknownBytes)
		}
		costs[i].values, costs[i].copies = values[first:], c.storesFromKeys
	}
	if len(values) > 0 {
		sizes := e.Shards.ValueSizes(needs)
		for _, cost := range costs {
			for i := range cost.values {
				cost.values[i].ValueSize = sizes[cost.values[i].hash]
			}
		}
	}
	return costs
}

// A runSize is a Run that is being filled.
type runSize struct {
	Run
	// keptBytes is how much the run keeps from being demoted. Values in memory count too, because they may be on disk
	// by the time of the Fetch. largestBytes is the size of the largest value.
	keptBytes, largestBytes int64
	// counted has the size with which each value has been counted, by the hash of its key.
	counted map[uint64]int64
}

// add adds a unit.
func (r *runSize) add(unit []changeCost) {
	r.Units++
	for _, change := range unit {
		addedBytes := change.argumentBytes
		for _, v := range change.values {
			was, known := r.counted[v.hash]
			if !known && !v.OnDisk {
				was, r.keptBytes = v.Bytes, r.keptBytes+v.Bytes
			}
			now := max(was, v.Bytes, v.grownBytes)
			if addedBytes += now - was; change.copies {
				addedBytes += now
			}
			if r.counted == nil {
				r.counted = map[uint64]int64{}
			}
			r.counted[v.hash], r.largestBytes = now, max(r.largestBytes, now)
		}
		r.Bytes, r.keptBytes = r.Bytes+addedBytes, r.keptBytes+addedBytes
	}
}
