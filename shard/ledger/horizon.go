package ledger

import "slices"

// A Horizon says which dots of a partition are settled. All sites have seen the Floor, and each change that is not
// in the floor has seen all that is Settled. So it replaces all that is settled in a place or none of it, and
// nobody needs those dots any more. Why it takes both is told in package crdt.
type Horizon struct {
	Settled, Floor Vector
}

// Raise takes in what another horizon has, and says whether that was anything.
func (h *Horizon) Raise(other Horizon) (risen bool) {
	if h.Settled.Covers(other.Settled) && h.Floor.Covers(other.Floor) {
		return false
	}
	h.Settled.AddAll(other.Settled)
	h.Floor.AddAll(other.Floor)
	return true
}

// A Report says how far a site is in a partition.
type Report struct {
	Site uint8
	Seen Vector
	// Closed are those of its own dots behind which it continues no Run.
	Closed Vector
	// LeftBehind says that nobody waits for the site any more. Its open runs are not settled all the same.
	LeftBehind bool
}

// Progress moves the horizon of a partition.
type Progress struct {
	// Closed is for the site's own Report.
	Closed Vector
	// proposed holds once all have seen its floor.
	proposed Horizon
}

// Advance takes one step, given the last reports of all other sites, and says whether the horizon has risen.
func (p *Progress) Advance(h *Horizon, site uint8, seen Vector, reports []Report) (risen bool) {
	common, floor := slices.Clone(seen), slices.Clone(seen)
	for _, r := range reports {
		if !r.LeftBehind {
			common = common.intersection(r.Seen)
			floor.AddAll(r.Seen)
		}
	}
	p.Closed.AddAll(common.Of(site))
	if !floor.Covers(p.proposed.Floor) { // only a site that no longer counts had those changes, so they may never arrive
		p.Withdraw()
	}
	if !common.Covers(p.proposed.Floor) {
		return false
	}
	risen, p.proposed = h.Raise(p.proposed), Horizon{}
	var settled Vector
	for _, d := range common {
		if i := slices.IndexFunc(reports, func(r Report) bool { return r.Site == d.Site() }); i >= 0 {
			d = reports[i].Closed.clip(d)
		}
		settled.Add(d)
	}
	if !h.Settled.Covers(settled) {
		p.proposed = Horizon{settled, floor}
	}
	return risen
}

// Withdraw forgets what was proposed, because the reports that it rests on may not be true any more.
func (p *Progress) Withdraw() { p.proposed = Horizon{} }
