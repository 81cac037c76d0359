package shard

import (
	"hyperkv/internal/accounts"
	"hyperkv/shard/keyspace"
)

// ledgerRoom keeps the ledger of a site from crowding the keys out of a cache. Owned by the turn.
//
// Evicting a key that has no entry in the ledger, a settled key, adds a tombstone, which stays until the other sites
// have it. With values of 100 bytes the tombstones of all keys would take a third of the memory. So while no site takes
// changes and the ledger has much of the shard's memory, settled keys are spared. They are spared only up to a share
// of the keys, so that the cache still has room for new ones. Keys that may have been sent are spared next, within the same
// share: the entry of such a key stays when the key goes.
//
// Whether a site takes changes is told by counting evictions, not by a clock: a small cache turns over between two ticks.
type ledgerRoom struct {
	exempt  bool // see ExemptLedger
	crowded bool // the last answer of ledgerCrowds
	// evictionsToCutOff is after how many more evictions the shard is cut off, unless changes are sent before.
	evictionsToCutOff int64
	// surveyed counts the keys that recent surveys have met. Of those, settled had no entry, and sent had none with UnsentMark.
	surveyed      int
	settled, sent keyClass
}

// A keyClass is the surveyed keys whose eviction has some cost, and whether they are spared.
type keyClass struct {
	count  int
	spared bool
}

// decide spares the class or not, by its share of the surveyed keys. The share is sampled and wavers with the buffers of clients,
// and a key that goes at a peak is gone for good. So a class that is spared stays so up to a higher share.
func (c *keyClass) decide(surveyed int) {
	percent := sparedPercent
	if c.spared {
		percent = sparedPercentMax
	}
	c.spared = 100*c.count <= percent*surveyed
}

// UnsentMark is the access word of the ledger entries of a key that leaves no tombstone. Eviction does not rank ledger entries.
const UnsentMark = 1

const (
	// The ledger crowds the keys from crowdsPercent of a shard's memory on, until it is below roomyPercent. A higher
	// share would leave more room for new keys, but less than 60 % of the keys after a restart, with 100-byte values.
	crowdsPercent, roomyPercent = 25, 18
	// ledgerExemptParts is the part of a small limit that can be exempt, below the floor of accounts.ReturningPeer.
	ledgerExemptParts = 4
	// A keyClass is spared once it is down to sparedPercent of the keys, until it is above sparedPercentMax.
	sparedPercent, sparedPercentMax = 75, 90
	// A shard is cut off once it has evicted this part of its keys without sending a change.
	cutOffParts = 32
	// surveyedMax is where the counts of ledgerRoom decide, and are halved.
	surveyedMax = 1024
	// noteTables is how many of a database's LedgerTables, from the first on, have entries only until they settle.
	noteTables = 2
)

// NoteChangesSent says that another site takes the shard's changes at present. Owned by the turn.
func (s *Shard) NoteChangesSent() { s.ledger.room.evictionsToCutOff = s.footprint.keys/cutOffParts + 1 }

// ExemptLedger says whether the ledger may exceed the limit, by accounts.ReturningPeer, without causing eviction. It is for a
// ledger that is about to shrink. Owned by the turn.
func (s *Shard) ExemptLedger(on bool) {
	if r := &s.ledger.room; r.exempt != on {
		r.exempt = on
		s.touch(LedgerFirst)
	}
}

// exemptBytes is how much of the ledger does not count towards the limit, as of the last measure. With a Backend no key
// is lost for the ledger, so nothing is exempt.
func (s *Shard) exemptBytes() int64 {
	if !s.ledger.room.exempt || s.disk != nil {
		return 0
	}
	limit := s.set.limit.Load().Bytes
	share := min(accounts.ReturningPeer.Of(limit), limit/ledgerExemptParts)
	return min(s.ledger.size.bytes, int64(float64(s.footprint.bytes)*float64(share)/float64(limit+share+1)))
}

// ledgerCrowds reports whether settled keys are spared, as of the last measure.
func (s *Shard) ledgerCrowds() bool {
	r, percent := &s.ledger.room, int64(crowdsPercent)
	if r.crowded { // a shard's size wavers, and each settled key that goes meanwhile is gone for good
		percent = roomyPercent
	}
	cutOff := s.ledger.scribe != nil && s.disk == nil && r.evictionsToCutOff <= 0
	r.crowded = cutOff && 100*s.ledger.size.bytes > percent*s.footprint.bytes
	return r.crowded
}

// sparesForLedger reports whether a survey is to leave out a key because evicting the key would leave a tombstone.
func (s *Shard) sparesForLedger(database int, e keyspace.Entry) bool {
	if !s.ledgerCrowds() {
		return false
	}
	r := &s.ledger.room
	if r.surveyed == surveyedMax {
		r.settled.decide(r.surveyed)
		r.sent.decide(r.surveyed)
		r.surveyed, r.settled.count, r.sent.count = r.surveyed/2, r.settled.count/2, r.sent.count/2
	}
	r.surveyed++
	entry := s.ledgerEntry(database, e.Key())
	if entry.Exists() && entry.Access() == UnsentMark {
		return false
	}
	if r.sent.count++; entry.Exists() {
		return r.sent.spared
	}
	r.settled.count++
	return r.settled.spared
}

// ledgerEntry returns the first entry that the ledger has for an unsettled key.
func (s *Shard) ledgerEntry(database int, key []byte) (entry keyspace.Entry) {
	hash := Hash(key)
	for table := 0; table < noteTables && !entry.Exists(); table++ {
		if db := s.database(LedgerFirst + database*LedgerTables + table); db != nil {
			entry = db.Find(hash, key)
		}
	}
	return entry
}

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
