package linking

import (
	"slices"
	"time"

	"hyperkv/engine/merging"
	"hyperkv/internal/accounts"
)

// Sites retain the dots of live values for a peer that is left behind, and for a newcomer: a site that asks for links before site_peers
// names it. Both take writes that have not seen those values. Package merging needs all connected sites to retain or none, so each
// site's beat names the peers for which it would.

// affordsRetention needs no lock.
func (s *Site) affordsRetention() bool {
	limit := s.engine.MaxMemory()
	return limit == 0 || s.peers.ledgerBytes.Load() < accounts.RetainedMetadata.Of(limit) || s.engine.Shards.Used() < accounts.MetadataRoom.Of(limit)
}

// knock notes that a site has asked for a link, and was refused.
func (ps *peers) knock(site int) {
	defer ps.lock()()
	ps.all[site].knocked = time.Now()
}

// wouldRetain needs mu.
func (ps *peers) wouldRetain(site int) bool {
	p := &ps.all[site]
	isCrowdedOut := p.leftBehind && p.crowdedOut.Equal(p.alive)
	return !ps.lacksMemory.Load() && (ps.counts(site) && !isCrowdedOut || ps.isNewcomer(site))
}

// isNewcomer needs mu. A site that was known before has been removed.
func (ps *peers) isNewcomer(site int) bool {
	p := &ps.all[site]
	return recent(p.knocked) && p.alive.IsZero() && !ps.counts(site)
}

// withRetention returns the sites that count, and the newcomers, as a Book is to treat them.
func (ps *peers) withRetention(counting []merging.Peer) (all []merging.Peer) {
	defer ps.lock()()
	allRetain := func(site int) bool {
		return ps.wouldRetain(site) && !slices.ContainsFunc(counting, func(other merging.Peer) bool {
			p := &ps.all[other.Site]
			return recent(p.heard) && !slices.Contains(p.retainsFor, byte(site))
		})
	}
	for _, p := range counting {
		p.RetainsDots = p.LeftBehind && allRetain(p.Site)
		all = append(all, p)
	}
	for site := range ps.all {
		if ps.isNewcomer(site) && allRetain(site) {
			all = append(all, merging.Peer{Site: site, LeftBehind: true, RetainsDots: true})
		}
	}
	return all
}
