package archiving

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/quantity"
	"hyperkv/persist/archive"
)

// Prune removes the chains that need not be kept; with dryRun it only says which. It works on a full disk.
func (p *Place) Prune(ctx context.Context, keep archive.Retention, dryRun bool) error {
	if dryRun {
		a, err := p.open(ctx)
		if err == nil {
			_, expired := p.divide(ctx, a, keep)
			p.sayExpired(expired, "would be removed")
		}
		return err
	}
	var kept, expired []archive.Chain
	e, err := archive.EditKeeping(ctx, p.Store, p.Key, func(a *archive.Archive) []archive.Chain {
		view := *a
		view.Chains = labelled(ctx, a)
		kept, expired = p.divide(ctx, &view, keep)
		return kept
	})
	if errors.Is(err, archive.ErrFull) && len(expired) == 0 {
		return fmt.Errorf("every backup is to be kept, so no room was made: %w", err)
	} else if err != nil {
		return err
	}
	p.sayExpired(expired, "is removed")
	if err = errors.Join(e.Sweep(ctx), e.Close(ctx)); err == nil {
		p.say("%s has %s", p.Store, quantity.Of(uint64(len(kept)), "backup"))
	}
	return err
}

// prune takes them out of the catalog before it deletes anything.
func (p *Place) prune(ctx context.Context, e *archive.Editor, keep archive.Retention) error {
	a := e.Archive()
	kept, expired := p.divide(ctx, a, keep)
	if slices.EqualFunc(kept, a.Chains, func(x, y archive.Chain) bool { return x.Keys == y.Keys }) {
		return nil
	}
	if err := e.Update(ctx, func(c *archive.Catalog) { c.Chains = kept }); err != nil {
		return err
	}
	p.sayExpired(expired, "is removed")
	return e.Sweep(ctx)
}

// divide returns the chains that stay and those that go, and says which are protected.
func (p *Place) divide(ctx context.Context, a *archive.Archive, keep archive.Retention) (kept, expired []archive.Chain) {
	now := time.Now()
	chains := p.examined(ctx, a, keep, now)
	expired = keep.Expired(chains, now)
	p.sayProtected(keep, chains, now)
	goes := map[int]bool{}
	for _, c := range expired {
		goes[c.Number] = true
	}
	return slices.DeleteFunc(chains, func(c archive.Chain) bool { return goes[c.Number] }), expired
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
		case slices.ContainsFunc(chains, func(l archive.Chain) bool { return l.Number > c.Number && l.Keys == archive.KeysUnknown }):
			p.say("warning: backup %d is protected, because the later ones may have no keys", c.Number)
		case chains[len(chains)-1].Keys != archive.KeysPresent:
			p.say("warning: backup %d is protected, because the later ones have no keys", c.Number)
		default: // the backups of other datasets do not count against it
			continue
		}
		protected = true
	}
	if len(others) > 0 {
		p.say("note: retention leaves %s of other datasets alone: %s", quantity.Of(uint64(len(others)), "backup"), strings.Join(others, ", "))
	}
	if protected {
		p.say("to remove protected backups too: %s", p.command("prune", retentionFlags(keep)...))
	}
}

// retentionFlags returns the flags that set a retention.
func retentionFlags(keep archive.Retention) (flags []string) {
	if keep.For > 0 {
		flags = append(flags, "--keep", keep.For.String())
	}
	if keep.Last > 0 {
		flags = append(flags, "--keep-last", strconv.Itoa(keep.Last))
	}
	if keep.PruneProtected {
		flags = append(flags, "--prune-protected")
	}
	return flags
}

func (p *Place) sayExpired(chains []archive.Chain, fate string) {
	for _, c := range chains {
		p.say("backup %d %s: %s, from %s to %s", c.Number, fate, quantity.Bytes(c.Bytes), second(c.FromMillis()), second(c.ToMillis()))
	}
}
