package durable

import (
	"context"
	"sync"

	"hyperkv/engine/internal/storage"
	"hyperkv/shard"
)

// A Trial is the result of a TrialReplay.
type Trial struct {
	// Skipped counts the effects that a start skips, because a repair has removed records on which they depend.
	Skipped uint64
	// Rejected counts the other effects that do not fit the dataset. A start is refused at the first, FirstRejection.
	Rejected       uint64
	FirstRejection error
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
	t.Skipped = found.Skipped
	return t, err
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
