package merging

import (
	"slices"
	"time"

	"hyperkv/shard/ledger"
)

// Each site expires by its own clock, so a site whose clock is ahead removes nothing at the others. Two sites cannot tell which of
// them is wrong, and need not:
//
//  1. A site receives an expiry whose deadline is more than earlyMillisMax away by its own clock. It rescues the key or member, by
//     writing that again with the same deadline.
//  2. The site that is ahead receives the rescue of its expiry. The age of the rescue is at least how far the site is ahead, and by
//     that lag its shard delays each removal from then on. Its clients still see no key beyond its deadline.
//  3. The age of each later change of the slower site is such a bound too. So the lag ends when the clocks agree again.
//
// A write to a key that is overdue by its site's clock begins a new life of the key, which step 1 leaves alone. A site below dotsLevel
// lacks step 2, and would expire a rescued key again and again, so its expiries stand.

// earlyMillisMax is how early an expiry may come, and how far a clock may be ahead without a lag.
const earlyMillisMax = 1000

// isEarlyExpiry reports whether the joined place of a key's deadline, or of a member, has nothing but early expiries by a deadline
// that the data has here.
func (k *key) isEarlyExpiry(p *ledger.Place, deadline int64, x *meeting) bool {
	// A rescue that is dated after the deadline would be a late write. Dots stay ahead of a clock that was set back.
	if deadline <= k.runner.Clock+earlyMillisMax || deadline <= lastMillis(x.Mine, k.site)+earlyMillisMax {
		return false
	}
	return len(p.Writes) > 0 && !slices.ContainsFunc(p.Writes, func(w ledger.Write) bool {
		return !k.isExpiryIn(p, w) || w.Deadline != deadline || x.Mine.Has(w.Dot) || k.isOlder(w.Dot.Site())
	})
}

func (k *key) isExpiryIn(p *ledger.Place, w ledger.Write) bool {
	return isExpiry(w) || p == &k.head.Deadline && w.State == ledger.Expired
}

func lastMillis(v ledger.Vector, site uint8) int64 { return ledger.DotOf(0, v.Last(site)).Millis() }

// noteRescue is step 2, for places that are about to be joined.
func (k *key) noteRescue(mine, theirs *ledger.Place, x *meeting) {
	for _, expiry := range mine.Writes {
		if expiry.Deadline == 0 || !k.isExpiryIn(mine, expiry) || expiry.Dot.Site() != k.site || !x.Theirs.Has(expiry.Dot) {
			continue
		}
		for _, w := range theirs.Writes {
			if w.State == ledger.Holds && w.Deadline == expiry.Deadline && !x.Mine.Has(w.Dot) && w.Dot.Millis() < w.Deadline && w.Deadline <= k.runner.Clock {
				k.setLag(w.Dot.Site(), k.runner.Clock-w.Dot.Millis())
			}
		}
	}
}

// reviewLags is step 3.
func (b *Book) reviewLags(x *meeting) {
	for site, lag := range b.lagsMillis {
		if age := b.runner.Clock - lastMillis(x.Theirs, site); age < lag {
			b.setLag(site, age)
		}
	}
}

// dropAbsentLags ends the lags for sites that are left behind or removed.
func (b *Book) dropAbsentLags() {
	for site := range b.lagsMillis {
		if !slices.Contains(b.present, site) {
			b.setLag(site, 0)
		}
	}
}

func (b *Book) setLag(site uint8, millis int64) {
	if millis <= earlyMillisMax {
		delete(b.lagsMillis, site)
	} else {
		if _, lags := b.lagsMillis[site]; !lags {
			b.log.Warn("the clock of another site is behind this one: expired keys keep their memory until that site has reached their TTLs",
				"site", site, "by", time.Duration(millis)*time.Millisecond)
		}
		b.lagsMillis[site] = millis
	}
	var longest int64
	for _, lag := range b.lagsMillis {
		longest = max(longest, lag)
	}
	b.shard.SetExpiryLag(longest)
}

// dueMillis is the time up to which deadlines are due for removal.
func (b *Book) dueMillis() int64 { return b.runner.Clock - b.shard.ExpiryLag() }
