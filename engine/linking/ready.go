package linking

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"hyperkv/engine/merging"
)

// A site is not ready while it awaits its first copy from a peer that it reaches. Each desk goes through three stages.
type stage uint8

const (
	// starting lasts until each peer has given a copy or has proved unreachable. A site that has data waits only for startPatience,
	// in which a peer would offer what the site lacks.
	starting stage = iota
	// alone is ready, except while partitions are being taken whole.
	alone
	// established has had its first copy, or has settled data as a first site. It stays ready.
	established
)

const startPatience = time.Second

// A contact is what the last attempt to connect to a peer has found.
type contact uint8

const (
	untried contact = iota
	unreachable
	// answering peers may still refuse links, as they do until their site_peers names this site.
	answering
)

var errCopying = errors.New("the site is receiving its first copy of the data")

// Ready returns why clients are better sent to another site, or nil.
func (s *Site) Ready() error {
	if err := s.whyDuplicate(); err != nil {
		return err
	}
	for _, d := range s.desksNow() {
		d.mu.Lock()
		err := d.unready
		d.mu.Unlock()
		if err != nil {
			return err
		}
	}
	s.wasReady.Store(true)
	return nil
}

// beginStages is called for a new desk, under the turn. A change of leaders makes a node start again only in the middle of a copy.
func (d *Desk) beginStages(configured []int) {
	d.began = time.Now()
	s := d.site
	if err := d.book.Outdated(); err != nil {
		s.refuseAsOutdated(err)
	}
	goesOn := s.hasStarted.Load() || s.wasReady.Load()
	if d.book.IsNew() {
		goesOn = s.hasStarted.Load() && !d.book.HasSettled()
	}
	if s.isNode && goesOn {
		d.stage = alone
	}
	d.reviewStage(configured)
}

// reviewStage needs the turn and mu.
func (d *Desk) reviewStage(configured []int) {
	defer func() { d.book.ExpectCopy(d.unready != nil) }()
	d.book.ExpectReports(slices.DeleteFunc(slices.Clone(configured), func(site int) bool { return d.peer(site).contact == unreachable }))
	if d.unready = nil; d.stage == established {
		return
	}
	if d.status.Awaited > 0 {
		d.unready = errCopying
		return
	}
	b := d.book
	hasCopy := slices.ContainsFunc(configured, b.HasCopyOf)
	hasData := (hasCopy || len(configured) == 0) && b.HasSettled()
	waits := d.stage == starting && (b.IsNew() || time.Since(d.began) < startPatience)
	for _, site := range configured {
		if waits && !b.HasCopyOf(site) && d.expectsCopy(site, hasData) {
			d.unready = fmt.Errorf("the site awaits its first copy of the data from site %d: see CRDT.STATUS", site)
			return
		}
	}
	if hasCopy || hasData {
		b.EndFirstCopy()
	}
	if d.stage = alone; hasData {
		d.stage = established
	}
	if !d.partitions.IsEmpty() {
		d.site.hasStarted.Store(true)
	}
}

// expectsCopy reports whether a starting desk waits for a site. One that refuses links is waited for only until another has given a copy.
func (d *Desk) expectsCopy(site int, hasData bool) bool {
	if _, _, err := d.site.peers.reach(site); err != nil {
		return false
	}
	p := d.peer(site)
	return p.contact == untried || !p.linked.IsEmpty() || p.contact == answering && !hasData
}

// setContact does not wait for the next tick, so that a first site refuses conditional writes for no longer than it must.
func (d *Desk) setContact(site int, c contact) {
	d.mu.Lock()
	p := d.peer(site)
	isFirst := p.contact == untried
	p.contact = c
	d.mu.Unlock()
	if isFirst {
		configured := d.site.peers.configured()
		_ = d.do(func(b *merging.Book) { d.publish(b, nil, configured) })
	}
}
