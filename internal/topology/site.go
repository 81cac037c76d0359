package topology

import (
	"errors"
	"fmt"

	"hyperkv/internal/slot"
)

// A Site says which one the cluster is among several; the zero ID is none. It follows the cards of the nodes once
// these all say the same, so that it can be changed by starting one node after the other.
type Site struct {
	ID int `json:"id"`
	// Since is the epoch from which on that is so. A ledger of another time misses changes.
	Since uint64 `json:"since"`
}

// IsCopy reports whether the cluster has the data of a site without its CRDT metadata: it was a site, or was bootstrapped from one.
func (s Site) IsCopy() bool { return s.ID == 0 && s.Since != 0 }

// WantedSite is the ID on the cards of the nodes that stay, if they agree.
func (t *Topology) WantedSite() (id int, agreed bool) {
	for _, n := range t.Nodes {
		switch {
		case n.Leaving:
		case agreed && n.Site != id:
			return 0, false
		default:
			id, agreed = n.Site, true
		}
	}
	return id, agreed
}

// AdmitsSite says why a node with a site_id cannot be one of the cluster.
func (t *Topology) AdmitsSite(id int) error {
	switch _, split := t.firstSplit(); {
	case id == 0:
	case t.Site.ID != 0 && t.Site.ID != id:
		return fmt.Errorf("site_id is %d on this node, and its cluster is site %d: for another number, first start all nodes without any", id, t.Site.ID)
	case t.Rules.CrossSlot && split:
		return errors.New("site_id: a cluster with cluster_allow_cross_slot can only become a site if its cluster_shards are a power of two")
	}
	return nil
}

// followCards takes a step towards the site that the nodes want, and says whether there was one to take.
func (t *Topology) followCards() (changed bool) {
	id, agreed := t.WantedSite()
	if !agreed || id == t.Site.ID || t.Move != nil || t.Resharding != 0 || t.Heir != "" || t.AdmitsSite(id) != nil {
		return false
	}
	if m, split := t.firstSplit(); split && id != 0 {
		return t.BeginMove(m.Slots, m.To) == nil
	}
	t.Site = Site{id, t.Epoch}
	return true
}

// firstSplit finds a partition whose slots several shards have, and a move that brings some of them together.
func (t *Topology) firstSplit() (m Move, found bool) {
	for run, shard := range t.Table().Runs() {
		if whole := run.WholePartitions(); whole.First != run.First {
			m.Slots = slot.Range{First: run.First, Last: min(run.Last, whole.First+slot.PartitionSlots-1)}
			return m, true
		}
		m.To = shard
	}
	return m, false
}
