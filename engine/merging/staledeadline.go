package merging

import (
	"slices"

	"hyperkv/engine/internal/commands/hyperloglog"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A site that was stopped, cut off or restored expires keys by deadlines that others have replaced. That must cost the others nothing:
//
//  1. The expiry stays noted through the key's next life, until it is stable. So a site that has given the key a longer life rescues
//     its content (rescuesKey), beside what the next life has added. The same holds for a field.
//  2. An expiry takes along what was added elsewhere, unless the deadline has a tombstone. A key that was made anew gets that
//     tombstone back if it has been collected.
//  3. A collection that loses its last member to an expiry takes its deadline along, but not where that member has stayed.

// isPendingExpiry reports whether a write of a place is an expiry that some site may not have met.
func (k *key) isPendingExpiry(p *ledger.Place, w ledger.Write) bool {
	return k.isExpiryIn(p, w) && !k.partition.horizon.Stable.Has(w.Dot)
}

// hasPendingExpiry reports whether a member of the key has one.
func (k *key) hasPendingExpiry() bool {
	return k.partition != nil && k.ledgerEntry(membersTable).Exists() && k.hasPlace(func(p *ledger.Place) bool {
		return slices.ContainsFunc(p.Writes, func(w ledger.Write) bool { return k.isPendingExpiry(p, w) })
	})
}

// setDeadline records a write of the key's deadline, with step 1.
func (k *key) setDeadline(n *note, e keyspace.Entry, w ledger.Write) {
	p := &k.loadHead().Deadline
	p.Writes = append(slices.DeleteFunc(p.Writes, func(old ledger.Write) bool {
		return old.State != ledger.Expired || old.Dot == w.Dot || !k.isPendingExpiry(p, old) || !addsToValue(n, e)
	}), w)
}

// markOutlived follows the join of a deadline or a member. It lets an expiry that the sender has yet to meet name the longer life
// which has just arrived, because the next write here is going to replace that.
func (k *key) markOutlived(p *ledger.Place, x *meeting) {
	state := ledger.Retimed
	if p == &k.head.Deadline {
		state = ledger.Holds
	}
	longer := slices.IndexFunc(p.Writes, func(w ledger.Write) bool { return k.isLongerLife(w, state, x.Mine) })
	for i, w := range p.Writes {
		if longer >= 0 && k.isExpiryIn(p, w) && len(w.Value) == 0 && !x.Theirs.Has(w.Dot) {
			p.Writes[i].Value = ledger.AppendDot(nil, p.Writes[longer].Dot)
		}
	}
}

// addsToValue reports whether a command would have kept the content of a key that had not expired.
func addsToValue(n *note, e keyspace.Entry) bool {
	switch {
	case !e.Exists():
		return n.drained
	case n.deed != shard.Replaces || n.counts:
		return true
	case e.IsString():
		return hyperloglog.IsSketch(e.Bytes())
	}
	return n.was == object.None && e.Type() != object.JSON
}

// rescueBeforeAdditions precedes a join in which an expiry that is to be undone comes with increments or a HyperLogLog of the next life.
// The rescue is then concurrent with those, so both count.
func (k *key) rescueBeforeAdditions(c *change, mine, theirs *ledger.Place, x *meeting) {
	if !c.was.Exists || !x.rescues && (len(theirs.Runs) == 0 || !k.rescuesMember(mine, theirs, x)) {
		return
	}
	replaces := func(w ledger.Write) bool {
		return w.State == ledger.Holds && !x.Mine.Has(w.Dot) && !(hyperloglog.IsSketch(w.Value) && hyperloglog.IsSketch(c.was.Bytes))
	}
	if theirs.Adds(x.Mine) && !slices.ContainsFunc(theirs.Writes, replaces) && mine.LosesTo(theirs, x.Theirs) {
		mine.Set(ledger.Write{Dot: k.ownDot(c.name), Value: c.was.Bytes, Deadline: c.was.Deadline})
	}
}

// lacksTombstoneOfDeadline is step 2, before the join. The site that has collected shows nothing that the other has seen.
func (k *key) lacksTombstoneOfDeadline(in *keyMessage, x *meeting) bool {
	mine, theirs := &k.head.Deadline, &in.head.Deadline
	hasExpiryBeyond := func(p *ledger.Place, seen ledger.Vector) bool {
		return slices.ContainsFunc(p.Writes, func(w ledger.Write) bool { return w.State == ledger.Expired && !seen.Has(w.Dot) })
	}
	if x.isBehind && theirs.IsZero() && hasExpiryBeyond(mine, x.Theirs) {
		return in.showsValue() && !in.showsAny(x.Mine)
	}
	return x.isApart && mine.IsZero() && hasExpiryBeyond(theirs, x.Mine) && k.entry().Exists() && !k.showsAny(x.Theirs)
}

// isEmptiedOnlyThere is step 3, for a collection whose deadline and members have been joined.
func (k *key) isEmptiedOnlyThere(was object.Type, x *meeting) bool {
	writes := k.head.Deadline.Writes
	if ledger.Longest(writes).Exists || !slices.ContainsFunc(writes, func(w ledger.Write) bool { return isExpiry(w) && !x.Mine.Has(w.Dot) }) {
		return false
	}
	staying := was.Layout().Len(k.collection(k.database, was), k.reader.Limits(), k.reader.Now)
	for i := range k.changes {
		if c := &k.changes[i]; c.was.Exists && (!c.is.Exists || c.is.Deadline != c.was.Deadline) {
			staying--
		}
	}
	return staying > 0
}
