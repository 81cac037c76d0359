package shard

import "hyperkv/shard/keyspace"

// ledgerRoom keeps the ledger of a site from crowding the keys out of a cache. Owned by the turn.
//
// Evicting a key that has no entry in the ledger, a settled key, adds a tombstone, which stays until the other sites
// have it. With values of 100 bytes the tombstones of all keys would take a third of the memory. So while no site takes
// changes and the ledger has much of the shard's memory, settled keys are spared. They are spared only up to a share
// of the keys, so that the cache still has room for new ones.
type ledgerRoom struct {
	exempt, cutOff bool // see ExemptLedger and SetCutOff
	crowded        bool // the last answer of ledgerCrowds
	// surveyed counts the keys that recent surveys have met, and settled those of them that were settled.
	surveyed, settled int
}

const (
	// The ledger crowds the keys from crowdsPercent of a shard's memory on, until it is below roomyPercent. A higher
	// share would leave more room for new keys, but less than 60 % of the keys after a restart, with 100-byte values.
	crowdsPercent, roomyPercent = 25, 18
	// ledgerExemptParts is the part of a shard's memory that can be exempt: a quarter of what counts.
	ledgerExemptParts = 5
	// sparedPercentMax is the share of the keys beyond which settled keys are evicted all the same.
	sparedPercentMax = 75
	// surveyedMax is where the counts of ledgerRoom are halved.
	surveyedMax = 1024
	// noteTables is how many of a database's LedgerTables, from the first on, have entries only until they settle.
	noteTables = 2
)

// SetCutOff says whether no other site takes the shard's changes at present. Owned by the turn.
func (s *Shard) SetCutOff(on bool) { s.ledger.room.cutOff = on }

// ExemptLedger says whether the ledger may exceed the limit, by up to a quarter, without causing eviction. It is for a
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
	return min(s.ledger.size.bytes, s.footprint.bytes/ledgerExemptParts)
}

// ledgerCrowds reports whether settled keys are spared, as of the last measure.
func (s *Shard) ledgerCrowds() bool {
	r, percent := &s.ledger.room, int64(crowdsPercent)
	if r.crowded { // a shard's size wavers, and each settled key that goes meanwhile is gone for good
		percent = roomyPercent
	}
	r.crowded = r.cutOff && 100*s.ledger.size.bytes > percent*s.footprint.bytes
	return r.crowded
}

// sparesSettled reports whether a survey is to leave out a key because evicting the key would enlarge the ledger.
func (s *Shard) sparesSettled(database int, e keyspace.Entry) bool {
	if !s.ledgerCrowds() {
		return false
	}
	r := &s.ledger.room
	if r.surveyed++; r.surveyed == surveyedMax {
		r.surveyed, r.settled = r.surveyed/2, r.settled/2
	}
	hash := Hash(e.Key())
	for table := range noteTables {
		if db := s.database(LedgerFirst + database*LedgerTables + table); db != nil && db.Find(hash, e.Key()).Exists() {
			return false
		}
	}
	r.settled++
	return 100*r.settled <= sparedPercentMax*r.surveyed
}
