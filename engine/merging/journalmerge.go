package merging

import (
	"bytes"
	"encoding/binary"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A journalMerge is what the join of two journals leaves to be done to the data. See journal.go.
type journalMerge struct {
	anchor ledger.Place // see key.anchor
	// isDue says that the key is to have a journal, and that showJournal has yet to run.
	isDue bool
	// added are the entries that are new here.
	added []journalEntry
	// rebuilds says that the entries have changed otherwise than by additions.
	rebuilds bool
	// filter is the sender's, if that stands for an entry that stays. keepsFilter says that this site's has something that the sender's lacks.
	filter      []byte
	keepsFilter bool
	// rescues says that the sender has let a value expire that is to stay.
	rescues bool
}

// entryFits reports whether a member from another site, which has passed the other checks of fits, is an entry of a journal.
func entryFits(name []byte, p *ledger.Place) bool {
	if len(p.Writes) != 1 || len(p.Writes[0].Value) <= startBytes(p.Writes[0].Dot) || p.Writes[0].State != ledger.Holds {
		return false
	}
	j, e := kindOf(name).Type().Members.Journal, journalEntry{name, p.Writes[0].Dot, p.Writes[0].Value}
	switch {
	case e.dot.Number() == 0 || binary.BigEndian.Uint64(name[1:]) != uint64(e.dot) || e.stored[0] > markConverted:
		return false
	case e.stored[0] == markConverted && (!e.isBase() || len(e.stored) < e.headBytes()):
		return false
	case e.isAddition():
		return !e.isBase() && j.AreAdditions(e.bytes())
	case j.Unite != nil:
		return len(e.bytes()) == 0 || j.IsContent(e.bytes())
	case e.isBase():
		return j.IsContent(e.bytes())
	}
	return j.AreAdditions(e.bytes())
}

// joinJournal joins the entries, once the other members are stored. had is the type of the journal that the key had, if any. complete says that
// the message has all entries of its sender.
func (k *key) joinJournal(in *keyMessage, x *meeting, had, is object.Type, complete bool) {
	m := &k.journal
	*m = journalMerge{anchor: m.anchor, isDue: k.isJournaled(is)}
	var theirs []journalEntry
	for i := range in.members {
		if e := &in.members[i]; isJournalEntry(e.name) && !x.keepsOwn {
			theirs = append(theirs, journalEntry{e.name, e.place.Writes[0].Dot, e.place.Writes[0].Value})
		}
	}
	if had == object.None && len(theirs) == 0 {
		m.rebuilds = true
		return
	}
	m.rescues = x.rescues && had == is
	complete = complete && !m.rescues && !x.keepsOwn
	var mine []journalEntry
	if complete || had != is || !m.isDue || slices.ContainsFunc(theirs, func(e journalEntry) bool { return !e.isAddition() }) {
		mine = k.journalEntries()
	}
	filter := takeFilter(theirs)
	theirs = survivorsOfTheirs(theirs, mine, x, complete)
	mine, gone := survivorsOfMine(mine, theirs, x, complete)

	// Entries of a form that has lost are removed by a clear, like the anchor is by a tombstone. Their type may win again.
	hasLost := func(e journalEntry) bool { return !m.isDue || kindOf(e.name).Type().ID != is }
	if slices.ContainsFunc(mine, hasLost) || slices.ContainsFunc(theirs, hasLost) {
		k.loadHead().Clears.Add(k.dot())
		k.sendClear()
		gone = append(gone, slices.DeleteFunc(slices.Clone(mine), func(e journalEntry) bool { return !hasLost(e) })...)
		mine, theirs = slices.DeleteFunc(mine, hasLost), slices.DeleteFunc(theirs, hasLost)
	}
	k.dropJournalEntries(gone)
	m.rebuilds = len(gone) > 0 || had != is
	m.keepsFilter = slices.ContainsFunc(mine, func(e journalEntry) bool { return !e.isAddition() && !x.Theirs.Has(e.dot) })
	for _, e := range theirs {
		if !e.isAddition() && !(m.keepsFilter && x.Mine.Has(e.dot)) {
			m.filter = filter
		}
		if _, isHere := slices.BinarySearchFunc(mine, e, compareEntries); !isHere {
			k.storeJournalEntry(e)
			k.announce(e.name, e.dot, nil, false)
			m.added, m.rebuilds = append(m.added, e), m.rebuilds || !e.isAddition()
		}
	}
	if had == is && !m.isDue { // the value goes on in the form of older sites
		k.merger.Run(wordDel)
	}
}

// takeFilter takes a Bloom filter off the entry that carries it.
func takeFilter(entries []journalEntry) (filter []byte) {
	for i, e := range entries {
		if !e.isAddition() && len(e.bytes()) > 0 && kindOf(e.name).Type().Members.Journal.Unite != nil {
			filter, entries[i].stored = e.bytes(), e.stored[:e.headBytes()]
		}
	}
	return filter
}

// survivorsOfTheirs are the sender's entries that this site has not seen. Of a complete message they are also those that this site still has, by
// themselves or in a summary, unless the summary goes on beyond what the sender has seen.
func survivorsOfTheirs(theirs, mine []journalEntry, x *meeting, complete bool) []journalEntry {
	summaries := slices.DeleteFunc(slices.Clone(mine), func(e journalEntry) bool { return !e.isSummary() || !x.Theirs.Has(e.dot) })
	return slices.DeleteFunc(theirs, func(e journalEntry) bool {
		if !x.Mine.Has(e.dot) || !complete {
			return x.Mine.Has(e.dot)
		}
		_, isHere := slices.BinarySearchFunc(mine, e, compareEntries)
		return !isHere && !slices.ContainsFunc(summaries, e.precedes)
	})
}

// survivorsOfMine divides this site's entries. One that the sender has seen goes if a complete message lacks it, or if a summary replaces it.
func survivorsOfMine(mine, theirs []journalEntry, x *meeting, complete bool) (kept, gone []journalEntry) {
	summaries := slices.DeleteFunc(slices.Clone(theirs), func(e journalEntry) bool { return !e.isSummary() })
	for _, e := range mine {
		at, isThere := slices.BinarySearchFunc(theirs, e, compareEntries)
		if isThere && bytes.Equal(theirs[at].stored, e.stored) || !isThere && (!x.Theirs.Has(e.dot) || !complete && !slices.ContainsFunc(summaries, e.precedes)) {
			kept = append(kept, e)
		} else {
			gone = append(gone, e)
		}
	}
	return kept, gone
}

// showJournal makes the data what joinJournal has found.
func (k *key) showJournal(t object.Type) {
	j, m := journalOf(t), &k.journal
	shape := ledger.Greatest(k.anchor(j).Writes).Bytes
	additions := m.added
	if exists := k.entry().Exists(); !exists || m.rebuilds || !bytes.Equal(shape, k.shape(t)) {
		additions = k.rebuild(t, shape, exists)
	}
	if len(additions) > 0 {
		j.Add(&k.merger, concatenate(additions))
	}
	if m.rescues {
		k.rebase(t)
		k.sendClear()
	}
	k.boundJournal(j, len(m.added))
	*m = journalMerge{anchor: m.anchor}
}

// rebuild gives the key the value to which the additions go, and returns those.
func (k *key) rebuild(t object.Type, shape []byte, exists bool) (additions []journalEntry) {
	j, m := journalOf(t), &k.journal
	var base journalEntry
	hasState := false
	for _, e := range k.journalEntries() {
		if hasState = hasState || !e.isAddition(); !e.isBase() {
			additions = append(additions, e)
		} else if base.name == nil || e.replaces(base) {
			base = e
		}
	}
	var content []byte
	switch {
	case j.Unite == nil && base.name != nil:
		content = base.bytes()
	case j.Unite == nil || !hasState:
	case !exists || m.filter != nil && !m.keepsFilter:
		content = m.filter
	case m.filter != nil:
		v, _ := k.value(t)
		content = j.Unite(j.AppendContent(nil, v), m.filter, k.hasOlderPeer())
	default:
		return m.added
	}
	k.replaceValue(j, shape, content)
	return additions
}

// replaceValue gives the key a content, or without one a blank of the shape.
func (k *key) replaceValue(j *datatype.Journal, shape, content []byte) {
	if k.entry().Exists() {
		k.merger.Run(wordDel)
	}
	if content != nil {
		j.Load(&k.merger, content)
	} else {
		j.Create(&k.merger, shape)
	}
}
