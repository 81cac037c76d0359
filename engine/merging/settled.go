package merging

import (
	"bytes"
	"slices"

	"hyperkv/engine/internal/commands/hyperloglog"
	"hyperkv/shard/ledger"
)

// Releases up to 0.6.0 settle live values: they drop their dots. So do all sites while one of them runs such a release. A value stays
// without a dot until it is written again, and one rule decides who has seen it: a site that has seen nothing that is settled has not,
// and any other has.
//
// A value that was not seen stays in its place beside the site's change, as the older of two concurrent writes. The place is sent on
// in that form, so all sites agree.

// standInFor returns the oldest dot that is settled. If a pass is cut off, what has arrived is relayed by its dots. So a site that has
// seen nothing settled gives that dot to each value without one, and drops it again when the pass has brought the sender's horizon.
func standInFor(settled ledger.Vector) ledger.Dot {
	return ledger.DotOf(settled[0].Last.Writer(), settled[0].After+1)
}

// giveStandIn gives that dot to the sender's settled write, if the write is new here or has got the dot in an earlier pass.
func (x *meeting) giveStandIn(mine, theirs *ledger.Place) {
	at := slices.IndexFunc(theirs.Writes, isSettled)
	if at >= 0 && (!x.Mine.Has(x.standIn) || slices.ContainsFunc(mine.Writes, func(w ledger.Write) bool { return w.Dot == x.standIn })) {
		theirs.Writes[at].Dot = x.standIn
	}
}

// takeSettled prepares the join of the text, or of a member, in a transfer.
func (k *key) takeSettled(name []byte, mine, theirs *ledger.Place, rule ledger.Rule, x *meeting) {
	if !isInner(name) && k.keepsSettled(mine, theirs, x) {
		return
	}
	if cleared := x.cleared && name != nil; !cleared && !x.hasUnseenWrite(mine) {
		mine.ReplaceSettled(theirs, nil)
		return
	}
	settled := theirs.SettledPart()
	hasMet := mine.ShowsAny(x.settled) // this site's change, before
	// A PFADD is a write, but replaces nothing that its site may have missed.
	missed := x.missedSettled || name == nil && hyperloglog.IsSketch(rule(mine.Writes).Bytes) && !x.Mine.Covers(x.settled)
	if !settled.IsZero() && (hasMet || missed && !x.overrules(mine, &settled, rule)) {
		mine.ReplaceSettled(theirs, nil)
	}
}

// keepsSettled prepares a join of sites that were apart, and reports whether this site's settled part of the place stands. It does if
// this site has removed the sender's value, or if the sender lacks a value that it may never have seen.
func (k *key) keepsSettled(mine, theirs *ledger.Place, x *meeting) bool {
	switch {
	case !x.isApart:
		return false
	case !mine.ShowsAny(x.settled):
		return x.Mine.Covers(x.settled)
	case len(theirs.Writes) == 0 && !x.Theirs.Covers(k.partition.horizon.Settled):
		theirs.ReplaceSettled(mine, nil)
		return true
	}
	return false
}

// hasSettledValue reports whether the message has a value or an increment without a dot.
func (m *keyMessage) hasSettledValue() bool {
	return m.head.Text.ShowsAny(nil) || slices.ContainsFunc(m.members, func(m member) bool { return !isInner(m.name) && m.place.ShowsAny(nil) })
}

// hasUnseenWrite reports whether a place has a write that the other site has not seen.
func (x *meeting) hasUnseenWrite(p *ledger.Place) bool {
	return !(&ledger.Place{Writes: p.Writes}).Within(x.Theirs)
}

// overrules reports whether this site's writes win over a settled value, so that the ledger need not keep a copy of both.
func (x *meeting) overrules(mine, settled *ledger.Place, rule ledger.Rule) bool {
	writes := slices.DeleteFunc(slices.Clone(mine.Writes), func(w ledger.Write) bool { return x.Theirs.Has(w.Dot) })
	alone := rule(writes)
	return alone.Exists && len(settled.Runs) == 0 && alone.Equal(rule(append(writes, settled.Writes...)))
}

// unseenDeadline returns the sender's settled deadline, 0 for a lack of one that was written, if this site has changed the key's deadline
// without having seen that.
func (k *key) unseenDeadline(x *meeting) (deadline int64, ok bool) {
	in, mine := x.incoming, &k.head.Deadline
	if in == nil || !x.hasUnseenWrite(mine) || !in.head.Deadline.Within(nil) || !in.showsValue() {
		return 0, false
	}
	deadline = ledger.Longest(in.head.Deadline.Writes).Deadline
	if hasMet := mine.ShowsAny(x.settled); hasMet || !x.missedSettled {
		return deadline, hasMet
	}
	settled := in.head.Text.SettledPart()
	text := settled.Show(ruleOfStrings) // which a SET may have written, together with the deadline
	return deadline, deadline != 0 || text.Exists && !hyperloglog.IsSketch(text.Bytes)
}

// keepDeadline writes an unseen deadline again if it wins. A message with changes has no settled deadlines.
func (k *key) keepDeadline(deadline int64) {
	place := &k.head.Deadline
	with := append(slices.Clone(place.Writes), ledger.Write{Deadline: deadline})
	if ledger.Longest(with).Deadline != ledger.Longest(place.Writes).Deadline {
		with[len(with)-1].Dot = k.ownDot(nil)
		place.Writes = with
	}
}

// alignSettled prepares the join of a message with changes. A rejoining site may have got a value from a peer that had settled less, and
// then has the value's dot or increments beside a change of its own. Elsewhere they are folded into one settled write, or have no
// note at all. Both places get the same form, or the join would take one form for the removal of the other.
func (k *key) alignSettled(mine, theirs *ledger.Place, x *meeting) {
	h := &k.partition.horizon
	isFolded := func(p *ledger.Place) bool { return len(p.Writes) == 1 && isSettled(p.Writes[0]) }
	form := func(p *ledger.Place) []byte {
		var part ledger.Place
		if part.ReplaceSettled(p, h.Settled); part.IsZero() {
			return nil
		}
		return part.Append(nil)
	}
	switch {
	case isFolded(mine) && isFolded(theirs):
	case slices.ContainsFunc(mine.Writes, isSettled) && theirs.ShowsAny(h.Settled), slices.ContainsFunc(theirs.Writes, isSettled) && mine.ShowsAny(h.Settled):
		if isFolded(mine) || !isFolded(theirs) && bytes.Compare(form(mine), form(theirs)) < 0 {
			mine.ReplaceSettled(theirs, h.Settled)
		} else {
			theirs.ReplaceSettled(mine, h.Settled)
		}
	case mine.IsZero() && len(theirs.Writes) > 1 && x.Theirs.HasAll(k.loadHead().Clears):
		for _, w := range theirs.Writes {
			if h.Floor.Has(w.Dot) && (w.State != ledger.Holds || mine == &k.head.Deadline) {
				mine.Writes = append(mine.Writes, w)
			}
		}
	}
}
