package merging

import (
	"encoding/binary"
	"slices"

	"hyperkv/shard/ledger"
)

// A longer life wins over a concurrent expiry, and loses to a concurrent removal. But a site that has run without the other has collected
// the tombstone that told which it was. It may have been an expiry if the deadline that the longer life has superseded is over, and
// then the key or member stays. If each site has collected without the other, either may have had any earlier deadline.
//
//   - A site that has the value writes it again, as for any rescue. If the sites were apart, and the sender has no note left, that is
//     not needed: the sender is going to take the partition whole too.
//   - A site that has removed the value takes it as new. It writes a counter again, whose runs it has cleared.

// superseded returns the earliest deadline that another site may still have of a place whose data has had a deadline, 0 for none.
func (k *key) superseded(p *ledger.Place, state ledger.State, deadline int64) int64 {
	for i := range p.Writes {
		w := &p.Writes[i]
		if at := w.Superseded(); w.State == state && at != 0 && (deadline == 0 || at < deadline) && !k.partition.horizon.Stable.Has(w.Dot) {
			deadline = at
		}
	}
	return deadline
}

// renewal is the Value of a write that replaces the key's deadline, 0 for none, and leaves its value.
func (k *key) renewal(deadline int64) []byte {
	p, dst := &k.loadHead().Deadline, k.room(2*binary.MaxVarintLen64)
	superseded := k.superseded(p, ledger.Holds, deadline)
	if at := slices.IndexFunc(p.Writes, func(w ledger.Write) bool { return w.State == ledger.Holds && w.Deadline == deadline }); at >= 0 && superseded != 0 {
		return ledger.AppendRenewal(dst, superseded, p.Writes[at].FirstDeadline())
	}
	return ledger.AppendSuperseded(dst, superseded)
}

// hasLivedSince reports whether a key with such a deadline has existed ever since a site has seen it, whatever has become of its members.
func hasLivedSince(deadline *ledger.Place, seen ledger.Vector) bool {
	return slices.ContainsFunc(deadline.Writes, func(w ledger.Write) bool { return w.State == ledger.Holds && seen.Has(w.FirstDeadline()) })
}

// isLongerLife reports whether a write with a state gives a life that has not ended, and that a site has not seen.
func (k *key) isLongerLife(w ledger.Write, state ledger.State, seen ledger.Vector) bool {
	return w.State == state && !seen.Has(w.Dot) && endsAfter(w, k.runner.Clock)
}

// outlivesRemoval reports whether the deadline of a key has such a write.
func (k *key) outlivesRemoval(deadline *ledger.Place, seen ledger.Vector) bool {
	return slices.ContainsFunc(deadline.Writes, func(w ledger.Write) bool { return k.isLongerLife(w, ledger.Holds, seen) })
}

// isRetimedUnseen is outlivesRemoval for a member.
func (k *key) isRetimedUnseen(p *ledger.Place, seen ledger.Vector) bool {
	return slices.ContainsFunc(p.Writes, func(w ledger.Write) bool { return k.isLongerLife(w, ledger.Retimed, seen) })
}

// replacesDeadline reports whether a place has such a write for a value that had a deadline before, which a SET is not.
func (k *key) replacesDeadline(p *ledger.Place, state ledger.State, seen ledger.Vector) bool {
	return slices.ContainsFunc(p.Writes, func(w ledger.Write) bool { return k.isLongerLife(w, state, seen) && w.Superseded() != 0 })
}

// mayHaveExpired reports whether the sender may have collected an expiry that a write of this site's place undoes.
func (k *key) mayHaveExpired(mine *ledger.Place, state ledger.State, x *meeting) bool {
	return x.isBehind && slices.ContainsFunc(mine.Writes, func(w ledger.Write) bool {
		return k.isLongerLife(w, state, x.Theirs) && w.Superseded() != 0 && (x.isApart || w.Superseded() <= k.runner.Clock)
	})
}

