package merging

import (
	"bytes"
	"slices"

	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A meeting is how the keys of a message are merged.
type meeting struct {
	ledger.Meeting
	// whole says that they come with all that the other site has, and healing that this site should have
	// the same. keepsOwn says that this site's values win then.
	whole, healing, keepsOwn bool
	// cleared says that this site has removed all members of the key, and the other has not seen that.
	cleared bool
	// rescues says that the other site has let the key expire, whose life this one has made longer, or whose time has not come here.
	rescues bool
	// revives says that this site has let it expire, and has collected the tombstone: see outlive.go.
	revives bool
	// level is the feature level of the other site, if the keys come whole.
	level int
	// piece is the members that the message speaks for. varies says that this site's members have seen different dots. See pieces.go.
	piece  piece
	varies bool
	// spared has members that a merge is to leave to the next, and joinedTo is the name before which earlier merges have joined
	// the members that the sender lacks. See joinOwnInParts.
	spared   *keyMessage
	joinedTo string
	// standIn is the dot that settled values are given, 0 unless they need one: see standInFor.
	standIn ledger.Dot
	// rejoin is zero unless the partition is taken whole.
	rejoin
}

// A change is what a merge does to a member, or to the text.
type change struct {
	name  []byte
	place ledger.Place
	// was is what the data shows, and is what it is to show.
	was, is ledger.Value
	// touched says that the place is to be stored.
	touched bool
	packed  []byte // see key.loadMember
	// shownDot is the write that the data shows, of a document's node.
	shownDot ledger.Dot
}

// batchMembers is how many members one command on the ledger has at most.
const batchMembers = 1024

// mergeWhole is merge for a key of a partition that is taken whole.
func (k *key) mergeWhole(in *keyMessage, x meeting) {
	k.expireBeforeMerge(&x)
	if k.takeNewKey(in, &x) {
		return
	}
	lacks := in.key == nil
	outlives := x.isApart && lacks && x.piece.hasHead() && k.entry().Exists() && k.outlivesRemoval(&k.loadHead().Deadline, x.Theirs)
	if x.rescues = k.outlivesCollected(in, &x); !x.rescues && !outlives {
		x.joinedTo = k.joinOwnInParts(in, x)
	}
	h := k.loadHead()
	switch {
	case !x.piece.hasHead():
	case levelOf(typeOf(k.shallowEntry())) > x.level && !in.showsValue():
		x.whole = false // the other site lacks the value because it was never sent it
	case x.healing && k.heal(in, &x):
		return
	case outlives:
		return
	case k.hasCollectedOutlived(in, &x):
		x.Mine, x.revives = nil, true
	case lacks || !in.hasSettledValue() && !k.outlivesRemoval(&in.head.Deadline, x.Mine):
	case ledger.Any(h.Deadline.Writes, ledger.Expired) && !h.Deadline.Within(x.Theirs) && !k.entry().Exists():
		// It has expired here by a deadline that is out of date, or may be.
		h.Reset()
		k.drop(membersTable)
		x.Mine = nil
	default:
		k.yieldEarlierLife(&x)
	}
	x.incoming, x.adopted = in, k.adoptedElements(&x)
	if k.merge(in, x) && x.healing && in.within(x.Mine) {
		k.log.Error("a key has been given what another site has", "database", k.database, "key", shortName(k.name))
	}
}

func shortName(key []byte) string { return string(key[:min(len(key), 128)]) }

// merge joins what another site has of the key, and says whether the data has changed.
func (k *key) merge(in *keyMessage, x meeting) (changed bool) {
	if !x.whole {
		if !x.isDivided() && in.within(x.Mine) {
			return false
		}
		k.expireBeforeMerge(&x)
	}
	if k.missesReissued(in, &x) {
		x.whole, x.Mine = true, nil
	}
	journaled := k.alignForm(in, &x)
	e := k.entry()
	was, deadline := typeOf(e), deadlineOf(e)
	cleared := in.all && (x.isDivided() || !x.Mine.HasAll(in.head.Clears))
	k.changes, k.rest = k.changes[:0], restOf(in, x.Mine)
	text := change{}
	if !x.piece.hasHead() {
		text.was = k.fillText()
		text.is, x.cleared, x.rescues = text.was, !x.Theirs.HasAll(k.head.Clears), k.rescuesKey(&x)
		for _, d := range k.head.Clears { // which may have been relayed without this piece
			k.announce(nil, d, nil, false)
		}
	} else if x.whole || was <= object.String || !in.head.Within(x.Mine) {
		text.was = k.fillText()
		x.cleared = !x.Theirs.HasAll(k.head.Clears)
		x.rescues = k.mergeDeadline(in, &x) || x.rescues
		k.mergeText(&text, in, &x)
		k.liftSketchExpiry(&text)
	}
	for i := range in.members {
		if i%membersAhead == 0 {
			k.prefetchMembers(in.members[i:min(i+membersAhead, len(in.members))])
		}
		if m := &in.members[i]; (x.whole || cleared || !m.place.Within(k.seenBy(m.name, &x))) && !isNested(m.name) && x.piece.has(m.name) {
			k.mergeMember(k.change(m.name), &m.place, &x)
		}
	}
	// Those that it does not have are gone, unless it has not seen them.
	isPiece := x.piece != piece{} || x.joinedTo != ""
	complete := was <= object.String || x.whole || cleared && (x.rescues || was == object.JSON || was == journaled || isPiece || x.varies && len(in.members) > 0 || in.keepsAny(x.Mine))
	if cleared && !complete && k.hasOnlyClearedNotes(x.Theirs) {
		k.drop(membersTable)
	} else if x.whole || cleared {
		var none ledger.Place
		k.piece, k.joinedTo = x.piece, x.joinedTo
		k.extend(complete, func(c *change) {
			if x.spared == nil || x.spared.member(c.name) == nil {
				k.mergeMember(c, &none, &x)
			}
		})
		k.piece, k.joinedTo = piece{}, ""
	}
	wiped := cleared && !complete
	if complete = complete && (!isPiece || was <= object.String || x.piece.hasHead() && !hasDivisibleMembers(was)); wiped {
		k.dropPack()
	}
	if complete || wiped {
		k.keepLateGroups(&text)
	}
	if was == object.Stream && x.isDivided() {
		k.repeatStreamsRemoval()
	}
	is := k.decide(&text, was, complete || wiped)
	if deadline != 0 && is == was && was > object.String && k.headLoaded && !wiped && k.isEmptiedOnlyThere(was, &x) {
		k.head.Deadline.Set(ledger.Write{Dot: k.ownDot(nil), Deadline: deadline})
		text.touched = true
	}
	if k.headLoaded && !k.head.Deadline.IsZero() || x.whole && x.piece.hasHead() {
		deadline = ledger.Longest(k.head.Deadline.Writes).Deadline
	}
	for i := range k.changes {
		if c := &k.changes[i]; c.touched && wiped {
			k.storeMember(c.name, &c.place)
		} else if c.touched {
			k.replaceMember(c.name, &c.place, c.packed)
		}
	}
	if k.liftDeadlines(is, &x) {
		deadline, text.touched = ledger.Longest(k.head.Deadline.Writes).Deadline, true
	}
	if text.touched {
		k.storeHead()
	}
	k.joinJournal(in, &x, journaled, is, (x.whole || cleared) && x.piece.hasHead())
	var plan rootPlan
	if was == object.JSON || is == object.JSON {
		plan = k.planRoot(in, &x, was, is)
	}
	if changed = k.show(&text, was, is, wiped, deadline); is == object.JSON {
		changed = k.mergeInside(in, x, &plan) || changed
	} else if is == object.Stream {
		k.mergeGroups(in, &x)
	}
	if was != object.None && deadline != 0 && x.piece.to == "" && !k.entry().Exists() && !ledger.Any(k.loadHead().Deadline.Writes, ledger.Expired) {
		// Sites have emptied it between them. One that has added to it meanwhile must not keep what is lost here.
		k.head.Deadline.Set(ledger.Write{Dot: k.ownDot(nil), State: ledger.Gone})
		k.storeHead()
	}
	return changed
}

// ownDot is that of a change which this site makes of a member, or of the head, because of a merge.
func (k *key) ownDot(member []byte) ledger.Dot {
	dot := k.dot()
	k.announce(member, dot, nil, true)
	return dot
}

// join joins two places, of a member or the head, and passes on what is new.
func (k *key) join(member []byte, mine, theirs *ledger.Place, rule ledger.Rule, x *meeting) {
	if x.keepsOwn {
		return
	}
	if theirs.IsZero() { // one empty place stands for all that the sender lacks, and the join may write into it
		theirs = new(ledger.Place)
	}
	if x.standIn != 0 && !isInner(member) {
		x.giveStandIn(mine, theirs)
	}
	k.noteRescue(mine, theirs, x)
	k.yieldAdopted(member, mine, theirs, x)
	theirs.Settle(k.partition.horizon.Settled, rule)
	switch {
	case !x.whole:
		k.alignSettled(mine, theirs, x)
	case mine == &k.head.Deadline:
		if !k.keepsSettled(mine, theirs, x) {
			mine.TakeSettled(theirs, x.Meeting)
		}
	default:
		k.takeSettled(member, mine, theirs, rule, x)
		k.withdrawAdoptedNumber(member, mine, theirs, x)
	}
	for d := range theirs.Dots {
		if !x.Mine.Has(d) && (member == nil || !k.headLoaded || !slices.Contains(k.head.Clears, d)) { // all members follow a clear
			k.announce(member, d, nil, false)
		}
	}
	before, m := len(mine.Writes), x.Meeting
	if (x.whole || len(theirs.Writes) > 1) && !x.isApart && !x.healing && mine.Within(x.Theirs) && x.Theirs.HasAll(k.loadHead().Clears) {
		m.Mine = nil // the sender has seen each removal, so a write that is missing here was only trimmed
	}
	if mine.Join(theirs, m); len(mine.Writes) > max(before, 1) {
		k.counts.Conflicts++
	}
	if len(mine.Writes) > 1 {
		k.markOutlived(mine, x)
	}
}

// mergeDeadline says whether this site is to rescue the key.
func (k *key) mergeDeadline(in *keyMessage, x *meeting) (rescues bool) {
	mine, theirs := &k.head.Deadline, &in.head.Deadline
	if x.whole {
		k.fillDeadline()
	} else if theirs.Within(x.Mine) {
		return false
	}
	unseen, isUnseen := k.unseenDeadline(x)
	conflicts, isAnew := k.counts.Conflicts, k.lacksTombstoneOfDeadline(in, x) // the text has the conflicts too
	if k.join(nil, mine, theirs, ledger.Longest, x); isAnew {
		mine.Writes = append(mine.Writes, ledger.Write{Dot: k.ownDot(nil), State: ledger.Gone})
	}
	if k.counts.Conflicts = conflicts; isUnseen {
		k.keepDeadline(unseen)
	}
	at := deadlineOf(k.entry())
	if k.isEarlyExpiry(mine, at, x) {
		mine.Set(ledger.Write{Dot: k.ownDot(nil), Deadline: at})
		return true
	}
	if rescues = k.rescuesKey(x); rescues && at != 0 && !ledger.Any(mine.Writes, ledger.Holds) { // the next life has replaced the longer one
		mine.Writes = append(mine.Writes, ledger.Write{Dot: k.ownDot(nil), Deadline: at})
	}
	return rescues
}

// rescuesKey reports whether the joined deadline has a new expiry, and a longer life for which this site answers.
func (k *key) rescuesKey(x *meeting) bool {
	mine := &k.head.Deadline
	var expiry ledger.Write
	for _, w := range mine.Writes {
		if w.State == ledger.Expired && !x.Mine.Has(w.Dot) && w.Deadline > expiry.Deadline {
			expiry = w
		}
	}
	undoes := func(longer ledger.Dot) bool {
		return k.answersFor(longer, expiry.Dot) && !k.timesLaterLife(longer, expiry.Deadline)
	}
	if longer, isMarked := expiry.OutlivedBy(); isMarked && undoes(longer) {
		return true
	}
	return expiry.Deadline != 0 && slices.ContainsFunc(mine.Writes, func(w ledger.Write) bool { return outlives(w, k.runner.Clock) && undoes(w.Dot) })
}

func (k *key) mergeText(text *change, in *keyMessage, x *meeting) {
	h := &k.head
	for _, d := range in.head.Clears {
		if !x.Mine.Has(d) {
			h.Clears.Add(d)
			k.announce(nil, d, nil, false)
		}
	}
	text.is, text.touched = text.was, x.whole || !in.head.Within(x.Mine)
	if x.whole || !in.head.Text.Within(x.Mine) {
		k.rescueBeforeAdditions(text, &h.Text, &in.head.Text, x)
		k.join(nil, &h.Text, &in.head.Text, ruleOfStrings, x)
		if text.is = h.Text.Show(ruleOfStrings); x.revives {
			k.revive(text, &h.Text, &in.head.Text, func(p *ledger.Place) ledger.Value { return p.Show(ruleOfStrings) }, x)
		}
		k.rescue(text, &h.Text, &in.head.Text, x)
	}
}

// change adds that of a member, as it is here.
func (k *key) change(name []byte) *change {
	k.changes = grow(k.changes)
	c := &k.changes[len(k.changes)-1]
	c.name, c.was, c.touched = name, k.shown(name), false
	if c.is, c.packed = c.was, nil; c.was.Exists {
		c.packed = k.loadMember(name, &c.place)
	} else {
		k.loadNote(name, &c.place)
	}
	if c.place.Fill(c.was, k.partition.horizon.Settled, kindOf(name).Rule); isRoot(name) {
		c.shownDot = winnerOf(&c.place)
	}
	return c
}

func (k *key) mergeMember(c *change, theirs *ledger.Place, x *meeting) {
	if x.varies {
		own := *x
		own.Mine, x = k.seenBy(c.name, x), &own
	}
	if x = k.outliveMember(&c.place, theirs, x); x == nil {
		return
	}
	if expiredUnseen(&c.place, theirs, x) {
		anew := *x
		anew.Mine, x = nil, &anew
		if c.place.Counts() { // the member's next life
			c.place.Withdraw(k.ownDot(c.name), isExpiry)
		} else {
			c.place.Reset()
		}
	}
	if isRoot(c.name) {
		k.joinRoot(c, theirs, x)
	} else {
		if kindOf(c.name).Counter {
			k.rescueBeforeAdditions(c, &c.place, theirs, x)
		}
		k.join(c.name, &c.place, theirs, kindOf(c.name).Rule, x)
	}
	if c.is, c.touched = valueOf(c.name, &c.place), true; x.revives && !isRoot(c.name) {
		k.revive(c, &c.place, theirs, func(p *ledger.Place) ledger.Value { return valueOf(c.name, p) }, x)
	}
	k.replaceByAdopted(c, x)
	k.liftMemberDeadline(c, x)
	k.rescue(c, &c.place, theirs, x)
}

// rescue writes again what another site has only removed because it did not know of a longer life, or because its clock is ahead.
func (k *key) rescue(c *change, mine, theirs *ledger.Place, x *meeting) {
	if (x.rescues || k.rescuesMember(mine, mine, x) || k.isEarlyExpiry(mine, c.was.Deadline, x)) && c.was.Exists && !c.is.Equal(c.was) && !theirs.Adds(x.Mine) {
		mine.Set(ledger.Write{Dot: k.ownDot(c.name), Value: c.was.Bytes, Deadline: c.was.Deadline})
		c.is = c.was
	}
}

// hasOnlyClearedNotes reports whether a site that has removed all members had seen each note for which there is no change.
func (k *key) hasOnlyClearedNotes(seen ledger.Vector) (only bool) {
	h, only := k.members()
	if !only {
		return true
	}
	var name, stored []byte
	h.Each(func(n, value object.Element, _ int64) bool {
		if stored = value.Append(stored[:0]); k.place.Load(stored) != nil || !k.place.Within(seen) {
			name = n.Append(name[:0])
			_, only = slices.BinarySearchFunc(k.changes, name, compareChange)
		}
		return only
	})
	return only
}

// extend adds the changes of all members that the ledger has, or the data too, and calls f with each that is new.
func (k *key) extend(withData bool, f func(*change)) {
	names := slices.DeleteFunc(k.notedNames(nil), isNested)
	if withData {
		names = k.shownNames(names)
	}
	had := len(k.changes)
	for _, name := range sortNames(names) {
		if _, found := slices.BinarySearchFunc(k.changes[:had], name, compareChange); !found {
			f(k.change(name))
		}
	}
	if had > 0 && len(k.changes) > had {
		slices.SortFunc(k.changes, func(a, b change) int { return bytes.Compare(a.name, b.name) })
	}
}

func compareChange(c change, name []byte) int { return bytes.Compare(c.name, name) }
