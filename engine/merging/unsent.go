package merging

import (
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// In a cache, a key that no other site can have seen leaves no tombstone.
//
// A key is unsent if it was created without CRDT metadata, only this site has changed it, and no link has gathered its
// partition since. When such a key is deleted, is evicted or expires, its metadata is dropped, and the other sites
// converge as if it had never been written. So while no peer takes changes, the metadata is bounded by the keys that
// were there at first plus the live ones. It does not matter whether the links are closed or only stalled.
//
//  1. A command that creates a key without metadata marks the key's head and members entries, in their access words.
//  2. Each later command on the key renews the marks if the key is still unsent, and clears them otherwise. A merge
//     clears them.
//  3. Gathering a partition raises partition.exposed, as opening the Book does. A mark counts only on an entry with a
//     later dot. All dots of a marked entry lie on one side of that line, by step 2, so one dot decides.
//
// Marks are neither logged nor sent, and a lost mark only costs a tombstone.
//
// A site that is no cache keeps every tombstone, because a tombstone also decides conflicts: a removal wins over a
// concurrent PFADD, and an expiry removes the earlier increments of other sites.

// followPolicy finds out whether the site is a cache.
func (b *Book) followPolicy() {
	if is := b.engine.IsCache(); is != b.isCache {
		b.isCache = is
		for _, p := range b.mine { // marks are kept up only in a cache
			p.expose()
		}
	}
}

// expose notes that other sites may learn of all that this site has written to the partition so far.
func (p *partition) expose() { p.exposed = p.seen.Last(p.writer.Site()) }

// hasUnexposed reports whether this site has written to the partition since expose.
func (p *partition) hasUnexposed() bool { return p.seen.Last(p.writer.Site()) > p.exposed }

func (k *key) ledgerEntry(table int) keyspace.Entry {
	return k.reader.DBAt(tableOf(k.database, table)).Held(k.name)
}

// isUnsent reports whether the key is unsent, before a command is recorded that has found it with the given type.
func (k *key) isUnsent(was object.Type) bool {
	head, members := k.ledgerEntry(headsTable), k.ledgerEntry(membersTable)
	if !head.Exists() && !members.Exists() {
		return was == object.None
	}
	if head.Exists() && head.Access() != shard.UnsentMark || members.Exists() && members.Access() != shard.UnsentMark {
		return false
	}
	unexposed := func(dots func(func(ledger.Dot) bool)) (is bool) {
		dots(func(first ledger.Dot) bool {
			is = first.Site() == k.site && first.Number() > k.partition.exposed
			return false
		})
		return is
	}
	if head.Exists() {
		var digits [keyspace.IntTextBytes]byte // a dot may look like a number
		// This does not count as loading the head, which would make record store and send it.
		if k.head.Load(k.keep(head.Text(digits[:0]))) != nil || !unexposed(k.head.Dots) {
			return false
		}
	}
	is := true
	if h, ok := k.members(); ok {
		h.Each(func(_, stored object.Element, _ int64) bool {
			is = k.place.Load(k.keepElement(stored)) == nil && unexposed(k.place.Dots)
			return false
		})
	}
	return is
}

// markUnsent sets or clears the marks of the key.
func (k *key) markUnsent(unsent bool) {
	var word uint32
	if unsent {
		word = shard.UnsentMark
	}
	for _, table := range [...]int{headsTable, membersTable} {
		if e := k.ledgerEntry(table); e.Exists() {
			e.SetAccess(word)
		}
	}
}

// unmark clears the marks of a key whose metadata has changed otherwise than by a command.
func (k *key) unmark() {
	if k.isCache && k.partition.hasUnexposed() {
		k.markUnsent(false)
	}
}

// recordInCache is record for a cache.
func (k *key) recordInCache(n *note) {
	unsent := k.isUnsent(n.was)
	if !unsent || n.deed < shard.Removes {
		k.record(n)
		k.markUnsent(unsent)
		return
	}
	k.drop(headsTable)
	k.drop(membersTable)
	k.drop(positionsTable)
	// The removal takes a dot, because equal vectors promise equal data. No note has that dot for recall to find.
	p := k.partition
	k.announce(nil, k.dot(), nil, true)
	p.merges++ // rolls may hold the key's values, ready to be sent
	k.store(p)
}

// recoverRemovals asks for a whole partition if the sender has changes of this site that this site has lost, as to a
// power failure. One of them may have removed an unsent key that is back now, and the sender has no tombstone for it.
func (in *Inlet) recoverRemovals(p *partition) {
	if b := in.book; b.isCache && p.writer.Life() != 0 && !p.seen.Covers(in.message.seen.Of(b.site)) {
		in.miss(p)
	}
}

// A peer that hangs keeps its connections until they time out, and every key that is gathered into their socket buffers
// needs a tombstone. So when changes have gone unanswered for holdBackTicks, a cache gathers only one frame each
// probeTicks, until the peer reports again.
const holdBackTicks, probeTicks = 5, 10

func (o *Outlet) isSilent() bool { return o.silentTicks >= holdBackTicks }

// holdsBack reports whether this Gather is to leave everything on the roll.
func (o *Outlet) holdsBack() bool {
	holds := o.book.isCache && o.isSilent() && !o.mayProbe
	o.mayProbe = false
	return holds
}

// noteGathered is called when changes leave. A probe does not show that anybody takes them.
func (o *Outlet) noteGathered() {
	if o.awaitsReport = true; !o.isSilent() {
		o.book.shard.NoteChangesSent()
	}
}

// countSilence is called at each tick.
func (o *Outlet) countSilence() {
	if !o.awaitsReport {
		return
	}
	if o.silentTicks++; o.silentTicks%probeTicks == 0 {
		o.mayProbe = true
		o.wake()
	}
}

// endSilence is called for each frame of the other end.
func (o *Outlet) endSilence() {
	if o.isSilent() {
		o.wake()
	}
	o.awaitsReport, o.silentTicks = false, 0
}
