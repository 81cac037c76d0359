package merging

import (
	"fmt"

	"hyperkv/shard/ledger"
)

// takeOffer asks for a partition whose tombstones the other site has collected without this one.
func (in *Inlet) takeOffer(p *partition) {
	if !p.seen.Covers(in.message.horizon.Floor) && in.takesFirst(p) && !in.wasRefused(p) {
		in.miss(p)
	}
}

func (in *Inlet) miss(p *partition) {
	if p.awaited == nil {
		p.awaited, p.awaitedFrom = in, ledger.Bound{}
		in.awaitedCount.Add(1)
		in.missed.waiting.Add(p.number)
	}
}

// endWait is called when a partition has come whole, or will not.
func (in *Inlet) endWait(p *partition) {
	p.awaited = nil
	in.awaitedCount.Add(-1)
	in.healing.Remove(p.number)
	in.keys.remove(p.number, ledger.AllRanges)
}

// isOvertaken reports whether a whole partition lacks the floor only because it was long on its way. Meanwhile a third
// site has brought what this site asked for, or the sender has reported more. Otherwise each has collected without the other.
func (in *Inlet) isOvertaken(p *partition) bool {
	report := p.report(in.site)
	return p.seen.Covers(in.message.horizon.Floor) || report != nil && report.Seen.Covers(p.horizon.Floor)
}

// takeWhole takes all keys of a partition, or of some of its ranges.
func (in *Inlet) takeWhole(r *ledger.Reader, p *partition, token uint64) error {
	b, m := in.book, &in.message
	if p.awaited != in || p.awaitedFrom != m.ranges.From || in.missed.waiting.Has(p.number) || in.search != nil && in.search.whole.Has(p.number) {
		if m.ranges.From.IsZero() || !in.skips(p) {
			return fmt.Errorf("it has sent all of partition %d without being asked", p.number)
		}
		for in.next(r) { // of a pass that was given up
		}
		return nil
	}
	p.awaitedFrom = m.ranges.To
	mine := in.keys.take(nil, p.number, m.ranges, nil)
	if !in.canTakeWhole(*r, p) {
		in.fallBehind(r, p)
		in.endWait(p)
		return nil
	}
	if in.refuses(r, p, mine) {
		if m.ranges.To == ledger.End {
			in.endWait(p)
		}
		return nil
	}
	x := meeting{Meeting: in.meet(p), whole: true, level: in.level}
	x.keepsOwn = in.healing.Has(p.number) && b.site < in.site && !in.behind.Has(p.number) && p.seen.Covers(m.seen)
	x.healing = in.healing.Has(p.number) || in.behind.Has(p.number) && p.seen.Covers(m.horizon.Floor)
	if !m.seen.Covers(p.horizon.Floor) && (x.healing || !in.takesFirst(p) || in.isOvertaken(p)) {
		return ErrStale
	}
	if x.rejoin = rejoinOf(x.Mine, p, m); x.isBehind { // what was stable for some sites has concurrent changes at the others
		p.progress.Withdraw()
		if p.horizon.Stable = nil; x.isApart {
			m.horizon.Stable = nil
		}
	}
	if x.missedSettled && !m.ranges.IsAll() {
		x.standIn = standInFor(x.settled)
	}
	in.joinWhole(r, p, mine, x)
	if m.ranges.To == ledger.End {
		if in.endWait(p); !in.refused.partitions.Has(p.number) {
			in.behind.Remove(p.number)
		}
		b.counts.Transfers++
		b.sweeps.wanted = true
	}
	in.finish(p)
	p.expose() // any key may have got settled content, which has no notes
	in.hear(p, token)
	return nil
}

// joinWhole joins the keys of the message, and those of mine that the other site does not have.
func (in *Inlet) joinWhole(r *ledger.Reader, p *partition, mine takenNames, x meeting) {
	join := func(n named, theirs *keyMessage) {
		k := in.book.open(n.database, n.key, p)
		if in.meetKey(k, &x); len(p.ahead) > 0 {
			x.rejoin = rejoinOf(x.Mine, p, &in.message)
		}
		in.mergeOrReplace(k, theirs, x)
		in.book.runner.CompactUnit()
	}
	var lacking keyMessage
	for more := true; more; {
		more = in.next(r)
		for ; len(mine.refs) > 0; mine.refs = mine.refs[1:] {
			n, order := mine.name(mine.refs[0]), -1
			if more {
				order = compareKeys(n, in.key.named)
			}
			if order > 0 {
				break
			}
			if order < 0 {
				join(n, &lacking)
			}
		}
		if more {
			join(in.key.named, &in.key)
		}
	}
}
