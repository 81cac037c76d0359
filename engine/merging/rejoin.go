package merging

import (
	"bytes"
	"slices"

	"hyperkv/engine/hyperloglog"
	"hyperkv/engine/internal/datatype"
	"hyperkv/engine/internal/json/document"
	"hyperkv/internal/json/packed"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A site never removes, replaces or rewinds what it has not seen, beyond what a concurrent write may.
//
// A join takes every change to have seen all settled values. That is false for a site that is new, has restarted empty, was restored,
// or was left behind. Such a site sends nothing of a partition until it has taken the partition whole, and in that transfer it decides
// for each settled value of the others whether its own changes had seen the value:
//
//  1. Yes, if the site has seen all that is settled. The others see to that for a site that they leave behind (retain.go).
//  2. No, if the site has seen nothing that is settled.
//  3. Otherwise yes if the key's baseline has the value, and no if it has not (baseline.go).
//  4. Without a baseline, yes only for a string or member that the site has removed by name.
//
// A value that was not seen stays in its place beside the site's change, as the older of two concurrent writes. The place is sent on
// in that form, so all sites agree, also those of earlier releases.

// A rejoin is what a transfer knows of the sender's settled values.
type rejoin struct {
	settled ledger.Vector
	// missed says that this site lacks some of the settled changes, and missedAll that it has none of them.
	missed, missedAll bool
	// incoming is the key that is being merged.
	incoming *keyMessage
	// adopted counts, by their hashes, the elements that a list had before this server became a site.
	adopted map[uint64]int
}

func rejoinOf(seen, settled ledger.Vector) rejoin {
	knowsWriter := func(d ledger.Dot) bool { return seen.Has(ledger.DotOf(d.Writer(), 1)) }
	return rejoin{settled: settled, missed: !seen.Covers(settled),
		missedAll: !slices.ContainsFunc(seen, settled.Has) && !slices.ContainsFunc(settled, knowsWriter)}
}

// takeSettled prepares the join of the text, or of a member, in a transfer.
func (k *key) takeSettled(name []byte, mine, theirs *ledger.Place, rule ledger.Rule, x *meeting) {
	cleared := x.cleared && name != nil
	if !cleared && !x.hasUnseenWrite(mine) {
		mine.ReplaceSettled(theirs, nil)
		return
	}
	settled := theirs.SettledPart()
	switch {
	case settled.IsZero():
	case mine.ShowsAny(x.settled): // which has met this site's change before
		mine.ReplaceSettled(theirs, nil)
	case !x.missed:
	case k.hadSeen(name, mine, &settled, x):
		k.renewRemoval(name, mine, cleared)
	case !x.overrules(mine, &settled, rule):
		mine.ReplaceSettled(theirs, nil)
	}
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

// hadSeen is rules 2 to 4.
func (k *key) hadSeen(name []byte, mine, settled *ledger.Place, x *meeting) bool {
	if len(x.adopted) > 0 && name != nil && name[0] == datatype.TagElement {
		if element := shard.Hash(valueOf(name, settled).Bytes); x.adopted[element] > 0 {
			x.adopted[element]--
			return true
		}
	}
	switch base := k.baseline(); {
	case x.missedAll:
		return false
	case base.isKnown:
		return k.partition.baselines.has(base, k.settledFingerprint(name, settled, x))
	case x.cleared && name != nil:
		return k.isCache && !k.entry().Exists() // a cache may lose a key, but must not serve one that was invalidated
	}
	return slices.ContainsFunc(mine.Writes, k.isOwnRemoval)
}

func (k *key) isOwnRemoval(w ledger.Write) bool {
	return w.State == ledger.Gone && w.Dot.Site() == k.site
}

// settledFingerprint is the fingerprint that a baseline would have of the sender's settled value.
func (k *key) settledFingerprint(name []byte, settled *ledger.Place, x *meeting) uint64 {
	switch {
	case name == nil:
		return fingerprint(nil, settled.Show(ruleOfStrings))
	case name[0] != datatype.TagNode:
		return fingerprint(name, valueOf(name, settled))
	}
	text := valueOf(name, settled).Bytes
	if isContainer(text) && isInner(name) { // the key has the sender's document by now
		if n, _ := k.findNode(name, nil); n.exists {
			return mix(pathSum(name), sumOfNode(&k.document.Document, n.value))
		}
	} else if isContainer(text) {
		text = x.incoming.root().contentText()
	}
	value, err := packed.Parse(nil, text, packed.Exact)
	if err != nil {
		return 0
	}
	return mix(pathSum(name), sumOfNode(new(document.Document), packed.Of(value)))
}

// renewRemoval gives a new dot to a removal that had seen a settled value. Another returning site may have the removal without the
// baseline, and would keep the value.
func (k *key) renewRemoval(name []byte, mine *ledger.Place, cleared bool) {
	if cleared && !slices.Contains(k.head.Clears, k.dot()) {
		k.head.Clears.Add(k.ownDot(nil))
	} else if at := slices.IndexFunc(mine.Writes, k.isOwnRemoval); at >= 0 && !cleared {
		mine.Writes[at].Dot = k.ownDot(name)
	}
}

// adoptedElements returns rejoin.adopted. Those elements replace equal ones, or a server that was no site for a while would double its lists.
func (k *key) adoptedElements(x *meeting) (counts map[uint64]int) {
	if !x.missed || typeOf(k.entry()) != object.List || x.Theirs.Covers(k.loadHead().Clears) {
		return nil
	}
	counts = map[uint64]int{}
	k.eachShown(func(name []byte, v ledger.Value) {
		if ledger.IsAdopted(name[1:]) {
			counts[shard.Hash(v.Bytes)]++
		}
	})
	return counts
}

// unseenDeadline returns the sender's settled deadline, 0 for a lack of one that was written, if this site has changed the key's deadline
// without having seen that.
func (k *key) unseenDeadline(x *meeting) (deadline int64, ok bool) {
	in, mine := x.incoming, &k.head.Deadline
	if in == nil || !x.hasUnseenWrite(mine) || !in.head.Deadline.Within(nil) || !in.showsValue() {
		return 0, false
	}
	deadline = ledger.Longest(in.head.Deadline.Writes).Deadline
	if hasMet := mine.ShowsAny(x.settled); hasMet || !x.missed {
		return deadline, hasMet
	}
	base := k.baseline()
	if x.missedAll {
		base = baseline{isKnown: true}
	}
	if deadline != base.deadline {
		return deadline, true
	}
	settled := in.head.Text.SettledPart()
	text := settled.Show(ruleOfStrings) // which a SET may have written, together with the deadline
	return deadline, text.Exists && !hyperloglog.IsSketch(text.Bytes) && base.isKnown && !k.partition.baselines.has(base, fingerprint(nil, text))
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
	case mine.IsZero() && len(theirs.Writes) > 1 && x.Theirs.Covers(k.loadHead().Clears):
		for _, w := range theirs.Writes {
			if h.Floor.Has(w.Dot) && (w.State != ledger.Holds || mine == &k.head.Deadline) {
				mine.Writes = append(mine.Writes, w)
			}
		}
	}
}

// keepsAny reports whether the message has a member that a site has already, and that has outlived the message's clears.
func (m *keyMessage) keepsAny(seen ledger.Vector) bool {
	return slices.ContainsFunc(m.members, func(m member) bool { return m.place.ShowsAny(seen) })
}

// undeliveredEntries returns, for each consumer group, the first entry that this site has added and lost, and that the sender's group
// is not done with. The site's own group may have passed the entry meanwhile, and other sites leave the delivery to the entry's site.
// A site that began empty may have been the only reader, so there the entries of all sites count.
func (k *key) undeliveredEntries(in *keyMessage, beganEmpty bool) (byGroup map[string][]byte) {
	for i := range in.members {
		group := &in.members[i]
		if group.name[0] != datatype.TagGroup {
			continue
		}
		done := ledger.Greatest(group.place.Writes).Bytes
		at := slices.IndexFunc(k.changes, func(c change) bool {
			isDue := beganEmpty && c.name[0] == datatype.TagEntry || datatype.IsEntryOf(c.name, k.site)
			return isDue && c.is.Exists && !c.was.Exists && bytes.Compare(c.name[1:], done) > 0
		})
		if at >= 0 {
			if byGroup == nil {
				byGroup = map[string][]byte{}
			}
			byGroup[string(group.name[1:])] = k.changes[at].name[1:]
		}
	}
	return byGroup
}
