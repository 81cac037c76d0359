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
			for _, n := range some {
				if db := s.database(n.Database); db != nil {
					if size := set.valueSize(db.Find(n.Hash, n.Key)); size.Bytes > sizes[n.Hash].Bytes {
						sizes[n.Hash] = size
					}
				}
			}
		})
	}
	return sizes
}

func (set *Set) valueSize(e keyspace.Entry) ValueSize {
	if !e.Exists() {
		return ValueSize{}
	}
	return ValueSize{bytesToLoad(e, e.IsStub() && set.loadsPaged(e)), e.IsStub()}
}
