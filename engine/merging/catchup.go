package merging

import "hyperkv/shard/ledger"

// When a peer returns, a cache receives the peer's keys and tombstones on top of its own. Evicting a key for that
// metadata would turn the key's metadata into a tombstone at both sites, and evict more. Two rules keep the cache full:
//
//   - Metadata is exempt from the memory limit, in part, until the backlog has had the time to settle.
//   - A key of the backlog is as idle as its last write is old. So both sites evict mostly the same keys, and not each
//     its own.

// catchUpSteps is for how many steps of Advance after the last key of a backlog the ledger stays exempt. Settling takes
// three or four steps, and a sweep begins within three more.
const catchUpSteps = 10

// mergeInCache merges the key that was read last, and applies both rules if the key is of the backlog.
func (in *Inlet) mergeInCache(k *key, x *meeting) {
	latest := in.key.latestDot()
	backlog := latest != ledger.Settled && latest.Millis() < in.beganMillis
	absent := backlog && !k.shallowEntry().Exists()
	k.mergeChange(&in.key, x)
	k.unmark()
	if backlog {
		k.catchUp()
	}
	if absent {
		k.runner.DBAt(k.database).SetUsage(k.name, max(k.runner.Clock/1000-latest.Millis()/1000, 0), -1)
	}
}

// latestDot is the dot of the last change in the message, Settled if it has none.
func (m *keyMessage) latestDot() (latest ledger.Dot) {
	look := func(dots func(func(ledger.Dot) bool)) {
		for d := range dots {
			if d.Later(latest) {
				latest = d
			}
		}
	}
	look(m.head.Dots)
	for i := range m.members {
		look(m.members[i].place.Dots)
	}
	return latest
}

// catchUp begins or extends the exemption. The sender of a backlog needs it too, because its roll takes memory.
func (b *Book) catchUp() {
	if b.isCache {
		b.catchUpLeft = catchUpSteps
		b.shard.ExemptLedger(true)
	}
}

// countCatchUp ends the exemption in time. It is called at each step of Advance.
func (b *Book) countCatchUp() {
	if b.catchUpLeft > 0 {
		b.catchUpLeft--
		b.shard.ExemptLedger(b.catchUpLeft > 0)
	}
}
