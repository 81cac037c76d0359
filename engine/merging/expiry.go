package merging

import (
	"bytes"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A deadline removes only what was written before it.
//
// A site that has not heard of a deadline may write to the key after that deadline has passed. Such a late write
// begins a new life of the key, without a deadline:
//
//  1. A site that holds an overdue key expires it before it merges or sends it, which removes all that the site had seen.
//  2. After the join, the merge looks for a surviving write that is dated at or after a deadline, and that meets the
//     deadline for the first time: see firstMeeting.
//  3. The merge lifts that deadline by a change of its own site. Every site that finds the pair does so, or the first
//     one that did not would expire the late write everywhere.
//
// A lift is made of writes and runs like any other change, so a site of an earlier release follows it.
//
// skew.go has the rules for clocks that differ. A site that takes a partition whole gives up its expiry of a key whose life the sender has
// made longer (mergeWhole, yieldEarlierLife). It does the same for a key or member (expiredUnseen) with settled values, which have no dates.

// expireBeforeMerge is step 1.
func (k *key) expireBeforeMerge(x *meeting) {
	if k.reviewLags(x); k.expireOverdue() {
		x.Mine = k.seenAt([]byte(x.piece.from))
	}
}

// expireOverdue expires the key, or those of its members whose deadlines have passed, and reports whether there was
// something. So nothing depends on whether the shard's keeper has come first.
func (k *key) expireOverdue() bool {
	c, e := &k.runner, k.shallowEntry()
	if !e.Exists() || k.ignoresLateWrites {
		return false
	}
	passed := func(deadline int64) bool { return deadline != 0 && deadline <= k.dueMillis() }
	whole := passed(e.Deadline())
	if !whole && !passed(e.MemberDeadline()) {
		return false
	}
	// The Book records the expiry as this site's change.
	database, name, hash, now, merging := k.database, k.name, k.reader.FirstHash, c.Now, k.merging
	if c.Now, k.merging = k.dueMillis(), false; whole {
		k.merger.Run(wordPersist) // any write command expires the overdue key that it finds
	} else {
		k.executeWith([][]byte{wordPersist, name}, 1, expireDueMembers)
	}
	c.Now, k.merging = now, merging
	k.openHashed(database, name, hash, k.partition)
	return true
}

func expireDueMembers(c *shard.Call) error {
	key := c.Key()
	c.DB.ExpireDueMembers(c.DB.OpenEntry(key, c.DB.Held(key)))
	return nil
}

// expireBeforeSending expires the overdue keys of a partition that are about to be sent. The receiver would add their
// content to a key that it has given a new life, and later rescue that content from the expiry.
func (o *Outlet) expireBeforeSending(p *partition, ranges ledger.Ranges) {
	b := o.book
	if !o.mayHoldOverdue {
		return
	}
	var overdue []named
	for n := range o.changed.each(p.number, ranges) {
		if at := deadlineOf(b.shallowEntry(n)); at != 0 && at <= b.dueMillis() {
			overdue = append(overdue, named{database: n.database, key: bytes.Clone(n.key)}) // an expiry changes the roll
		}
	}
	for _, n := range overdue {
		b.open(n.database, n.key, p).expireOverdue()
	}
}

// mayHoldOverdue reads the clock for the runner, and reports whether the shard may have a key that is due to be expired.
func (b *Book) mayHoldOverdue() bool {
	b.runner.BeginClient(&b.client, &b.reply)
	for _, db := range b.shard.AllDatabases {
		if at, any := db.NextDeadline(); any && at <= b.dueMillis() {
			return b.shard.Set().ExpiryHeld.Load() == 0
		}
	}
	return false
}

// expiredUnseen reports whether a member has expired here, unknown to a site that has settled a value of the member.
// What is settled has no date any more, so that value may have been written after the deadline.
func expiredUnseen(mine, theirs *ledger.Place, x *meeting) bool {
	return x.whole && len(mine.Writes) == 1 && isExpiry(mine.Writes[0]) && !x.Theirs.Has(mine.Writes[0].Dot) &&
		(slices.ContainsFunc(theirs.Writes, isSettled) || slices.ContainsFunc(theirs.Runs, func(r ledger.Run) bool { return r.Last == ledger.Settled }))
}

// isSettled reports whether a write has lost its dot, because every site has seen the write.
func isSettled(w ledger.Write) bool { return w.Dot == ledger.Settled }

// isExpiry reports whether a write is the removal of a member or text by a deadline.
func isExpiry(w ledger.Write) bool { return w.State == ledger.Gone && w.Deadline != 0 }

// yieldEarlierLife gives up an expiry that the sender has not seen, of a key that this site has written again since.
// The writes of the key's new life stay.
func (k *key) yieldEarlierLife(x *meeting) {
	h := &k.head
	at := slices.IndexFunc(h.Text.Writes, func(w ledger.Write) bool { return isExpiry(w) && !x.Theirs.Has(w.Dot) })
	if at < 0 {
		return
	}
	expiry := h.Text.Writes[at].Dot
	h.Clears = slices.DeleteFunc(h.Clears, func(d ledger.Dot) bool { return d == expiry })
	h.Text.Withdraw(k.ownDot(nil), func(w ledger.Write) bool { return w.Dot == expiry })
	x.Mine, x.revives = nil, true
}

// timesLaterLife reports whether a site had removed or replaced the whole key, at or after a deadline, before it
// wrote a longer one. The longer deadline then belongs to the key's next life, and rescues nothing of the expired life:
// that content was only still on its way.
func (k *key) timesLaterLife(longer ledger.Dot, expiredAt int64) bool {
	between := func(d ledger.Dot) bool {
		return d.Site() == longer.Site() && d.Millis() >= expiredAt && !d.Later(longer)
	}
	return slices.ContainsFunc(k.head.Clears, between) || slices.ContainsFunc(k.head.Text.Writes, func(w ledger.Write) bool { return between(w.Dot) })
}

// outlives reports whether a write of the deadline lets the key live beyond a time.
func outlives(w ledger.Write, millis int64) bool {
	return w.State == ledger.Holds && endsAfter(w, millis)
}

func endsAfter(w ledger.Write, millis int64) bool { return w.Deadline == 0 || w.Deadline > millis }

// rescuesMember reports whether theirs brings an expiry that did not know of a longer life in mine, for which this site answers.
func (k *key) rescuesMember(mine, theirs *ledger.Place, x *meeting) bool {
	return slices.ContainsFunc(theirs.Writes, func(expiry ledger.Write) bool {
		longer, isMarked := expiry.OutlivedBy()
		return isExpiry(expiry) && !x.Mine.Has(expiry.Dot) && (isMarked && k.answersFor(longer, expiry.Dot) || slices.ContainsFunc(mine.Writes, func(w ledger.Write) bool {
			return w.State == ledger.Retimed && k.answersFor(w.Dot, expiry.Dot) && endsAfter(w, k.runner.Clock)
		}))
	})
}

// answersFor reports whether this site is to rescue a longer life from an expiry. That falls to the site which has given the life,
// unless the expiry is that site's own, and later: then it had lost the write.
func (k *key) answersFor(longer, expiry ledger.Dot) bool {
	if longer.Site() == expiry.Site() {
		return expiry.Later(longer)
	}
	return longer.Site() == k.site
}

// A firstMeeting tells which writes meet the writes of a deadline for the first time in this merge. Dates alone would
// not do: where clocks differ, a deadline that has seen a write may lie before the date of that write.
type firstMeeting struct {
	ledger.Meeting
	// newHere and newThere report whether this site, and the sender, lack one of the deadline's writes.
	newHere, newThere bool
}

func (x *meeting) firstMeeting(deadline []ledger.Write) firstMeeting {
	m := firstMeeting{Meeting: x.Meeting}
	for _, w := range deadline {
		m.newHere = m.newHere || !x.Mine.Has(w.Dot) || x.whole && w.Dot == ledger.Settled
		m.newThere = m.newThere || !x.Theirs.Has(w.Dot)
	}
	return m
}

func (m *firstMeeting) includes(write ledger.Dot) bool {
	return m.newHere && !m.Theirs.Has(write) || m.newThere && !m.Mine.Has(write)
}

// liftDeadlines takes from the head each deadline that meets a late write, and reports whether there was one. The
// changes of members must be stored. Deadlines that lose to a longer one are lifted too, since they may win later.
func (k *key) liftDeadlines(is object.Type, x *meeting) (lifted bool) {
	if is == object.None || k.ignoresLateWrites {
		return false
	}
	place := &k.loadHead().Deadline
	if !slices.ContainsFunc(place.Writes, func(w ledger.Write) bool { return w.Deadline != 0 && x.hasChangeSince(w.Deadline) }) {
		return false
	}
	latest := k.latestWriteMillis(is, x.firstMeeting(place.Writes))
	passed := func(w ledger.Write) bool { return w.State == ledger.Holds && !outlives(w, latest) }
	if winner := ledger.Longest(place.Writes).Deadline; (winner == 0 || winner > latest) && !slices.ContainsFunc(place.Writes, passed) {
		return false
	}
	// An expiry stays noted, so that a third site which has given the key a longer life still rescues it.
	place.Writes = slices.DeleteFunc(place.Writes, func(w ledger.Write) bool { return w.State == ledger.Gone || passed(w) })
	place.Writes = append(place.Writes, ledger.Write{Dot: k.ownDot(nil), State: ledger.Gone})
	return true
}

// hasChangeSince reports whether either site has a change of the partition that is dated at or after a time.
func (x *meeting) hasChangeSince(millis int64) bool {
	since := func(s ledger.Span) bool { return s.Last.Millis() >= millis }
	return slices.ContainsFunc(x.Mine, since) || slices.ContainsFunc(x.Theirs, since)
}

// latestWriteMillis is the date of the key's latest surviving write that the meeting includes, 0 if there is none.
func (k *key) latestWriteMillis(is object.Type, m firstMeeting) (latest int64) {
	look := func(p *ledger.Place) {
		for d := range p.Survivors {
			if d.Millis() > latest && m.includes(d) && !k.isOverdueRewrite(d) {
				latest = d.Millis()
			}
		}
	}
	if is == object.String {
		look(&k.head.Text)
		return latest
	}
	for i := range k.changes {
		look(&k.changes[i].place)
	}
	if is == object.JSON { // an edit begins no new life of a document
		k.loadMember(nameRoot, &k.place)
		look(&k.place)
	} else if h, ok := k.members(); ok && m.newHere { // an arriving deadline meets members that the message does not name
		var stored []byte
		h.Each(func(_, value object.Element, _ int64) bool {
			if stored = value.Append(stored[:0]); k.place.Load(stored) == nil {
				look(&k.place)
			}
			return true
		})
	}
	return latest
}

// isOverdueRewrite reports whether a change has given the key a deadline that had already passed, as rewrite does.
// The content that such a change writes is old, whatever its date.
func (k *key) isOverdueRewrite(d ledger.Dot) bool {
	return slices.ContainsFunc(k.head.Deadline.Writes, func(w ledger.Write) bool {
		return w.Dot == d && w.State == ledger.Holds && !outlives(w, d.Millis())
	})
}

// liftSketchExpiry keeps a HyperLogLog that was written after the key had expired elsewhere. By ruleOfStrings the
// removal that the expiry has left would hide it.
func (k *key) liftSketchExpiry(text *change) {
	place := &k.head.Text
	if text.is.Exists || k.ignoresLateWrites {
		return
	}
	var latest int64
	for d := range place.Survivors {
		latest = max(latest, d.Millis())
	}
	earlierExpiry := func(removal ledger.Write) bool {
		if isExpiry(removal) {
			return removal.Deadline <= latest
		}
		return slices.ContainsFunc(k.head.Deadline.Writes, func(w ledger.Write) bool { // as earlier releases record an expiry
			return w.State == ledger.Expired && w.Dot == removal.Dot && w.Deadline <= latest
		})
	}
	if slices.ContainsFunc(place.Writes, earlierExpiry) {
		place.Withdraw(k.ownDot(nil), earlierExpiry)
		text.is, text.touched = place.Show(ruleOfStrings), true
	}
}

// keepLateGroups begins a new, empty stream for consumer groups that were written after their stream had expired elsewhere.
// A group keeps no key alive by itself, so that DEL wins over it. The changes have all members that the key is to have.
func (k *key) keepLateGroups(text *change) {
	var latest int64
	for i := range k.changes {
		if c := &k.changes[i]; c.name[0] == datatype.TagGroup && c.is.Exists {
			for d := range c.place.Survivors {
				latest = max(latest, d.Millis())
			}
		}
	}
	if latest == 0 || k.ignoresLateWrites {
		return
	}
	if is, _ := k.latestForm(text, true); is.id != object.None || !k.lastRemovalIsExpiry(latest) {
		return
	}
	at, found := slices.BinarySearchFunc(k.changes, nameLastID, compareChange)
	if !found {
		added := *k.change(nameLastID)
		k.changes = slices.Insert(k.changes[:len(k.changes)-1], at, added)
	}
	c := &k.changes[at]
	c.place.Set(ledger.Write{Dot: k.ownDot(c.name), Value: datatype.AppendID(nil, object.StreamID{})})
	c.is, c.touched = valueOf(c.name, &c.place), true
}

// lastRemovalIsExpiry reports whether the key has expired at or before a time, and no site has removed it since.
func (k *key) lastRemovalIsExpiry(millis int64) bool {
	h := k.loadHead()
	return slices.ContainsFunc(h.Text.Writes, func(w ledger.Write) bool {
		return isExpiry(w) && w.Deadline <= millis && !slices.ContainsFunc(h.Clears, func(d ledger.Dot) bool { return d.Later(w.Dot) })
	})
}

// liftMemberDeadline applies the rule to a field whose own deadline meets a late increment: the field's value expires
// at once, and the late increments begin a new life. Other late writes replace the deadline together with the value.
func (k *key) liftMemberDeadline(c *change, x *meeting) {
	deadline := c.is.Deadline
	if deadline == 0 || k.ignoresLateWrites {
		return
	}
	m := x.firstMeeting(c.place.Writes)
	for d := range (&ledger.Place{Runs: c.place.Runs}).Survivors {
		if d.Millis() >= deadline && m.includes(d) {
			c.place.RemoveBefore(k.ownDot(c.name), deadline)
			c.is = valueOf(c.name, &c.place)
			return
		}
	}
}
