package merging

import (
	"encoding/binary"
	"slices"
	"strings"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A journalNote is what a command adds to a value that merges by a journal.
type journalNote struct {
	datatype.Additions
	adds bool
	// converts says that the value had no journal before the command, and base is then its base, if it needs one.
	converts bool
	base     []byte
	vintage  uint64
}

// keepsJournals reports whether writes go into journals: all sites and nodes must be able to read those. Neither a stored
// level nor an unknown one counts against that. The values may then be outdated, and a write in the older form would replace the current value.
func (b *Book) keepsJournals() bool {
	l := &b.levels
	return !slices.ContainsFunc(l.peers, func(site int) bool { return l.isHeard[site] && l.named[site] < dotsLevel }) &&
		!slices.ContainsFunc(b.outlets, func(o *Outlet) bool { return o.level < dotsLevel }) && b.engine.CheckLevel(dotsLevel) == nil
}

// Additions serves datatype.AdditionsOf.
func (b *Book) Additions(database int, name []byte) *datatype.Additions {
	if b.merging || !b.keepsJournals() {
		return nil
	}
	k := b.open(database, name, b.partitionOf(name))
	hash := b.reader.FirstHash
	b.Before(shard.Edits, database, name, hash, k.entry())
	n := b.notes.find(shard.Edits, database, name, hash)
	if n.journal.adds = true; n.deed == shard.Edits && !k.isJournaled(n.was) {
		n.journal.converts, n.journal.base, n.journal.vintage = true, k.base(n.was), k.ownVintage(n.was)
	}
	return &n.journal.Additions
}

// base returns what the ledger is to have of the data as a base, nil if the value is blank.
func (k *key) base(t object.Type) []byte {
	j := journalOf(t)
	switch v, _ := k.value(t); {
	case j.IsBlank(v):
		return nil
	case j.Unite != nil:
		return []byte{}
	default:
		return j.AppendContent(nil, v)
	}
}

// recordJournalEdit records a change inside a value whose type has a journal. It reports false if that is left to recordMembers or recordValue.
func (k *key) recordJournalEdit(n *note, e keyspace.Entry) bool {
	t := typeOf(e)
	switch {
	case t != n.was || journalOf(t) == nil || n.deed != shard.Edits && !n.journal.adds:
		return false
	case n.journal.converts:
		k.clear(0)
		if n.journal.base != nil {
			k.writeJournalEntry(k.newJournalEntry(journalOf(t).Tags[1], markConverted, append(binary.LittleEndian.AppendUint64(nil, n.journal.vintage), n.journal.base...)))
		}
		k.writeJournal(t, nil, n.journal.Bytes)
	case n.journal.adds:
		if len(n.journal.Bytes) > 0 {
			k.writeJournal(t, nil, n.journal.Bytes)
		}
	case len(n.members) == 0:
	case k.keepsJournals():
		k.rebase(t)
	case k.isJournaled(t):
		k.endJournal()
	default:
		return false
	}
	return true
}

// beginJournal records a value that a command has just made, and reports false if that is to have no journal.
func (k *key) beginJournal(n *note, t object.Type) bool {
	switch {
	case journalOf(t) == nil || !k.keepsJournals():
		return false
	case n.journal.adds: // to a blank
		k.writeJournal(t, nil, n.journal.Bytes)
	default:
		k.writeJournal(t, k.base(t), nil)
	}
	return true
}

// rebase records the data as a value that replaces all that this site has seen of the key.
func (k *key) rebase(t object.Type) {
	k.clear(0)
	k.writeJournal(t, k.base(t), nil)
}

// sendClear follows a clear that a merge has made.
func (k *key) sendClear() {
	k.storeHead()
	k.announce(nil, k.dot(), nil, true)
}

// writeJournal renews the anchor, and records a base unless that is nil, and additions if there are any.
func (k *key) writeJournal(t object.Type, base, additions []byte) {
	j := journalOf(t)
	anchor, shape := k.anchorName(j), k.shape(t)
	k.place.Reset()
	k.place.Set(ledger.Write{Dot: k.dot(), Value: shape})
	k.storeMember(anchor, &k.place)
	if base == nil && len(additions) == 0 { // see withAnchor
		k.announce(anchor, k.dot(), nil, true)
	}
	if base != nil {
		k.writeJournalEntry(k.newJournalEntry(j.Tags[1], markState, base))
	}
	if len(additions) > 0 {
		k.writeJournalEntry(k.newJournalEntry(j.Tags[2], markAddition, additions))
		k.boundJournal(j, 1)
	}
}

func (k *key) writeJournalEntry(e journalEntry) {
	k.storeJournalEntry(e)
	k.announce(e.name, e.dot, nil, true)
}

// withAnchor appends the next name that is to be sent. The first entry of a journal takes the anchor along, which halves the names on a roll.
func (k *key) withAnchor(names [][]byte, name []byte) [][]byte {
	if isJournalEntry(name) {
		if j := kindOf(name).Type().Members.Journal; len(names) == 0 || strings.IndexByte(j.Tags, names[len(names)-1][0]) < 0 {
			names = append(names, k.anchorName(j))
		}
	}
	return append(names, name)
}

// attachFilter adds the data to an entry that is about to be sent, if the entry stands for it, and reports whether it has.
func (k *key) attachFilter(name []byte, p *ledger.Place) bool {
	t := kindOf(name).Type()
	j, w := t.Members.Journal, &p.Writes[0]
	if j.Unite == nil || w.Value[0] == markAddition {
		return false
	}
	v, ok := k.value(t.ID)
	if ok {
		w.Value = j.AppendContent(slices.Clip(w.Value), v)
	}
	return ok
}
