package merging

import (
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// Most keys that arrive are a SET whose site had seen all that this site has of the key. The result of such a join is the SET itself,
// so it is applied directly. Data, ledger, rolls, events and WATCH end up exactly as after a merge (TestDirectApplyEqualsMerge).

// mergeChange joins a key of a message with changes.
func (k *key) mergeChange(in *keyMessage, x *meeting) {
	if k.neverDirect || in.all || x.isDivided() || !k.applyDirectly(in, x) {
		k.merge(in, *x)
	}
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

// applyDirectly applies a plain SET. It returns false, and has changed nothing, if the key needs a merge.
func (k *key) applyDirectly(in *keyMessage, x *meeting) bool {
	if !in.isPlainSet() {
		return false
	}
	write, deadline := &in.head.Text.Writes[0], in.head.Deadline.Writes[0].Deadline
	if x.Mine.Has(write.Dot) || deadline != 0 && (deadline <= k.runner.Clock || x.hasChangeSince(deadline)) {
		return false
	}
	e := k.entry()
	was, hadDeadline := typeOf(e), deadlineOf(e)
	if was > object.String || hadDeadline != 0 && hadDeadline <= k.runner.Clock {
		return false
	}
	h := k.loadHead()
	if len(h.Text.Runs)+len(h.Clears) > 0 || !h.Within(x.Theirs) {
		k.headLoaded = false // a merge may expire the key before it loads the head
		return false
	}
	text := change{was: k.shownText(e), is: ledger.Value{Exists: true, Bytes: write.Value}}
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
