package shard

import "hyperkv/shard/keyspace"

// A ValueSize says how much memory the value of a key takes once it is loaded, and where it is. A key that does not exist
// has the zero ValueSize.
type ValueSize struct {
	Bytes  int64
	OnDisk bool
}

// ValueSizes returns the size of each needed value, by the hash of its key. Of keys with one hash, as in different
// databases, the largest value counts. ValueSizes reads no value. The caller holds no turn.
func (set *Set) ValueSizes(needs Needs) map[uint64]ValueSize {
	sizes := map[uint64]ValueSize{}
	for i, some := range needs {
		if len(some) == 0 {
			continue
		}
		s := set.Shards[i]
		s.visit(func() {
			selected := map[uint64]int64{}
			s.eachNeeded(some, func(need int, e keyspace.Entry) {
				n := &some[need]
				size, isPart := set.valueSize(e, n.portion)
				if isPart {
					selected[n.Hash] += int64(len(n.args)) * selectedBytes
					size.Bytes = min(size.Bytes+selected[n.Hash], wholeBytes(e))
				}
				if size.Bytes > sizes[n.Hash].Bytes {
					sizes[n.Hash] = size
				}
			})
		})
	}
	return sizes
}

// selectedBytes is what the leaves of a Portion count for, with each argument of the command.
const selectedBytes = 4 << 10

// valueSize reports isPart if the size is without the leaves that the Portion is going to select.
func (set *Set) valueSize(e keyspace.Entry, p *Portion) (size ValueSize, isPart bool) {
	if p != nil && p.Ranged {
		p = nil
	}
	if e.IsStub() {
		isPart = set.loadsPaged(e, p)
		return ValueSize{bytesToLoad(e, isPart), true}, isPart
	}
	if pagingOf(e) != nil && set.suffices(p, e) {
		return ValueSize{int64(e.ValueBytes()), false}, true
	}
	return ValueSize{wholeBytes(e), OnDisk(e)}, false
}
