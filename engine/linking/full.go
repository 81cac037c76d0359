package linking

import (
	"time"

	"hyperkv/internal/accounts"
)

// A site without room refuses changes (merging/full.go), and says so in its beats. It is heard, but holds up the collection of tombstones
// like a silent one.

// refusalStands is how long a refusal is reported after a link has last had it. That outlasts the pause between two links.
const refusalStands = 3 * retryMax

// noteRefusal is called at each tick of a link that refuses changes for lack of room.
func (ps *peers) noteRefusal(site int, cause error) {
	defer ps.lock()()
	p := &ps.all[site]
	if !p.isRefused() {
		ps.log.Warn("changes of another site wait until this site has room", "site", site, "err", cause)
	}
	p.refusal, p.refusedAt = cause, time.Now()
}

// isRefused reports whether this site lacks room for the peer's changes.
func (p *peer) isRefused() bool { return time.Since(p.refusedAt) < refusalStands }

// noteFull takes a beat in which the peer lacks room for this site's changes.
func (p *peer) noteFull(now time.Time) {
	if !recent(p.fullAt) {
		p.fullSince = now
	}
	p.fullAt = now
}

// isStuck reports whether a full site is to be left behind, before its tombstones fill this site too. That needs no majority, since the
// site hears this one. But two full sites must not leave each other.
func (ps *peers) isStuck(site int, patience time.Duration) bool {
	p := &ps.all[site]
	if !recent(p.fullAt) || patience == 0 || p.isRefused() && site < ps.site {
		return false
	}
	share := accounts.CacheMetadata.Of(ps.params.Int("maxmemory")) / 2
	return p.leftBehind || time.Since(p.fullSince) > patience || share > 0 && ps.ledgerBytes.Load() > share
}
