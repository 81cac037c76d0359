package merging

import (
	"bytes"
	"errors"
	"slices"

	"hyperkv/engine/internal/commands/hyperloglog"
	"hyperkv/engine/internal/datatype"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// The keys that a server has when it becomes a site are adopted (Book.adopt). Nobody knows how old they are: they may be a copy of
// what the others had long ago. So unless the operator has accepted them as new writes:
//
//  1. They are sent only once each peer that can be reached has reported, and this site has the changes of those that began before it.
//     A peer without data would take anything, and pass it on.
//  2. Until all peers have them, they yield to each write that a peer has made without them, and to an earlier conversion. They also yield to
//     the removals of a site that was converted earlier, since only that may have had them.
//  3. A peer that began before, and has collected tombstones, cannot tell what it has removed. Then they are sent to nobody. The same
//     holds if a peer has other changes of this site_id. But the keys are no copy of a peer that has never had anything in most of
//     their partitions, and once a peer has them, a refusal would protect nobody.

// An adoption is what has become of the adopted keys of a partition. It is stored.
type adoption uint8

const (
	undecided adoption = iota
	delivered          // to some peer
	outdated           // by step 3
	accepted           // by site_accept_copy
)

// ErrOutdatedConversion is why a link sends nothing.
var ErrOutdatedConversion = errors.New("another site had data before this server became a site, so this server's keys may be an outdated copy. " +
	"If they are to replace those of the others, start with site_accept_copy; if they can go, with an empty data_dir")

func (b *Book) isAdopted(d ledger.Dot) bool {
	return d.Writer() == ledger.WriterOf(b.site, ledger.AdoptingLife)
}

// adoptionIn returns the span of a partition's adopted keys. That leaves the vector once all peers have them.
func (b *Book) adoptionIn(p *partition) (adopted ledger.Span, ok bool) {
	if p.writer.Life() == 0 || p.adoption == accepted {
		return adopted, false
	}
	for _, s := range p.seen {
		if b.isAdopted(s.Last) {
			return s, true
		}
	}
	return adopted, false
}

// lacksAdoption reports whether a peer with a vector has yet to get them.
func (b *Book) lacksAdoption(p *partition, theirs ledger.Vector) bool {
	adopted, ok := b.adoptionIn(p)
	return ok && !theirs.Has(adopted.Last)
}

func beganBefore(theirs ledger.Vector, number uint64) bool {
	return slices.ContainsFunc(theirs, func(s ledger.Span) bool { return s.After < number })
}

// ExpectReports names the peers of step 1. The Book keeps the slice.
func (b *Book) ExpectReports(sites []int) { b.expected = sites }

// holdsAdoption is step 1, and the consequence of step 3.
func (b *Book) holdsAdoption(p *partition) bool {
	adopted, ok := b.adoptionIn(p)
	if !ok {
		return b.isOutdated
	}
	isAhead := func(o *Outlet) bool {
		report, copied := p.report(o.site), b.copied[o.site]
		return report != nil && !report.Seen.Has(adopted.Last) && beganBefore(report.Seen, adopted.After) && (copied == nil || !copied.Has(p.number))
	}
	return b.isOutdated || slices.ContainsFunc(b.outlets, isAhead) ||
		p.adoption == undecided && slices.ContainsFunc(b.expected, func(site int) bool { return p.report(uint8(site)) == nil })
}

// yieldAdopted is step 2, for places that are about to be joined. The earlier site may have edited even an equal document.
func (k *key) yieldAdopted(member []byte, mine, theirs *ledger.Place, x *meeting) {
	at := slices.IndexFunc(mine.Writes, func(w ledger.Write) bool {
		return k.isAdopted(w.Dot) && (!x.Theirs.Has(w.Dot) || slices.ContainsFunc(theirs.Writes, func(other ledger.Write) bool { return other.Dot == w.Dot }))
	})
	if at < 0 || member != nil && !isRoot(member) && kindOf(member).Type().Level >= documentLevel {
		return
	}
	if _, isUnconfirmed := k.adoptionIn(k.partition); !isUnconfirmed {
		return
	}
	adopted := mine.Writes[at]
	mayHaveHad := slices.ContainsFunc(x.Theirs, func(s ledger.Span) bool {
		return s.Last.Writer().Life() == ledger.AdoptingLife && s.Last.Site() != k.site && adopted.Dot.Later(s.Last)
	})
	wins := func(w ledger.Write) bool {
		switch {
		case x.Mine.Has(w.Dot) || isExpiry(w) || w.State == ledger.Expired:
			return false
		case w.State == ledger.Gone:
			return mayHaveHad
		case w.Dot.Writer().Life() == ledger.AdoptingLife:
			if isEqual := w.Deadline == adopted.Deadline && bytes.Equal(w.Value, adopted.Value); w.Dot.Later(adopted.Dot) || isEqual && !isRoot(member) {
				return false
			}
		}
		unites := member == nil && hyperloglog.IsSketch(w.Value) || member != nil && kindOf(member).Approximate
		return !unites
	}
	isCleared := mayHaveHad && member != nil && k.headLoaded && !x.Mine.HasAll(k.head.Clears) && !ledger.Any(k.head.Deadline.Writes, ledger.Expired)
	switch {
	case !isCleared && !slices.ContainsFunc(theirs.Writes, wins):
	case mine == &k.head.Text || member != nil && kindOf(member).Counter: // a removal would win over a HyperLogLog, or another adopted document
		mine.Withdraw(k.ownDot(member), func(w ledger.Write) bool { return w.Dot == adopted.Dot })
	default:
		mine.Writes[at] = ledger.Write{Dot: k.ownDot(member), State: ledger.Gone}
	}
}

// noteDelivery follows a peer's report.
func (b *Book) noteDelivery(p *partition, theirs ledger.Vector) {
	if adopted, ok := b.adoptionIn(p); ok && p.adoption == undecided && theirs.Has(adopted.Last) {
		p.adoption = delivered
		b.store(p)
	}
}

// judgeAdoption is step 3, after the first reports of a link.
func (o *Outlet) judgeAdoption() error {
	b := o.book
	var suspects []*partition
	all := 0
	for number := range o.partitions.All {
		p := b.partitions[number]
		if adopted, ok := b.adoptionIn(p); ok {
			theirs := p.report(o.site).Seen
			if all++; p.adoption == undecided && (theirs.Last(b.site) > 0 || len(o.peers[number].floor) > 0 && beganBefore(theirs, adopted.Last.Number())) {
				suspects = append(suspects, p)
			}
		}
	}
	if len(suspects) > 0 && 2*len(suspects) >= all {
		b.isOutdated = true
		for _, p := range suspects {
			p.adoption = outdated
			b.store(p)
		}
	}
	return b.Outdated()
}

// Outdated returns ErrOutdatedConversion if step 3 applies, also from an earlier start or under another site_id.
func (b *Book) Outdated() error {
	if b.isOutdated {
		return ErrOutdatedConversion
	}
	return nil
}

// withdrawAdoptedNumber lets a counter of the other sites replace the number that this server had before it became a site.
func (k *key) withdrawAdoptedNumber(member []byte, mine, theirs *ledger.Place, x *meeting) {
	isAdopted := func(w ledger.Write) bool { return k.isAdopted(w.Dot) && !x.Theirs.Has(w.Dot) }
	if x.isBehind && theirs.Counts() && slices.ContainsFunc(mine.Writes, isAdopted) {
		mine.Withdraw(k.ownDot(member), isAdopted)
	}
}

// adoptedElements returns rejoin.adopted.
func (k *key) adoptedElements(x *meeting) (counts map[uint64]int) {
	if !x.isBehind || typeOf(k.entry()) != object.List {
		return nil
	}
	counts = map[uint64]int{}
	var names [][]byte
	k.eachShown(func(name []byte, _ ledger.Value) {
		if ledger.IsAdopted(name[1:]) {
			names = append(names, k.keep(name))
		}
	})
	for _, name := range names {
		if k.loadMember(name, &k.place); !k.place.Within(x.Theirs) && !slices.ContainsFunc(k.place.Writes, func(w ledger.Write) bool { return x.Theirs.Has(w.Dot) }) {
			counts[shard.Hash(k.shown(name).Bytes)]++
		}
	}
	return counts
}

// replaceByAdopted removes an arriving element that equals an adopted one, or a server that was no site for a while would double its lists.
func (k *key) replaceByAdopted(c *change, x *meeting) {
	if len(x.adopted) == 0 || c.name[0] != datatype.TagElement || !c.is.Exists {
		return
	}
	if element := shard.Hash(c.is.Bytes); !c.was.Exists && x.adopted[element] > 0 {
		x.adopted[element]--
		c.place.Set(ledger.Write{Dot: k.ownDot(c.name), State: ledger.Gone})
		c.is = ledger.Value{}
	}
}
