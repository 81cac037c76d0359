package archiving

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/quantity"
	"hyperkv/persist/archive"
)

// Prune removes the chains that need not be kept; with dryRun it only says which.
func (p *Place) Prune(ctx context.Context, keep archive.Retention, dryRun bool) error {
	if dryRun {
		a, err := p.open(ctx)
		if err == nil {
			now := time.Now()
			p.sayExpired(keep.Expired(a.Chains, now), "would be removed")
			p.sayProtected(keep, a.Chains, now)
		}
		return err
	}
	e, err := archive.Edit(ctx, p.Store, p.Key, false)
	if err != nil {
		return err
	}
	if err = e.Sweep(ctx); err == nil {
		err = label(ctx, e)
	}
	if err == nil {
		err = p.prune(ctx, e, keep)
	}
	if err = errors.Join(err, e.Close(ctx)); err == nil {
		p.say("%s has %s", p.Store, quantity.Of(uint64(len(e.Catalog().Chains)), "backup"))
	}
	return err
}

// prune takes them out of the catalog before it deletes anything.
func (p *Place) prune(ctx context.Context, e *archive.Editor, keep archive.Retention) error {
	now := time.Now()
	expired := keep.Expired(e.Catalog().Chains, now)
	p.sayProtected(keep, e.Catalog().Chains, now)
	if len(expired) == 0 {
		return nil
	}
	goes := map[int]bool{}
	for _, c := range expired {
		goes[c.Number] = true
	}
	err := e.Update(ctx, func(c *archive.Catalog) {
		c.Chains = slices.DeleteFunc(c.Chains, func(chain archive.Chain) bool { return goes[chain.Number] })
	})
	if err != nil {
		return err
	}
	p.sayExpired(expired, "is removed")
	return e.Sweep(ctx)
}

// sayProtected names the chains that stay only because they are protected, and the command that removes them.
func (p *Place) sayProtected(keep archive.Retention, chains []archive.Chain, now time.Time) {
	expired := keep.Expired(chains, now)
	keep.PruneProtected = true
	var others []string
	protected := false
	for _, c := range keep.Expired(chains, now) {
		switch {
		case slices.ContainsFunc(expired, func(gone archive.Chain) bool { return gone.Number == c.Number }):
			continue
		case c.Dataset != chains[len(chains)-1].Dataset:
			others = append(others, strconv.Itoa(c.Number))
		case chains[len(chains)-1].Empty:
			p.say("warning: backup %d is protected, because the later ones have no keys", c.Number)
		default: // the backups of other datasets do not count against it
			continue
		}
		protected = true
	}
	if len(others) > 0 {
		p.say("note: retention leaves %s of other datasets alone: %s", quantity.Of(uint64(len(others)), "backup"), strings.Join(others, ", "))
	}
	if !protected {
		return
	}
	var flags []string
	if keep.For > 0 {
		flags = append(flags, "--keep", keep.For.String())
	}
	if keep.Last > 0 {
		flags = append(flags, "--keep-last", strconv.Itoa(keep.Last))
	}
	p.say("to remove protected backups too: %s", p.command("prune", append(flags, "--prune-protected")...))
}

func (p *Place) sayExpired(chains []archive.Chain, fate string) {
	for _, c := range chains {
		p.say("backup %d %s: %s, from %s to %s", c.Number, fate, quantity.Bytes(c.Bytes), second(c.FromMillis()), second(c.ToMillis()))
	}
}
