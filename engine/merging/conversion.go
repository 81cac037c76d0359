package merging

import (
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
//  2. They yield to each write and removal that a peer has made without them.
//  3. A peer that began before, and has collected tombstones, cannot tell what it has removed. Then they are sent to nobody. The same
//     holds if a peer has other changes of this site_id.

// ErrOutdatedConversion is why a link sends nothing.
var ErrOutdatedConversion = errors.New("it had data before this server became a site, so the keys that the server had by then may be an outdated copy: " +
	"start with an empty data_dir, or set site_accept_copy")

func (b *Book) isAdopted(d ledger.Dot) bool {
	return d.Writer() == ledger.WriterOf(b.site, ledger.AdoptingLife)
}

// adoptionIn returns the span of a partition's adopted keys. That leaves the vector once all peers have them.
func (b *Book) adoptionIn(p *partition) (adopted ledger.Span, ok bool) {
	if p.writer.Life() == 0 || p.isAccepted {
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
		return false
	}
	isAhead := func(o *Outlet) bool {
		report, copied := p.report(o.site), b.copied[o.site]
		return report != nil && !report.Seen.Has(adopted.Last) && beganBefore(report.Seen, adopted.After) && (copied == nil || !copied.Has(p.number))
	}
	return b.isOutdated || slices.ContainsFunc(b.outlets, isAhead) || slices.ContainsFunc(b.expected, func(site int) bool { return p.report(uint8(site)) == nil })
}

// yieldAdopted is step 2, for places that are about to be joined. Of two adopted documents the earlier stays, since its site may have edited it.
func (k *key) yieldAdopted(member []byte, mine, theirs *ledger.Place, x *meeting) {
	at := slices.IndexFunc(mine.Writes, func(w ledger.Write) bool {
		return k.isAdopted(w.Dot) && (!x.Theirs.Has(w.Dot) || slices.ContainsFunc(theirs.Writes, func(other ledger.Write) bool { return other.Dot == w.Dot }))
	})
	if at < 0 || k.partition.isAccepted || member != nil && !isRoot(member) && kindOf(member).Type().Level >= documentLevel {
		return
	}
	adopted := mine.Writes[at]
	wins := func(w ledger.Write) bool {
		switch {
		case x.Mine.Has(w.Dot) || isExpiry(w) || w.State == ledger.Expired:
			return false
		case w.Dot.Writer().Life() == ledger.AdoptingLife:
			return member != nil && isRoot(member) && adopted.Dot.Later(w.Dot)
		}
		unites := member == nil && hyperloglog.IsSketch(w.Value) || member != nil && kindOf(member).Approximate
		return w.State == ledger.Gone || !unites
	}
	isCleared := member != nil && k.headLoaded && !x.Mine.HasAll(k.head.Clears) && !ledger.Any(k.head.Deadline.Writes, ledger.Expired)
	switch {
	case !isCleared && !slices.ContainsFunc(theirs.Writes, wins):
	case mine == &k.head.Text || member != nil && kindOf(member).Counter: // a removal would win over a HyperLogLog, or another adopted document
		mine.Withdraw(k.ownDot(member), func(w ledger.Write) bool { return w.Dot == adopted.Dot })
	default:
		mine.Writes[at] = ledger.Write{Dot: k.ownDot(member), State: ledger.Gone}
	}
}

// isOutdatedConversion is step 3, for a peer with a vector and a floor.
func (b *Book) isOutdatedConversion(p *partition, theirs, floor ledger.Vector) bool {
	adopted, ok := b.adoptionIn(p)
	return ok && !theirs.Has(adopted.Last) && (theirs.Last(b.site) > 0 || len(floor) > 0 && beganBefore(theirs, adopted.Last.Number()))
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
