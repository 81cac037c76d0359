package merging

import (
	"slices"

	"hyperkv/shard/ledger"
)

// A Peer is another site.
type Peer struct {
	Site int
	// LeftBehind says that it has been silent for so long that tombstones are collected without it.
	LeftBehind bool
	// IsRelayed says that only other sites hear it.
	IsRelayed bool
}

// Tick lets the links find what is to be said without a change of this site. It is called some times a second.
func (b *Book) Tick(backlogBytes int) {
	b.ticks++
	b.trimScratch()
	b.followPolicy()
	b.backlogBytes = backlogBytes
	for _, o := range b.outlets {
		o.tick()
	}
	for _, in := range b.inlets {
		in.compare()
		in.askWhileBehind()
	}
}

// Advance moves the horizons by one step, as far as the reports of all other sites allow. A change is stable three
// steps after all have it. With a step a second, that is after a log with everysec has made it durable everywhere.
func (b *Book) Advance(peers []Peer) {
	b.countCatchUp()
	b.followPeers(peers)
	b.dropAbsentLags()
	reports, quiet := make([]ledger.Report, len(b.present)), true
	for _, p := range b.mine {
		if p.writer.Life() != 0 && b.hasAllOwnChanges(p, peers) {
			b.beginLifeZero(p)
		}
		if b.markStalledPass(p); b.isStable(p) {
			continue
		}
		for i, site := range b.present {
			known := p.report(site)
			if reports[i] = (ledger.Report{Site: site}); known != nil {
				reports[i] = *known
			}
		}
		closed := slices.Clone(p.progress.Closed)
		if p.progress.Advance(&p.horizon, b.site, p.seen, reports, b.settles) {
			b.risen(p)
		}
		if !slices.Equal(closed, p.progress.Closed) {
			p.closed.AddAll(p.progress.Closed)
			p.news++
		}
		quiet = quiet && p.horizon.Stable.Covers(p.seen)
	}
	b.considerSweep(quiet)
}

// followPeers takes in which peers are present, and whether dots are settled. An older site collects its metadata only by settling, for
// which all sites have to close their runs. That stops while a peer is left behind, so that the peer's changes merge by their dots.
func (b *Book) followPeers(peers []Peer) {
	b.present, b.relayed = b.present[:0], b.relayed[:0]
	for _, peer := range peers {
		if !peer.LeftBehind {
			b.present = append(b.present, uint8(peer.Site))
		}
		if peer.IsRelayed {
			b.relayed = append(b.relayed, uint8(peer.Site))
		}
	}
	b.settles = len(b.present) == len(peers) && (b.levels.seemsOlder && len(peers) > 0 || slices.ContainsFunc(b.present, b.isOlder))
}

// isOlder reports whether a site has named a feature level below dotsLevel.
func (b *Book) isOlder(site uint8) bool {
	named := b.levels.named[site]
	return named != 0 && named < dotsLevel
}

func (b *Book) hasOlderPeer() bool {
	return slices.ContainsFunc(b.levels.peers, func(site int) bool { return b.isOlder(uint8(site)) })
}

// isStable reports whether the horizon of a partition has nothing left to take in.
func (b *Book) isStable(p *partition) bool {
	return p.horizon.Stable.Covers(p.seen) && (!b.settles || p.horizon.Settled.Covers(p.seen) && p.progress.Closed.Covers(p.seen.Of(b.site)))
}

// hasAllOwnChanges reports whether all peers confirm that they have no change of this site that is lost here. A site cannot know that
// without a peer that it has left behind, or before it is given any peers.
func (b *Book) hasAllOwnChanges(p *partition, peers []Peer) bool {
	return len(peers) > 0 && !slices.ContainsFunc(peers, func(peer Peer) bool {
		known := p.report(uint8(peer.Site))
		return known == nil || !p.seen.Covers(known.Seen.Of(b.site)) || b.lacksAdoption(p, known.Seen) ||
			!p.seen.Covers(known.Ahead.Of(b.site)) && !slices.Contains(p.passedBy, known.Site)
	})
}

// beginLifeZero also takes a dot that stands for the site's other lives, so that they leave all vectors.
func (b *Book) beginLifeZero(p *partition) {
	if p.begin(ledger.WriterOf(b.site, 0), b.engine.NowMillis()); p.adoption == delivered {
		p.adoption = undecided // which takes no flag
	}
	if len(p.ahead) > 0 || slices.ContainsFunc(p.seen, func(s ledger.Span) bool { return s.Last.Site() == b.site && s.Last.Writer() != p.writer }) {
		p.nextDot(b.engine.NowMillis())
	}
	b.store(p)
}

// risen is called when the horizon of a partition has.
func (b *Book) risen(p *partition) {
	p.risen++
	p.news++
	b.store(p)
	b.sweeps.wanted = true
}
