package ledger

import "slices"

// A place keeps the dots of what it shows for as long as it shows that. The rest goes once the place is stable.

// Trim removes from a stable place what it does not show, and reports whether there was any. A run that no longer counts stays if its site
// is away, because that site may continue the run without having seen its removal.
func (p *Place) Trim(rule Rule, isAway func(site uint8) bool) (trimmed bool) {
	items := len(p.Writes) + len(p.Runs)
	p.Runs = slices.DeleteFunc(p.Runs, func(r Run) bool { return !r.counts() && !isAway(r.Last.Site()) })
	if len(p.Writes) != 1 || p.Writes[0].State > Shown {
		p.trimWrites(rule)
	}
	return len(p.Writes)+len(p.Runs) < items
}

// trimWrites keeps the latest write that shows what all of them do, and its deadline. Where the rule unites writes, there may be none.
func (p *Place) trimWrites(rule Rule) {
	shown, winner, timed := rule(p.Writes), -1, -1
	if Any(p.Writes, Retimed) {
		if winner = latestValue(p.Writes); winner >= 0 || p.Counts() {
			timed = longestRetiming(p.Writes, winner)
		}
	} else if shown.Exists {
		for i := range p.Writes {
			if rule(p.Writes[i:i+1]).Equal(shown) && (winner < 0 || p.Writes[i].Dot.Later(p.Writes[winner].Dot)) {
				winner = i
			}
		}
		if winner < 0 {
			return
		}
	}
	kept := p.Writes[:0]
	for i, w := range p.Writes {
		if i == winner || i == timed {
			kept = append(kept, w)
		}
	}
	p.Writes = kept
}

// FoldedRunsMin is how many runs it takes to fold them. A removal at a site that has seen only some of the folded runs, as a site
// with an old backup has, takes back only the first of them.
const FoldedRunsMin = 8

// Fold joins the runs that the starts of one site have left, if there are many. They must be closed, and should be stable. The result is
// the first run, continued up to the last.
func (p *Place) Fold(foldable func(last Dot) bool) {
	if len(p.Runs) < FoldedRunsMin {
		return
	}
	var counting []Run
	rest := slices.DeleteFunc(slices.Clone(p.Runs), func(r Run) bool {
		folds := r.Last != Settled && foldable(r.Last)
		if folds && r.counts() {
			counting = append(counting, r)
		}
		return folds
	})
	if len(p.Runs)-len(rest) < FoldedRunsMin {
		return
	}
	if p.Runs = rest; len(counting) == 0 {
		return
	}
	slices.SortFunc(counting, func(a, b Run) int { return int(a.Last.Number()) - int(b.Last.Number()) })
	folded := counting[0]
	for _, r := range counting[1:] {
		folded.Last, folded.Total = r.Last, folded.Total.Plus(r.Total).Minus(r.Gone)
	}
	p.Runs = append(p.Runs, folded)
}

// clearFolded clears each run whose last addition another place has cleared as a part of another run. That place has yet to be folded.
func (p *Place) clearFolded(other *Place) {
	for i := range p.Runs {
		r := &p.Runs[i]
		if r.Last != Settled && slices.ContainsFunc(other.Runs, func(o Run) bool { return o.Cleared == r.Last && o.First != r.First }) {
			r.Cleared, r.Gone = r.Last, r.Total
		}
	}
}
