package merging

import (
	"slices"

	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// Most keys that arrive are a SET whose site had seen all that this site has of the key. The result of such a join is the SET itself,
// so it is applied directly. Data, ledger, rolls, events and WATCH end up exactly as after a merge (TestDirectApplyEqualsMerge).
//
// Neither such a SET nor such a removal reads the old value. A short frame may replace gigabytes that are on disk.

// mergeChange joins a key of a message with changes.
func (k *key) mergeChange(in *keyMessage, x *meeting) {
	if !k.neverDirect && !x.isDivided() {
		if !in.all && k.applyDirectly(in, x) {
			return
		}
		if (k.removesUnread || k.isOnDisk()) && k.isRemovedBy(in, x) {
			k.discardValue()
		}
	}
	k.merge(in, *x)
}

// readsValue reports whether mergeChange may need the key's value.
func (k *key) readsValue(in *keyMessage, x *meeting) bool {
	return x.isDivided() || !in.within(x.Mine) && (in.all || !k.isReplacedBy(in, x)) && !k.isRemovedBy(in, x)
}

// isRemovedBy reports whether the message only removes the key, other than by expiry, and its site had seen all that this site has of the key.
func (k *key) isRemovedBy(in *keyMessage, x *meeting) bool {
	theirs, e := &in.head, k.shallowEntry()
	isOther := func(w ledger.Write) bool { return w.State != ledger.Gone || w.Deadline != 0 }
	if !e.Exists() || len(in.members)+len(theirs.Text.Runs) > 0 || slices.ContainsFunc(theirs.Text.Writes, isOther) || slices.ContainsFunc(theirs.Deadline.Writes, isOther) {
		return false
	}
	removes := in.all && !x.Mine.HasAll(theirs.Clears)
	if e.IsString() {
		removes = len(theirs.Text.Writes) == 1 && !theirs.Text.Within(x.Mine) && !k.ledgerEntry(membersTable).Exists()
	}
	if !removes || k.hasCome(e.Deadline()) || k.hasCome(e.MemberDeadline()) || e.Deadline() != 0 && theirs.Deadline.Within(x.Mine) {
		return false
	}
	return len(k.loadHead().Text.Runs) == 0 && k.isWithin(x.Theirs)
}

func (k *key) hasCome(deadline int64) bool { return deadline != 0 && deadline <= k.runner.Clock }

// discardValue deletes the data without reading it, and forgets who wrote it.
func (k *key) discardValue() {
	if h := k.loadHead(); k.hadString() {
		h.Text.Reset()
	}
	k.unpackHead()
	k.dropPack()
	k.merger.Run(wordDel)
	k.drop(membersTable)
	k.drop(positionsTable)
}

// takeNewKey applies a plain SET of a whole partition, if this site has nothing of the key.
func (k *key) takeNewKey(in *keyMessage, x *meeting) bool {
	if k.neverDirect || x.healing || x.isDivided() || !in.isPlainSet() || k.shallowEntry().Exists() {
		return false
	}
	return !k.ledgerEntry(headsTable).Exists() && !k.ledgerEntry(membersTable).Exists() && k.applyDirectly(in, x)
}

// isPlainSet reports whether the message has one write of a string, with that write's deadline or lack of one, and nothing else.
func (m *keyMessage) isPlainSet() bool {
	text, deadline := m.head.Text.Writes, m.head.Deadline.Writes
	return len(m.members)+len(m.head.Clears)+len(m.head.Text.Runs) == 0 && len(text) == 1 && len(deadline) == 1 &&
		text[0].State == ledger.Holds && text[0].Deadline == 0 &&
		deadline[0].State == ledger.Holds && deadline[0].Dot == text[0].Dot && len(deadline[0].Value) == 0
}

// isReplacedBy reports whether the message is a plain SET that needs no merge.
func (k *key) isReplacedBy(in *keyMessage, x *meeting) bool {
	if !in.isPlainSet() {
		return false
	}
	deadline := in.head.Deadline.Writes[0].Deadline
	if x.Mine.Has(in.head.Text.Writes[0].Dot) || k.hasCome(deadline) || deadline != 0 && x.hasChangeSince(deadline) {
		return false
	}
	if e := k.shallowEntry(); typeOf(e) > object.String || k.hasCome(deadlineOf(e)) {
		return false
	}
	if h := k.loadHead(); len(h.Text.Runs)+len(h.Clears) > 0 || !h.Within(x.Theirs) {
		k.headLoaded = false // a merge may expire the key before it loads the head
		return false
	}
	return true
}

// applyDirectly applies a plain SET. It returns false, and has changed nothing, if the key needs a merge.
func (k *key) applyDirectly(in *keyMessage, x *meeting) bool {
	if !k.isReplacedBy(in, x) {
		return false
	}
	write, deadline, h, e := &in.head.Text.Writes[0], in.head.Deadline.Writes[0].Deadline, &k.head, k.shallowEntry()
	was, text := typeOf(e), change{is: ledger.Value{Exists: true, Bytes: write.Value}}
	if e.Exists() && !shard.OnDisk(e) {
		text.was = k.shownText(e)
	}
	h.Text.Writes = append(h.Text.Writes[:0], ledger.Write{Dot: write.Dot, State: ledger.Shown})
	h.Deadline.Writes = append(h.Deadline.Writes[:0], ledger.Write{Dot: write.Dot, Deadline: deadline})
	k.unpackHead()
	k.put(tableOf(k.database, headsTable), h.Store(k.buffer[:0]))
	k.sweeps.written++
	k.announce(nil, write.Dot, nil, false)
	k.changes = k.changes[:0]
	k.show(&text, was, object.String, false, deadline)
	return true
}
