package shard

import (
	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
)

// An evicted or deleted key leaves a free slot, which only an object of the same size can use. When sizes change,
// such slots are loose memory: under a Limit they are given back as fast as they come. Where nothing is evicted, they may
// take half of the room that the data leaves of max_memory.

// looseBytesMin may be loose on each shard before anybody compacts, however small its part of accounts.LooseSlots.
const looseBytesMin = 128 << 10

// looseBytes is what free slots occupy beyond those that compaction could not give back, as of the last
// measure.
func (s *Shard) looseBytes() int64 {
	s.eviction.stuck = min(s.eviction.stuck, s.footprint.free)
	return s.footprint.free - s.eviction.stuck
}

func (s *Shard) looseMax(l *Limit) int64 {
	most := accounts.LooseSlots.Of(l.Bytes)
	if l.Bytes == 0 {
		most = max(accounts.LooseSlots.Of(l.MaxMemory), (l.MaxMemory-s.set.roughBytes.Load())/2)
	}
	return max(most/int64(len(s.set.Shards)), looseBytesMin)
}

// tightenWithoutEviction is MakeRoom under a max_memory for which nothing is evicted. The gate refuses what does not fit.
func (c *Call) tightenWithoutEviction(l *Limit) {
	for _, s := range c.shards {
		if s.footprint.free > looseBytesMin && c.effects.units == 0 {
			s.tightenForWrite(l, l.Nanos)
		}
	}
}

// tightenForWrite calls the keeper if much is loose, and compacts for about so long if it does not keep up.
func (s *Shard) tightenForWrite(l *Limit, nanos int64) {
	if l.Bytes|l.MaxMemory == 0 {
		return
	}
	loose, most := s.looseBytes(), s.looseMax(l)
	if loose > most {
		s.eviction.call(s)
	}
	if loose > accounts.LooseSlotsTimes*most {
		s.tighten(l, accounts.LooseSlotsTimes*most, clock.Monotonic()+nanos)
	}
}

// tighten compacts until no more than so many bytes are loose, and says whether it had to stop before, at
// the given reading of the clock.
func (s *Shard) tighten(l *Limit, loose, end int64) (more bool) {
	defer s.publishFootprint()
	// A snapshot and a Transfer know the leaves of a collection by their places.
	shared := len(s.transfers) > 0 || s.cut != nil && len(s.cut.large) > 0
	for number, db := range s.AllDatabases {
		gainMin := int64(float64(s.looseMax(l)) / 2 * float64(db.Bytes()) / float64(s.footprint.bytes+1))
		s.touch(number)
		for s.looseBytes() > loose && (db.Tighten(compactRecords) || !shared && db.TightenNodes(compactRecords, gainMin)) {
			if s.measure(); clock.Monotonic() > end {
				return true
			}
		}
	}
	if s.measure(); s.looseBytes() > loose && !shared {
		s.eviction.stuck = s.footprint.free
	}
	return false
}
