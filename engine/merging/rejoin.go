package merging

import (
	"slices"

	"hyperkv/shard/ledger"
)

// A site that is new, has restarted empty, was restored, or was left behind or removed lacks tombstones that the others have collected.
// It sends nothing of a partition until it has taken the partition whole. That transfer is an ordinary join, but for four things:
//
//   - Two sites may each have collected without the other. One takes the other's partition first (Inlet.takesFirst).
//   - The data of a converted server may be a copy of what the others have, and must not be added to that: see conversion.go.
//   - The sender may have collected the tombstone of an expiry that a longer life undoes: see outlive.go.
//   - Values that a release up to 0.6.0 has settled have no dots: see settled.go.

// A rejoin is what a transfer knows of the two sites.
type rejoin struct {
	// isBehind says that this site lacks the sender's floor, and isApart that the sender lacks this site's.
	isBehind, isApart bool
	// settled is that of the sender's horizon, and missedSettled says that this site has seen nothing of it.
	settled       ledger.Vector
	missedSettled bool
	// incoming is the key that is being merged.
	incoming *keyMessage
	// adopted counts, by their hashes, the elements that a list had before this server became a site.
	adopted map[uint64]int
}

// rejoinOf is that of a site which has seen a vector, and takes a whole partition.
func rejoinOf(seen ledger.Vector, p *partition, m *message) rejoin {
	h := &m.horizon
	// Their intersection would not do: a span that is widened reaches into the site's lost past.
	missed := len(h.Settled) > 0 && !slices.ContainsFunc(seen, func(s ledger.Span) bool { return h.Settled.Has(s.Last) }) &&
		!slices.ContainsFunc(h.Settled, func(s ledger.Span) bool { return seen.Has(ledger.DotOf(s.Last.Writer(), s.After+1)) })
	isApart := !m.seen.Covers(p.horizon.Floor) || !m.seen.Covers(p.floorAhead)
	return rejoin{isBehind: !seen.Covers(h.Floor), isApart: isApart, settled: h.Settled, missedSettled: missed}
}

// takesFirst reports whether this site is to take the partition whole, given the sender's last message. If each lacks the other's floor,
// only one may, or each would end with the other's documents. That is the site which lacks settled values, and otherwise the one with the
// higher number. An older site would write all its keys anew, so that is never the one.
func (in *Inlet) takesFirst(p *partition) bool {
	m := &in.message
	if m.seen.Covers(p.horizon.Floor) || in.level < dotsLevel {
		return true
	}
	if lacksTheirs := !p.seen.Covers(m.horizon.Settled); lacksTheirs == m.seen.Covers(p.horizon.Settled) {
		return lacksTheirs
	}
	return in.book.site > in.site
}

// keepsAny reports whether the message has a member that a site has already, and that has outlived the message's clears.
func (m *keyMessage) keepsAny(seen ledger.Vector) bool {
	return slices.ContainsFunc(m.members, func(m member) bool { return m.place.ShowsAny(seen) })
}
