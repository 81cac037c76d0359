package shard

import "sync/atomic"

// versionSlots is how many version counters a shard has. With a single counter, most reads of several keys would
// fail to validate beside a steady stream of writes.
const versionSlots = 1024

// versions tells a Reader whether a key may have changed since it was read. Keys share a counter by their hashes.
//
// Only the first change after a read increments a counter, so writes to keys that no Reader uses cost one test of a bit.
// Owned by the turn, but anybody may load the counters.
type versions struct {
	read     [versionSlots / 64]uint64 // a bit for each counter that has been read since its last increment
	counters [versionSlots]atomic.Uint32
}

// noteRead returns the version of a key that a Reader is reading.
func (v *versions) noteRead(hash uint64) uint32 {
	slot := hash % versionSlots
	v.read[slot/64] |= 1 << (slot % 64)
	return v.counters[slot].Load()
}

// noteChange is called when a key changes.
func (v *versions) noteChange(hash uint64) {
	slot := hash % versionSlots
	if bit := uint64(1) << (slot % 64); v.read[slot/64]&bit != 0 {
		v.read[slot/64] &^= bit
		v.counters[slot].Add(1)
	}
}

// current is the version of a key. Safe for concurrent use.
func (v *versions) current(hash uint64) uint32 { return v.counters[hash%versionSlots].Load() }
