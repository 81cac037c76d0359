package archiving

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/archive"
	"hyperkv/persist/datadir"
	snapshots "hyperkv/persist/snapshot"
)

// datasetIDLength is how many digits a new dataset ID has, and how many of any ID are shown.
const datasetIDLength = 16

func shortID(dataset string) string {
	if dataset == "" {
		return "unknown"
	}
	return dataset[:min(len(dataset), datasetIDLength)]
}

// identify returns the dataset of the source. The first of these rules that applies decides:
//
//  1. The last chain follows the source's journal: that chain's dataset.
//  2. The ID of the cluster, or the mark that a backup or a restore has left in the directory.
//  3. The directory still has the snapshot of the last chain: that chain's dataset.
//  4. A new dataset. Its ID is the journal's identity or the server's run ID if there is one, so that
//     a directory in which no mark can be written stays one dataset for as long as those last.
func (r *run) identify(ctx context.Context, running bool) (string, error) {
	l, err := datatools.ReadLineage(r.Source.Dir)
	if err != nil {
		return "", err
	}
	last := r.last()
	known := last != nil && last.Dataset != ""
	switch {
	case known && r.follows() && r.resume.At.Identity == l.Journal:
		return last.Dataset, nil
	case l.Dataset != "":
		return l.Dataset, nil
	case known && r.hasSnapshotOf(ctx, last, l.Snapshots):
		return last.Dataset, nil
	case l.Journal != "":
		return l.Journal, nil
	}
	if holder := datadir.ReadHolder(r.Source.Dir); running && holder != nil && holder.RunID != "" {
		return shortID(holder.RunID), nil
	}
	var id [datasetIDLength / 2]byte
	_, err = rand.Read(id[:])
	return fmt.Sprintf("%x", id), err
}

// hasSnapshotOf reports whether the snapshot with which a chain begins is among some.
func (r *run) hasSnapshotOf(ctx context.Context, c *archive.Chain, among []snapshots.Manifest) bool {
	if len(among) == 0 {
		return false
	}
	o, err := originOf(ctx, r.editor.Archive(), c)
	return err == nil && o.snapshot != nil && slices.ContainsFunc(among, func(m snapshots.Manifest) bool {
		return m.Number == o.snapshot.Number && m.Created == o.snapshot.Created && slices.Equal(m.Files, o.snapshot.Files)
	})
}

// beginChain begins a full backup of the source, and warns if the backup before it is of another dataset.
func (r *run) beginChain(ctx context.Context, source string, millis int64) *archive.Writer {
	if last := r.last(); last != nil && last.Dataset != r.dataset {
		r.say("warning: %s holds another dataset (%s) than backup %d (%s): the server was wiped, or is another server. Retention leaves the backups of other datasets alone",
			r.Source.Dir, shortID(r.dataset), last.Number, shortID(last.Dataset))
	}
	w := r.editor.Full(ctx, source, millis)
	w.Chain().Dataset = r.dataset
	return w
}

// markSource records the dataset in the data directory, so that the next run finds it there.
func (r *run) markSource() {
	if err := datatools.MarkDataset(r.Source.Dir, r.dataset); err != nil {
		r.say("note: the dataset's ID cannot be kept in the data directory, so a restarted server may count as another dataset: %v", err)
	}
}

// lastOfOtherDataset returns the newest chain that is not of a dataset, or nil.
func lastOfOtherDataset(chains []archive.Chain, dataset string) *archive.Chain {
	for i := range slices.Backward(chains) {
		if chains[i].Dataset != dataset {
			return &chains[i]
		}
	}
	return nil
}
