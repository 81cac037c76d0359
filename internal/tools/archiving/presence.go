package archiving

import (
	"context"
	"math"
	"os"
	"slices"
	"time"

	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/archive"
	"hyperkv/persist/journal"
	"hyperkv/persist/wal"
)

// Retention protects the last chain with keys, so each chain says whether it has any (archive.KeyPresence):
//
//	a snapshot                 its blocks are read anyway
//	a stopped server's files   a census of the directory
//	an increment               present if the server has keys at its end, and else transient if its log creates any
//	a chain of older versions  a census of a test restore, when retention needs the answer

func presenceOf(hasKeys bool) archive.KeyPresence {
	if hasKeys {
		return archive.KeysPresent
	}
	return archive.KeysAbsent
}

// noteRecord notes in a chain without keys what a record that is added may do.
func noteRecord(c *archive.Chain, units *journal.UnitReader, raw wal.Raw) {
	if c.Keys != archive.KeysAbsent {
		return
	}
	if effects, err := units.Effects(raw); err != nil || slices.ContainsFunc(effects, datatools.MayCreateKey) {
		c.Keys = archive.KeysTransient
	}
}

// noteServerKeys notes in the last chain that its server had keys before and after a time that the chain has reached.
func (r *run) noteServerKeys(ctx context.Context, before *datatools.Server, now journal.Time) error {
	if !r.follows() || r.broken != "" || r.last().Keys == archive.KeysPresent ||
		before == nil || !before.HasKeys || now.Millis == 0 || r.last().ToMillis() < now.Millis {
		return nil
	}
	if after, _ := r.Source.Server(ctx); after == nil || !after.HasKeys { // without an answer the older chains stay protected
		return nil
	}
	return r.notePresence(ctx, archive.KeysPresent)
}

// notePresence sets that of the last chain.
func (r *run) notePresence(ctx context.Context, keys archive.KeyPresence) error {
	return r.editor.Update(ctx, func(c *archive.Catalog) { c.Chains[len(c.Chains)-1].Keys = keys })
}

// examined returns the chains of an archive with the presence of keys that retention depends on: from the last chain back
// to the last one with keys.
func (p *Place) examined(ctx context.Context, a *archive.Archive, keep archive.Retention, now time.Time) []archive.Chain {
	chains := slices.Clone(a.Chains)
	if keep.PruneProtected {
		return chains
	}
	if keep.PruneProtected = true; len(keep.Expired(chains, now)) == 0 {
		return chains
	}
	for i := range slices.Backward(chains) {
		c := &chains[i]
		if c.Dataset != chains[len(chains)-1].Dataset {
			continue
		}
		if c.Keys == archive.KeysUnexamined || c.Keys == archive.KeysUnknown {
			var err error
			if c.Keys, err = p.examine(ctx, a, c); err != nil {
				c.Keys = archive.KeysUnknown
				p.say("note: it is not known whether backup %d has keys: %v", c.Number, err)
			}
		}
		if c.Keys == archive.KeysPresent && !c.Partial() {
			break
		}
	}
	return chains
}

// examine finds out whether a chain has keys. Older versions took a stopped server's files and a site's CRDT metadata
// for keys, so only their Empty and their count of a plain snapshot are believed.
func (p *Place) examine(ctx context.Context, a *archive.Archive, c *archive.Chain) (archive.KeyPresence, error) {
	if !c.Empty {
		o, err := originOf(ctx, a, c)
		if err != nil || c.Source != sourceDirectory && o.snapshot != nil && !o.snapshot.ByPartition && o.snapshot.Keys > 0 {
			return archive.KeysPresent, err
		}
		if census, err := p.censusAt(ctx, a, c, c.FromMillis()); err != nil || census.HasKeys {
			return archive.KeysPresent, err
		}
	}
	if c.Increments == 0 {
		return archive.KeysAbsent, nil
	}
	census, err := p.censusAt(ctx, a, c, math.MaxInt64)
	if census.Wrote && !census.HasKeys {
		return archive.KeysTransient, err
	}
	return presenceOf(census.HasKeys), err
}

// censusAt restores a time of a chain into a temporary folder.
func (p *Place) censusAt(ctx context.Context, a *archive.Archive, c *archive.Chain, millis int64) (datatools.Census, error) {
	dir, err := os.MkdirTemp("", "hyperkv-census-")
	if err != nil {
		return datatools.Census{}, err
	}
	defer os.RemoveAll(dir)
	if err := p.unpack(ctx, a, c, millis, dir); err != nil {
		return datatools.Census{}, err
	}
	return datatools.TakeCensus(p.Meter, dir)
}
