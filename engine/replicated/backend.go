package replicated

import (
	"path/filepath"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/engine/tiering"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/resp"
)

// A node's storage_backend has no anchor: it makes room, and a start builds on the snapshots and logs of the groups as
// without it. So it begins empty each time, and each node may have another.

func (d *Dataset) openBackend(e *engine.Engine) (err error) {
	dir, name := filepath.Join(d.o.Config.DataDir, datadir.Cluster, datadir.Backend), d.o.Config.StorageBackend
	if err := datadir.EmptyFolder(dir); err != nil || name == backend.Memory {
		return err
	}
	if d.store, err = tiering.Open(e, tiering.Options{Name: name, Dir: dir, Log: d.log}); err != nil {
		return err
	}
	e.Shards.Recovered()
	d.store.Start()
	d.running.Go(func() { d.watchBackend(e) })
	return nil
}

const backendPoll = 100 * time.Millisecond

// watchBackend refuses the writes of clients while the backend cannot be written. Those of leaders wait for room.
func (d *Dataset) watchBackend(e *engine.Engine) {
	for refused := resp.Error(""); node.Pause(d.ctx, backendPoll, nil) && d.failure.Load() == nil; {
		why := resp.Error("")
		if err := d.store.Failed(); err != nil {
			why = engine.BackendFails(err)
		}
		if why != refused {
			refused = why
			e.RefuseWrites(why)
		}
	}
}
