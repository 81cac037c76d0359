package durable

import (
	"context"
	"errors"
	"sync"

	"hyperkv/engine"
	"hyperkv/engine/internal/storage"
	"hyperkv/persist/backend"
	"hyperkv/shard"
)

// A Trial is the result of a TrialReplay.
type Trial struct {
	// Skipped counts the effects that a start skips, because a repair has removed records on which they depend.
	Skipped uint64
	// Rejected counts the other effects that do not fit the dataset. A start is refused at the first, FirstRejection.
	Rejected       uint64
	FirstRejection error
	// Loss is what Salvage would give up. It is empty without AllowSalvage.
	Loss engine.Loss
}

// TrialReplay is Play, but goes on behind effects that the dataset rejects, and counts them.
func (d *Data) TrialReplay(ctx context.Context) (t Trial, err error) {
	var mu sync.Mutex // each log has a goroutine
	d.onRejected = func(err error) {
		mu.Lock()
		defer mu.Unlock()
		if t.Rejected++; t.FirstRejection == nil {
			t.FirstRejection = err
		}
	}
	_, found, err := d.play(ctx, storage.OpenToRead)
	if t.Skipped = found.Skipped; err == nil && d.salvage != nil {
		t.Loss = d.salvage.Finish()
	}
	return t, err
}

// AllowSalvage lets TrialReplay and Salvage go on behind damaged values. A backend's process that does not answer is no damage.
func (d *Data) AllowSalvage() {
	d.salvage = d.engine.NewSalvage(func(err error) bool { return !errors.Is(err, backend.ErrUnavailable) })
}

// Salvage replays the log without the keys that cannot be read, and stores the outcome as a checkpoint behind the whole log.
// Until that one batch is written, nothing has changed. The caller has locked the data directory, and called AllowSalvage.
func (d *Data) Salvage(ctx context.Context) (loss engine.Loss, err error) {
	if err := d.files.Adopt(); err != nil {
		return loss, err
	}
	_, _, err = d.play(ctx, func(e *engine.Engine, u storage.BackendUser) (*storage.Backend, error) {
		return storage.Open(e, u, &anchor{data: d})
	})
	if err != nil {
		return loss, err
	}
	loss = d.salvage.Finish()
	if err := d.backend.Anchor(); err != nil {
		return loss, err
	}
	return loss, d.backend.Checkpoint()
}

// DatabasesUsed returns the lowest setting of databases that has room for all keys of the engine.
func (d *Data) DatabasesUsed() (used int) {
	d.engine.Shards.NewExclusive().Run(false, func(c *shard.Call) {
		for used = c.Databases(); used > 0 && c.DBAt(used-1).Len() == 0; {
			used--
		}
	})
	return used
}
