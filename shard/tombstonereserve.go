package shard

import "hyperkv/shard/keyspace"

// tombstoneReserve makes eviction free memory at a site whose values are very small. Owned by the turn.
//
// The tombstone of an evicted counter is larger than the counter. Each eviction would call for another, until the cache is empty
// and still above its limit. So the keys of a shard count as at least tombstoneTimes their tombstones. The difference is left free,
// and an eviction releases more of it than the tombstone takes. Keys with larger values need no reserve.
type tombstoneReserve struct {
	// nameBytes is the mean length of the keys' names, as sampled when Shard.arrived was sampledAt.
	nameBytes, sampledAt int64
}

const (
	// tombstoneBytes is about what a tombstone occupies beside its name.
	tombstoneBytes = 31
	// With tombstoneTimes, about 60 % or more of the keys stay during an outage of any length.
	tombstoneTimes = 2
	// The names are sampled again when 1/resampleParts of the footprint has come or gone, and each sample is of about namesSampled
	// keys of a database.
	resampleParts = 16
	namesSampled  = 64
)

// reservedBytes is the reserve for so many keys that the policy may evict, as of the last measure. Only a site that evicts keys from
// memory has one.
func (s *Shard) reservedBytes(evictable int64) int64 {
	if s.ledger.scribe == nil || s.disk != nil || evictable == 0 {
		return 0
	}
	r, f := &s.ledger.reserve, &s.footprint
	if moved := s.arrived() - r.sampledAt; max(moved, -moved) > max(f.bytes/resampleParts, roughStep) {
		r.nameBytes, r.sampledAt = s.sampleNameBytes(), s.arrived()
	}
	all := max(tombstoneTimes*f.keys*(r.nameBytes+tombstoneBytes)-(f.bytes-s.ledger.size.bytes), 0)
	return int64(float64(all) * float64(evictable) / float64(f.keys))
}

// sampleNameBytes estimates the mean length of the keys' names. A scan meets keys in the order of their hashes.
func (s *Shard) sampleNameBytes() int64 {
	var keys, bytes int64
	for number := range s.existing.all {
		db := s.databases[number]
		var met, metBytes int64
		for cursor, more := uint64(0), true; more && met < namesSampled; more = cursor != 0 {
			cursor = db.Scan(cursor, func(e keyspace.Entry) { met, metBytes = met+1, metBytes+int64(len(e.Key())) })
		}
		keys, bytes = keys+int64(db.Len()), bytes+int64(db.Len())*metBytes/max(met, 1)
	}
	return bytes / max(keys, 1)
}
