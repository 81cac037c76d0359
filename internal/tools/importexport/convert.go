package importexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"

	"hyperkv/engine/durable"
	"hyperkv/internal/origin"
	"hyperkv/internal/progress"
	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
)

// convertMemory is how much of it a conversion uses for values, and beyond which keys have theirs.
const convertMemory = "1gb"

// Convert moves the data of a directory that no server uses to another storage_backend, by way of a snapshot. Wherever
// it ends, the directory has all data: in the old backend, the snapshot, or the new one.
func Convert(ctx context.Context, out io.Writer, meter *progress.Meter, dir, to string) error {
	if err := datatools.RefuseNode(dir); err != nil {
		return err
	}
	if err := durable.RequireWhole(dir); err != nil {
		return err
	}
	if !datadir.HoldsData(dir) {
		return fmt.Errorf("there is no data in %s", dir)
	}
	if to != backend.Memory {
		if _, err := backend.Find(to); err != nil {
			return err
		}
	}
	settings := datatools.StartSettings{Backend: to}
	from, err := datadir.BackendOf(dir)
	from = cmp.Or(from, backend.Memory)
	drops := from != to && from != backend.Memory
	if err == nil && drops {
		err = cmp.Or(origin.RequireOwn(dir), origin.RequireUsedLink(dir))
	}
	if err == nil && drops {
		fmt.Fprintf(out, "writing a snapshot of what %s has\n", from)
		err = converting(dir, nil, func(d *durable.Data) error {
			err := unload(ctx, meter, d, dir)
			settings.Databases = d.DatabasesUsed()
			return err
		})
		if err == nil && from == backend.External {
			fmt.Fprintln(out, "the snapshot has replaced the store of the backend process: that store is unchanged, and may be deleted")
		} else if err == nil {
			fmt.Fprintf(out, "removed the files of %s from %s: the snapshot has replaced them\n", from, filepath.Join(dir, datadir.Backend))
		}
	}
	if err == nil && from != to && to != backend.Memory {
		fmt.Fprintf(out, "loading the snapshot into %s\n", to)
		err = converting(dir, map[string]string{"storage_backend": to, "max_memory": convertMemory}, func(d *durable.Data) error {
			if err := d.Prepare(); err != nil {
				return err
			}
			meter.Begin("loading", d.Size())
			meter.Watch(d.Read)
			err := d.Start(ctx)
			settings.Databases = d.DatabasesUsed()
			return errors.Join(err, d.Settle())
		})
	}
	if err != nil {
		return fmt.Errorf("convert: %w", err)
	}
	settings.Site, _ = durable.OfSite(dir)
	_, err = fmt.Fprintln(out, settings.Advice(dir))
	return err
}

// unload writes the snapshot. Nobody knows before how long that will be: the backend's files stand for it.
func unload(ctx context.Context, meter *progress.Meter, d *durable.Data, dir string) error {
	snapshots := filepath.Join(dir, datadir.Snapshots)
	before := datatools.BytesIn(snapshots)
	meter.Begin("writing", datatools.BytesIn(filepath.Join(dir, datadir.Backend)))
	meter.Watch(func() int64 { return max(0, datatools.BytesIn(snapshots)-before) })
	return d.Unload(ctx)
}

// converting calls f with an engine for a data directory, in which nothing expires.
func converting(dir string, more map[string]string, f func(*durable.Data) error) error {
	settings := map[string]string{"data_dir": dir, "aof_enabled": "no", "snapshot_enabled": "no", "load_redis_files": "no"}
	maps.Copy(settings, more)
	if site, err := durable.OfSite(dir); err != nil {
		return err
	} else if site { // any number keeps its ledger
		settings["site_id"] = "1"
	}
	e, cfg, err := newScratchEngine(settings)
	if err != nil {
		return err
	}
	e.Shards.ExpiryHeld.Add(1)
	d := durable.New(e, durable.Options{Config: cfg, By: "convert"})
	err = f(d)
	e.Close()
	return errors.Join(err, d.Close())
}
