package durable

import (
	"path/filepath"

	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// requireSiteID refuses a start that would drop a site's CRDT metadata only because nobody has named a site_id. The backend is open.
func (d *Data) requireSiteID() error {
	if err := d.o.Config.RefusalOfFormerSite(); err != nil && d.wasSite() {
		return err
	}
	return nil
}

// wasSite asks the newest part of the dataset: a snapshot or checkpoint of the site may outlive the conversion. The start reports what
// cannot be read.
func (d *Data) wasSite() bool {
	dir := d.o.Config.DataDir
	if byPartition, known := journal.LastByPartition(disk.Reading{}, filepath.Join(dir, datadir.Journal)); known {
		return byPartition
	}
	if d.backend.Resumed() {
		return d.backend.HasLedger()
	}
	all, _, _ := snapshots.List(disk.Reading{}, filepath.Join(dir, datadir.Snapshots))
	return len(all) > 0 && all[0].ByPartition
}
