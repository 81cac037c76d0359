package engine

import "hyperkv/resp"

// Sites are the other sites of a server that is one. Safe for concurrent use; no method blocks.
type Sites interface {
	Status() SiteStatus
	// Pause ends all links with a site and refuses new ones, or lets them be made again.
	Pause(site int, paused bool) error
}

// SiteStatus is how a site was a moment ago, as far as this server has its shards.
type SiteStatus struct {
	Site  int
	Facts []Fact
	Peers []PeerStatus
}

// A Fact is a number for INFO and metrics. It only grows if its name ends with _total.
type Fact struct {
	Name, Help string
	Value      int64
}

// PeerStatus is how another site is.
type PeerStatus struct {
	Site int
	// State is connected, connecting, paused, no-room, full, left-behind or unknown, and Trouble why the last link has ended or
	// could not be made.
	State, Trouble string
	Facts          []Fact
}

// SetSites says which there are.
func (e *Engine) SetSites(s Sites) { e.sites.Store(&s) }

// Sites are nil for a server that is no site.
func (e *Engine) Sites() Sites {
	if s := e.sites.Load(); s != nil {
		return *s
	}
	return nil
}

// RefuseWritesOfSite refuses the writes of clients, which would reach no other site, until it is called with nil.
func (e *Engine) RefuseWritesOfSite(why error) {
	var refusal *resp.Error
	if why != nil {
		refusal = new(resp.Error("MISCONF " + why.Error()))
	}
	e.siteRefusal.Store(refusal)
}