// outlivesCollected reports whether the key is to be rescued, though the sender has nothing of its life, and no tombstone.
func (k *key) outlivesCollected(in *keyMessage, x *meeting) bool {
	return x.isBehind && x.piece == piece{} && !hasTombstone(&in.head) && !in.showsAny(x.Mine) && !hasLivedSince(&in.head.Deadline, x.Mine) &&
		k.shallowEntry().Exists() && k.mayHaveExpired(&k.loadHead().Deadline, ledger.Holds, x)
}

// hasCollectedOutlived reports whether this site has removed a key that the sender keeps for its longer life, and has no tombstone left.
// The key may have a next life here.
func (k *key) hasCollectedOutlived(in *keyMessage, x *meeting) bool {
	h := k.loadHead()
	switch {
	case x.healing || !k.outlivesRemoval(&in.head.Deadline, x.Mine):
		return false
	case k.shallowEntry().Exists():
		return x.isApart && k.replacesDeadline(&in.head.Deadline, ledger.Holds, x.Mine) && !hasTombstone(h) && !hasLivedSince(&h.Deadline, x.Theirs) && !k.showsAny(x.Theirs)
	}
	return len(h.Clears)+len(h.Deadline.Writes) == 0 && isCollected(&h.Text) && (x.isApart || in.showsAny(x.Mine))
}

// showsAny reports whether the key has a text or a member that a site may have seen. Settled values have no notes.
func (k *key) showsAny(seen ledger.Vector) bool {
	return len(k.partition.horizon.Settled) > 0 || k.loadHead().Text.ShowsAny(seen) || k.hasPlace(func(p *ledger.Place) bool { return p.ShowsAny(seen) })
}

// showsAny reports whether the message has a text or a member that a site has seen.
func (m *keyMessage) showsAny(seen ledger.Vector) bool {
	return m.head.Text.ShowsAny(seen) || m.keepsAny(seen)
}

func hasTombstone(h *ledger.Head) bool {
	return len(h.Clears) > 0 || ledger.Any(h.Text.Writes, ledger.Gone) || ledger.Any(h.Deadline.Writes, ledger.Expired)
}

// isCollected reports whether a place has nothing but the runs that a collected removal has cleared.
func isCollected(p *ledger.Place) bool { return len(p.Writes) == 0 && !p.Counts() }

// hasOnlyRuns reports whether a member has neither a value nor a tombstone, as one that is collected and may have been counted anew.
func hasOnlyRuns(p *ledger.Place) bool {
	return !slices.ContainsFunc(p.Writes, func(w ledger.Write) bool { return w.State != ledger.Retimed || !p.Counts() })
}

// outliveMember applies the rules to a member before its join. It returns the meeting for that, nil if the member stays as it is.
func (k *key) outliveMember(mine, theirs *ledger.Place, x *meeting) *meeting {
	switch {
	case !x.isBehind && !x.isApart:
	case x.isApart && theirs.IsZero() && k.isRetimedUnseen(mine, x.Theirs):
		return nil
	case hasOnlyRuns(theirs) && k.mayHaveExpired(mine, ledger.Retimed, x):
		rescuing := *x
		rescuing.rescues = true
		return &rescuing
	case x.isApart && hasOnlyRuns(mine) && k.isRetimedUnseen(theirs, x.Mine) && (!mine.Counts() || k.replacesDeadline(theirs, ledger.Retimed, x.Mine)):
		anew := *x
		anew.Mine, anew.revives = nil, true
		return &anew
	}
	return x
}

// revive gives a joined counter the value that the sender shows, and what its next life here has added. A value that was set here stays.
func (k *key) revive(c *change, mine, theirs *ledger.Place, show func(*ledger.Place) ledger.Value, x *meeting) {
	if len(mine.Runs) == 0 || slices.ContainsFunc(mine.Writes, func(w ledger.Write) bool { return w.State == ledger.Holds && !x.Theirs.Has(w.Dot) }) {
		return
	}
	if c.was.Exists {
		theirs = mine.ClearedAs(theirs)
	}
	if v := show(theirs); v.Exists && !c.is.Equal(v) {
		mine.Set(ledger.Write{Dot: k.ownDot(c.name), Value: v.Bytes, Deadline: v.Deadline})
		c.is = v
	}
}
