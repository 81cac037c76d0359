package merging

import (
	"slices"

	"hyperkv/shard/ledger"
)

// Tombstones grow without bound while a site is away, but the dots of live values are bounded by the data. So sites that have the memory
// leave a peer behind in this way:
//
//  1. The horizon goes on waiting for the peer, and live values retain their dots.
//  2. A second horizon advances without the peer. Sweeps remove the tombstones behind that horizon.
//  3. Its floor joins the first horizon's, so the peer has to take the partition whole. A value that the peer has, and that the others
//     have seen and lack, is removed without a tombstone.
//
// The peer's changes then merge by their dots, like any concurrent writes. All connected sites must retain or none: a site that retains
// closes no runs, so no other site could settle its changes.

// retention is what a Book keeps for the peers that it has left behind.
type retention struct {
	isOn bool
	// absent are the sites that are left behind.
	absent []uint8
	// swept is what the last sweep has retained, and sweeping what the present one has so far.
	swept, sweeping retainedCount
	// bytes is the size of the ledger's notes after the last sweep.
	bytes int64
}

// A retainedCount counts notes, and the entries of the ledger that they lie in.
type retainedCount struct {
	notes, entries int
	lastMembers    named // the key whose members were counted last
}

func (c *retainedCount) add(n *noted) {
	switch c.notes++; {
	case n.member == nil:
		c.entries++
	case c.lastMembers.key == nil || compareKeys(c.lastMembers, n.named) != 0:
		c.entries++
		c.lastMembers = named{database: n.database, key: append([]byte{}, n.key...)}
	}
}

// follow takes in which peers are left behind, and reports whether that turns the retention on.
func (r *retention) follow(peers []Peer) (begins bool) {
	wasOn := r.isOn
	r.isOn, r.absent = false, r.absent[:0]
	for _, peer := range peers {
		if peer.LeftBehind {
			r.isOn, r.absent = r.isOn || peer.RetainsDots, append(r.absent, uint8(peer.Site))
		}
	}
	if !r.isOn {
		r.swept, r.sweeping = retainedCount{}, retainedCount{}
	}
	return r.isOn && !wasOn
}

// advanceTombstones is steps 2 and 3, given the reports of all peers.
func (b *Book) advanceTombstones(p *partition, reports []ledger.Report) {
	if !b.retention.isOn {
		p.tombstones.progress.Withdraw()
		return
	}
	var present []ledger.Report
	for _, r := range reports {
		if !slices.Contains(b.retention.absent, r.Site) {
			r.Closed = r.Seen // whoever continues a run has seen its removal, and sends that along
			present = append(present, r)
		}
	}
	if t := &p.tombstones; t.progress.Advance(&t.horizon, b.site, p.seen, present) {
		p.horizon.Floor.AddAll(t.horizon.Floor)
		b.risen(p)
	}
}

// isCollected reports whether the partition has no changes that wait for a horizon, but those retained for absent sites.
func (b *Book) isCollected(p *partition) bool {
	return p.horizon.Settled.Covers(p.seen) || b.retention.isOn && p.tombstones.horizon.Settled.Covers(p.seen)
}

// sweeps reports whether a note that is not settled goes by step 2, and counts it if it stays by step 1.
func (r *retention) sweeps(p *partition, n *noted) bool {
	if !r.isOn || !n.within(p.tombstones.horizon.Settled) {
		return false
	}
	if n.member == nil && r.isTombstone(&n.head.Text) && r.isTombstone(&n.head.Deadline) || n.member != nil && r.isTombstone(&n.place) {
		return true
	}
	r.sweeping.add(n)
	return false
}

func (r *retention) endSweep(bytes int64) {
	r.swept, r.sweeping, r.bytes = r.sweeping, retainedCount{}, bytes
}

// isTombstone reports whether a place has only removals, and no run that an absent site may continue.
func (r *retention) isTombstone(p *ledger.Place) bool {
	return !ledger.Any(p.Writes, ledger.Holds) && !ledger.Any(p.Writes, ledger.Shown) && !p.Counts() &&
		!slices.ContainsFunc(p.Runs, func(run ledger.Run) bool { return slices.Contains(r.absent, run.Last.Site()) })
}

// Each sweep meets all retained notes again. So a sweep waits one step for each retainedPerStep of them, or until the ledger has grown by
// 1/retainedGrowthParts.
const retainedPerStep, retainedGrowthParts = 20_000, 8

func (b *Book) retentionDelaysSweep() bool {
	r := &b.retention
	return b.sweepSteps < r.swept.notes/retainedPerStep && b.Status().UnsettledBytes < r.bytes+r.bytes/retainedGrowthParts
}
