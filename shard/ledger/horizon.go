package ledger

import "slices"

// A Horizon says which metadata of a partition may be missing. A site that has not seen the Floor has to take the partition whole.
type Horizon struct {
	// Stable are the dots that all sites have seen, together with all changes that are concurrent with them. Their tombstones are
	// collected. Why it takes both is told in package crdt.
	Stable Vector
	// Settled are the dots that live values have lost too, as they do at releases up to 0.6.0. A change that has seen the floor has
	// seen all of them, so it replaces all that is settled in a place or none of it.
	Settled Vector
	Floor   Vector
}

// Raise takes in what another horizon has, and says whether that was anything.
func (h *Horizon) Raise(other Horizon) (risen bool) {
	if h.Stable.Covers(other.Stable) && h.Settled.Covers(other.Settled) && h.Floor.Covers(other.Floor) {
		return false
	}
	h.Stable.AddAll(other.Stable)
	h.Settled.AddAll(other.Settled)
	h.Floor.AddAll(other.Floor)
	return true
}

// Narrow undoes the widening of a horizon that a site has seen: it leaves out what the spans have gained. A horizon that the site
// would lack even if its own vector were widened stays as it is.
func (h *Horizon) Narrow(seen Vector) {
	wide := slices.Clone(seen)
	if wide.Widen(); wide.Covers(h.Floor) {
		h.Settled, h.Floor = h.Settled.Intersection(seen), h.Floor.Intersection(seen)
	}
}

// A Report says how far a site is in a partition.
type Report struct {
	Site uint8
	Seen Vector
	// Closed are those of its own dots behind which it continues no Run.
	Closed Vector
	// Ahead are the dots that only some of its ranges have seen.
	Ahead Vector
}

// Progress moves the horizon of a partition.
type Progress struct {
	// Closed is for the site's own Report.
	Closed Vector
	// proposed holds once all have seen its floor.
	proposed Horizon
}

// Advance takes one step, given the last reports of all other sites that count, and says whether the horizon has risen. settles says
// that the site also settles dots, because another site needs that to collect its own metadata.
func (p *Progress) Advance(h *Horizon, site uint8, seen Vector, reports []Report, settles bool) (risen bool) {
	common, floor := slices.Clone(seen), slices.Clone(seen)
	for _, r := range reports {
		common = common.Intersection(r.Seen)
		floor.AddAll(r.Seen)
	}
	if settles {
		p.Closed.AddAll(common.Of(site))
	}
	if !floor.Covers(p.proposed.Floor) { // only a site that no longer counts had those changes, so they may never arrive
		p.Withdraw()
	}
	if !common.Covers(p.proposed.Floor) {
		return false
	}
	risen, p.proposed = h.Raise(p.proposed), Horizon{}
	next := Horizon{Stable: common, Floor: floor}
	if settles {
		next.Settled = closedPart(common, reports)
	}
	if !h.Stable.Covers(next.Stable) || !h.Settled.Covers(next.Settled) {
		p.proposed = next
	}
	return risen
}

// closedPart leaves out the dots of runs that a reporting site may continue.
func closedPart(dots Vector, reports []Report) (closed Vector) {
	for _, s := range dots {
		part := Vector{s}
		if i := slices.IndexFunc(reports, func(r Report) bool { return r.Site == s.Last.Site() }); i >= 0 {
			part = part.Intersection(reports[i].Closed)
		}
		closed.AddAll(part)
	}
	return closed
}

// Withdraw forgets what was proposed, because the reports that it rests on may not be true any more.
func (p *Progress) Withdraw() { p.proposed = Horizon{} }
