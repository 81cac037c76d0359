package datatools

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// datasetFile holds a datasetMark. It lies among the snapshots, so that it goes when they are wiped.
const datasetFile = "dataset.json"

// A datasetMark names the dataset of a data directory for archives of backups. Backups and restores
// write the mark; the server does not read it.
//
// Journal and Snapshot are the journal's identity and the newest snapshot at that time. They expose a
// mark that has outlived its data.
type datasetMark struct {
	Dataset  string `json:"dataset"`
	Journal  string `json:"journal,omitempty"`
	Snapshot uint64 `json:"snapshot,omitempty"`
}

// A Lineage is what the files of a data directory tell about the origin of its data.
type Lineage struct {
	// Dataset is the ID of the node's cluster, or the one that MarkDataset wrote; empty for neither.
	Dataset string
	// Journal is the identity of the journal; empty without a journal.
	Journal string
	// Snapshots are those that can be read, the newest first.
	Snapshots []snapshots.Manifest

	mark, current datasetMark // as found, and as it would be written now but for Dataset
}

// ReadLineage reads the Lineage of a data directory, which a server may be using.
func ReadLineage(dir string) (l Lineage, err error) {
	if datadir.OfNode(dir) {
		path := filepath.Join(dir, datadir.Cluster, datadir.Topology)
		text, err := os.ReadFile(path)
		if err != nil {
			return l, err
		}
		var t struct{ ID string } // which a node of any version has
		if err := json.Unmarshal(text, &t); err != nil {
			return l, fmt.Errorf("%s: %w", path, err)
		}
		return Lineage{Dataset: t.ID}, nil
	}
	// A damaged journal counts as none: that is when the backup of a running server is needed most.
	if end, _ := journal.After(disk.Reading{}, filepath.Join(dir, datadir.Journal)); end != nil {
		l.Journal = end.Identity
	}
	folder := filepath.Join(dir, datadir.Snapshots)
	var damaged []error
	for range newestAttempts { // the server may delete a snapshot while it is listed
		if l.Snapshots, damaged, err = snapshots.List(disk.Reading{}, folder); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	if err != nil {
		return l, err
	}
	l.current = datasetMark{Journal: l.Journal, Snapshot: snapshots.NewestNumber(l.Snapshots, damaged)}
	text, err := disk.ReadStart(disk.Reading{}, filepath.Join(folder, datasetFile), 4<<10)
	if err != nil || json.Unmarshal(text, &l.mark) != nil {
		return l, nil // without a mark the data counts as another dataset, which removes no backup
	}
	if l.mark.Journal != "" && l.mark.Journal == l.Journal || l.mark.Journal == "" && l.mark.Snapshot <= l.current.Snapshot {
		l.Dataset = l.mark.Dataset
	}
	return l, nil
}

// MarkDataset records in a data directory which dataset its present data belongs to. A node needs no
// mark, since its cluster has an ID.
func MarkDataset(dir, dataset string) error {
	if dataset == "" || datadir.OfNode(dir) {
		return nil
	}
	l, err := ReadLineage(dir)
	if l.current.Dataset = dataset; err != nil || l.current == l.mark {
		return err
	}
	folder := filepath.Join(dir, datadir.Snapshots)
	if err := (disk.OS{}).MakeDir(folder); err != nil {
		return err
	}
	text, _ := json.Marshal(l.current) // numbers and texts cannot fail
	return disk.Replace(disk.OS{}, filepath.Join(folder, datasetFile), append(text, '\n'))
}

// copyDatasetMark makes a copy of a data directory the same dataset as the original.
func copyDatasetMark(from, to string) error {
	l, err := ReadLineage(from)
	if err != nil {
		return err
	}
	return MarkDataset(to, l.Dataset)
}
