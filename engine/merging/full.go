package merging

import (
	"cmp"

	"hyperkv/internal/accounts"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A site whose disk or memory is full refuses growth from its peers too, but needs their removals to get room. A message is all or
// nothing, and may have both:
//
//  1. A message with values is taken only if it frees what it brings. On a full disk it must free twice that, and so counts as a deletion.
//  2. Otherwise its partition is refused for the rest of the link, since later messages build on this one. The others go on. So do the
//     later steps of the same pass, which do not, and may have the removals that make room.
//  3. The link ends when there is room, and the next one sends the keys as they are by then. It also ends, after a pause, if
//     a refused partition has changed again: by now its removals may outweigh its values.

// A refusal is what an Inlet has refused for lack of room.
type refusal struct {
	// passes are those of the partitions whose pass has not ended since their first refusal.
	partitions, passes PartitionSet
	cause              error
	frameBytes         int // the longest frame
	skippedBytes       int // of all its messages
	// lastMillis is when a partition was last added. outdated says that one has had another message.
	lastMillis int64
	outdated   bool
}

// The pause of step 3 lasts at least refusalMillisMin, and refusalTimes as long as the link took to bring what was refused.
const refusalMillisMin, refusalTimes = 3000, 10

// An old link was idle for most of its age. So it counts with no more than a new link is expected to need for the skipped bytes.
const relinkMillis, relinkBytesPerMilli = 1000, 10_000

// Refusal returns why the link is to end, nil as a rule. It is called at each tick.
func (in *Inlet) Refusal() error {
	r, e := &in.refused, in.book.engine
	if r.partitions.IsEmpty() {
		return nil
	}
	tookMillis := min(r.lastMillis-in.beganMillis, relinkMillis+int64(r.skippedBytes/relinkBytesPerMilli))
	paused := e.NowMillis()-r.lastMillis > max(refusalMillisMin, refusalTimes*tookMillis)
	spare := int(accounts.PeerGrace.Of(e.MaxMemory()) / 2) // or the link would begin again for each freed key
	if r.outdated && paused || e.VolumeRefusal(r.frameBytes) == nil && e.PeerMemoryRefusal(r.frameBytes+spare) == nil {
		return r.cause
	}
	return nil
}

// Refuses returns why some partitions take no changes, nil as a rule.
func (in *Inlet) Refuses() error { return in.refused.cause }

// wasRefused reports whether a message, which is not taken then, is of a refused partition.
func (in *Inlet) wasRefused(p *partition) bool {
	if in.message.ranges.From.IsZero() {
		in.refused.passes.Remove(p.number)
	}
	was := in.refused.partitions.Has(p.number) && !in.refused.passes.Has(p.number)
	in.refused.outdated = in.refused.outdated || was
	return was
}

// refuses is steps 1 and 2 for a message with keys, which it skips if it returns true. mine are the keys of a partition that comes whole.
func (in *Inlet) refuses(r *ledger.Reader, p *partition, mine takenNames) bool {
	if !in.wasRefused(p) {
		cause := cmp.Or(in.checked.noRoom, in.checked.noMemory)
		if cause == nil || in.isDeletion(*r, p, mine) {
			return false
		}
		refused := &in.refused
		refused.partitions.Add(p.number)
		refused.passes.Add(p.number)
		refused.cause, refused.frameBytes = cause, max(refused.frameBytes, in.checked.frameBytes)
		refused.lastMillis = in.book.engine.NowMillis()
	}
	before := len(r.Bytes)
	for in.next(r) {
	}
	in.refused.skippedBytes += before - len(r.Bytes)
	return true
}

// isDeletion is the condition of step 1.
func (in *Inlet) isDeletion(r ledger.Reader, p *partition, mine takenNames) bool {
	b, whole := in.book, in.message.kind == kindWhole
	brought, freed := 0, 0
	for _, ref := range mine.refs {
		n := mine.name(ref)
		if k := b.open(n.database, n.key, p); !in.unreadable.has(k) && pieceOf(&in.message.ranges, n.database, n.key) == (piece{}) {
			freed += k.shownBytes()
		}
	}
	for theirs := new(keyMessage); theirs.read(&r); {
		k := b.open(theirs.database, theirs.key, p)
		if brought += theirs.valueBytes(); !in.unreadable.has(k) {
			brought += k.newCounterBytes(theirs)
		}
		if k.piece = pieceOf(&in.message.ranges, k.database, k.name); k.piece != (piece{}) && theirs.all {
			freed += k.shownBytes()
		} else if !whole {
			freed += k.replacedBytes(theirs)
		}
	}
	if in.checked.noRoom == nil {
		return freed >= brought
	}
	return brought == 0 || freed >= 2*brought && b.engine.ReserveRefusal(brought) == nil
}

// valueBytes is the size of the values that a key brings, with their names.
func (m *keyMessage) valueBytes() (bytes int) {
	add := func(name []byte, p *ledger.Place) {
		for _, w := range p.Writes {
			if w.State == ledger.Holds {
				bytes += 1 + len(name) + len(w.Value)
			}
		}
	}
	add(m.key, &m.head.Text)
	for i := range m.members {
		add(m.members[i].name, &m.members[i].place)
	}
	return bytes
}

// newCounterBytes is the same for the counters that the key does not have yet.
func (k *key) newCounterBytes(theirs *keyMessage) (bytes int) {
	if theirs.head.Text.Counts() && !k.shallowEntry().Exists() {
		bytes += 1 + len(k.name)
	}
	for i := range theirs.members {
		if m := &theirs.members[i]; m.place.Counts() && !k.shown(m.name).Exists {
			bytes += 1 + len(m.name)
		}
	}
	return bytes
}

// replacedBytes is about how much of the key a change removes or overwrites, as valueBytes counts it.
func (k *key) replacedBytes(theirs *keyMessage) (bytes int) {
	seen := k.seenAt([]byte(k.piece.from))
	replaces := func(p *ledger.Place) bool { return len(p.Writes) > 0 && !p.Within(seen) }
	if replaces(&theirs.head.Text) || !seen.HasAll(theirs.head.Clears) {
		return k.shownBytes()
	}
	for i := range theirs.members {
		if m := &theirs.members[i]; replaces(&m.place) {
			if v := k.shown(m.name); v.Exists {
				bytes += 1 + len(m.name) + len(v.Bytes)
			}
		}
	}
	return bytes
}

// shownBytes is the size of the key's data, or of its piece, as valueBytes counts it.
func (k *key) shownBytes() (bytes int) {
	if k.isOnDisk() && k.piece == (piece{}) {
		return shard.WholeBytes(k.shallowEntry())
	}
	if e := k.entry(); typeOf(e) == object.String {
		return 1 + len(k.name) + e.StringLen()
	}
	k.eachShown(func(name []byte, v ledger.Value) {
		if k.piece.has(name) {
			bytes += 1 + len(name) + len(v.Bytes)
		}
	})
	return bytes
}
