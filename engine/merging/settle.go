package merging

import (
	"slices"

	"hyperkv/shard/ledger"
)

// A Peer is another site.
type Peer struct {
	Site int
	// LeftBehind says that it has been silent for so long that changes settle without it.
	LeftBehind bool
	// RetainsDots says that only tombstones go without a site that is left behind: see retain.go.
	RetainsDots bool
}

// Tick lets the links find what is to be said without a change of this site. It is called some times a second.
func (b *Book) Tick(backlogBytes int) {
	b.ticks++
	b.trimScratch()
	b.followPolicy()
	b.backlogBytes = backlogBytes
	b.boundBaselines()
	for _, o := range b.outlets {
		o.tick()
	}
	for _, in := range b.inlets {
		in.compare()
		in.askWhileBehind()
	}
}

// Advance moves the horizons by one step, as far as the reports of all other sites allow. A change is settled three
// steps after all have it. With a step a second, that is after a log with everysec has made it durable everywhere.
func (b *Book) Advance(peers []Peer) {
	b.countCatchUp()
	if b.retention.follow(peers) {
		b.sweepWanted = true
	}
	reports, quiet := make([]ledger.Report, len(peers)), true
	for _, p := range b.mine {
		if p.writer.Life() != 0 && b.hasAllOwnChanges(p, peers) {
			b.beginLifeZero(p)
		}
		if p.horizon.Settled.Covers(p.seen) && p.progress.Closed.Covers(p.seen.Of(b.site)) {
			continue
		}
		for i, peer := range peers {
			known := p.report(uint8(peer.Site))
			if reports[i] = (ledger.Report{Site: uint8(peer.Site)}); known != nil {
				reports[i] = *known
			}
			reports[i].LeftBehind = peer.LeftBehind && !peer.RetainsDots
		}
		closed := slices.Clone(p.progress.Closed)
		if p.progress.Advance(&p.horizon, b.site, p.seen, reports) {
			b.risen(p)
		}
		if !slices.Equal(closed, p.progress.Closed) {
			p.closed.AddAll(p.progress.Closed)
			p.news++
		}
		b.advanceTombstones(p, reports)
		quiet = quiet && b.isCollected(p)
	}
	// A sweep meets all that is not settled too, so with one at each step it would meet each note three times.
	if b.sweepSteps++; b.sweep == nil && b.sweepWanted && (quiet || b.sweepSteps >= 3 && b.isSweepDue()) && !b.retentionDelaysSweep() {
		b.sweep, b.sweepWanted, b.sweepSteps = new(ledgerWalk), false, 0
	}
}

// hasAllOwnChanges reports whether all peers confirm that they have no change of this site that is lost here. A site cannot know that
// without a peer that it has left behind, or before it is given any peers.
func (b *Book) hasAllOwnChanges(p *partition, peers []Peer) bool {
	return len(peers) > 0 && !slices.ContainsFunc(peers, func(peer Peer) bool {
		known := p.report(uint8(peer.Site))
		return known == nil || !p.seen.Covers(known.Seen.Of(b.site))
	})
}

// beginLifeZero also takes a dot that stands for the site's other lives, so that they leave all vectors. A later start may draw
// one of them again, after the loss of its data.
func (b *Book) beginLifeZero(p *partition) {
	p.begin(ledger.WriterOf(b.site, 0))
	if slices.ContainsFunc(p.seen, func(d ledger.Dot) bool { return d.Site() == b.site && d.Writer() != p.writer }) {
		p.nextDot(b.engine.NowMillis())
		b.store(p)
	}
}

// While writes go on, a sweep waits until the entries that it could remove have 1/sweepParts of the size of the data, or for
// sweepStepsMax. Meanwhile keys that are written again and again replace their entries in place.
const sweepParts, sweepStepsMax = 32, 60

func (b *Book) isSweepDue() bool {
	s := b.Status()
	return b.sweepSteps >= sweepStepsMax || s.UnsettledBytes*sweepParts > b.reader.DataBytes()-s.Bytes
}

// risen is called when the horizon of a partition has.
func (b *Book) risen(p *partition) {
	p.risen++
	p.news++
	b.store(p)
	b.sweepWanted = true
}

// Sweep removes some of what is settled from the ledger, and says whether there is more.
func (b *Book) Sweep() (more bool) {
	if b.sweep == nil {
		return false
	}
	if b.sweep.step(b, func(p *partition, n *noted) { n.forgotten = n.within(p.horizon.Settled) || b.retention.sweeps(p, n) }) {
		return true
	}
	b.sweep = nil
	b.shard.DropLedger(false)
	b.retention.endSweep(b.Status().UnsettledBytes)
	return false
}
