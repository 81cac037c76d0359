package archiving

import (
	"context"
	"errors"
	"slices"
	"time"

	"hyperkv/internal/quantity"
	"hyperkv/persist/archive"
)

// Prune removes the chains that need not be kept; with dryRun it only says which.
func (p *Place) Prune(ctx context.Context, keep archive.Retention, dryRun bool) error {
	if dryRun {
		a, err := archive.Open(ctx, p.Store, p.Key)
		if err == nil {
			p.sayExpired(keep.Expired(a.Chains, time.Now()), "would be removed")
		}
		return err
	}
	e, err := archive.Edit(ctx, p.Store, p.Key, false)
	if err != nil {
		return err
	}
	if err = e.Sweep(ctx); err == nil {
		err = p.prune(ctx, e, keep)
	}
	if err = errors.Join(err, e.Close(ctx)); err == nil {
		p.say("%s has %s", p.Store, quantity.Of(uint64(len(e.Catalog().Chains)), "backup"))
	}
	return err
}

// prune takes them out of the catalog before it deletes anything.
func (p *Place) prune(ctx context.Context, e *archive.Editor, keep archive.Retention) error {
	expired := keep.Expired(e.Catalog().Chains, time.Now())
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

func (p *Place) sayExpired(chains []archive.Chain, fate string) {
	for _, c := range chains {
		p.say("backup %d %s: %s, from %s to %s", c.Number, fate, quantity.Bytes(c.Bytes), second(c.FromMillis()), second(c.ToMillis()))
	}
}
