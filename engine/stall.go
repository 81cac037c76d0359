package engine

import (
	"fmt"
	"time"
)

const (
	// stalledAfter is how long writes must have waited for a log before the health check fails.
	stalledAfter = 2 * time.Second
	// backendStalledAfter is the same for one checkpoint. A backend that compacts its files may take some seconds.
	backendStalledAfter = 10 * time.Second
)

// DiskStall is the error of the health check when writes have waited so long for something on disk. It is nil for a short wait.
func DiskStall(what string, waited time.Duration) error {
	if waited < stalledAfter {
		return nil
	}
	return fmt.Errorf("the disk is stalled: writes have waited %s for %s", waited.Round(time.Second), what)
}

// Stalled returns an error while writes have waited seconds for the AOF or the storage backend.
func (e *Engine) Stalled() error {
	if waited := e.Shards.WaitedForRoom(); waited >= backendStalledAfter {
		return DiskStall("the storage backend", waited)
	}
	if d := e.durability.Load(); d != nil && d.Waited != nil {
		return DiskStall("the AOF", d.Waited())
	}
	return nil
}
