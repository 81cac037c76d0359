package archiving

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	"hyperkv/persist/archive"
	"hyperkv/persist/datadir"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// An origin is what the full backup of a chain tells about the data directory that it was made of.
type origin struct {
	journal  string              // the journal's identity; empty without one
	snapshot *snapshots.Manifest // the newest; nil without one
}

// originPartBytesMax bounds a manifest or the journal's description among the parts of a directory.
const originPartBytesMax = 16 << 20

func originOf(ctx context.Context, a *archive.Archive, c *archive.Chain) (o origin, err error) {
	entries, err := a.Entries(ctx, &archive.Chain{Last: c.First})
	if err != nil {
		return o, err
	}
	full, err := aboutOf(&entries[0])
	if err != nil {
		return o, err
	}
	if o.snapshot = full.Snapshot; o.snapshot != nil {
		if at := o.snapshot.Journal; at != nil {
			o.journal = at.Identity
		}
		return o, nil
	}
	var meta struct{ Identity string }
	for i, part := range entries[0].Parts { // a directory without a server
		var into any
		switch folder, name := path.Split(part.Name); {
		case part.Bytes > originPartBytesMax:
			continue
		case folder == datadir.Journal+"/" && name == journal.MetaName:
			into = &meta
		case folder == datadir.Snapshots+"/" && path.Ext(name) == ".json" && o.snapshot == nil: // the newest comes first
			into = &o.snapshot
		default:
			continue
		}
		text, err := a.ReadPart(ctx, &entries[0], i)
		if err == nil {
			err = json.Unmarshal(text, into)
		}
		if err != nil {
			return o, err
		}
	}
	o.journal = meta.Identity
	return o, nil
}

func isUnlabelled(c archive.Chain) bool { return c.Dataset == "" }

// labelled returns the chains of an archive, with a dataset for those that a version without datasets has written.
//
// A chain with a journal gets the journal's identity, which is also the ID that identify gives to that
// directory. A chain without one continues the dataset of the chain before it if both are of a cluster,
// or if the numbers of their snapshots rise: a wiped server counts from 1 again. A chain that cannot be
// read stays without a dataset, and so out of the reach of retention.
func labelled(ctx context.Context, a *archive.Archive) []archive.Chain {
	chains := slices.Clone(a.Chains)
	var before origin
	for i := range chains {
		c := &chains[i]
		var o origin
		if isUnlabelled(*c) {
			var err error
			if o, err = originOf(ctx, a, c); err != nil {
				before = origin{}
				continue
			}
			c.Empty = c.Source != sourceDirectory && o.snapshot != nil && o.snapshot.Keys == 0
			switch {
			case o.journal != "":
				c.Dataset = o.journal
			case before.journal == "" && before.snapshot != nil && o.snapshot != nil && continues(&chains[i-1], c, before.snapshot, o.snapshot):
				c.Dataset = chains[i-1].Dataset
			default:
				c.Dataset = fmt.Sprintf("%.8s%08x", a.ID, c.Number)
			}
		}
		before = o
	}
	return chains
}

// continues reports whether a chain without a journal is of the dataset of the chain before it.
func continues(before, c *archive.Chain, older, newer *snapshots.Manifest) bool {
	if before.Source == sourceCluster || c.Source == sourceCluster {
		return before.Source == c.Source
	}
	return newer.Number > older.Number || newer.Number == older.Number && newer.Created == older.Created
}

// open opens the archive for reading, with a dataset for each chain.
func (p *Place) open(ctx context.Context) (*archive.Archive, error) {
	a, err := archive.Open(ctx, p.Store, p.Key)
	if err == nil {
		a.Chains = labelled(ctx, a)
	}
	return a, err
}

// label writes the datasets that labelled finds into the catalog.
func label(ctx context.Context, e *archive.Editor) error {
	a := e.Archive()
	if !slices.ContainsFunc(a.Chains, isUnlabelled) {
		return nil
	}
	chains := labelled(ctx, a)
	return e.Update(ctx, func(c *archive.Catalog) { c.Chains = chains })
}
