package importexport

import (
	"sync"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/config"
	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/migrate"
)

// newScratchEngine makes an engine for data that is read from files, which may use as many
// databases as can be configured.
func newScratchEngine(settings map[string]string) (*engine.Engine, *config.Config, error) {
	settings["databases"] = "65536"
	cfg, err := config.FromMap(settings)
	if err != nil {
		return nil, nil, err
	}
	e, err := engine.New(engine.Options{Config: cfg, Families: embedded.Families()})
	return e, cfg, err
}

// handOver is the snapshot.Sink that hands the keys of an engine to a target, but for those
// that have expired.
type handOver struct {
	mu     sync.Mutex // each shard has a goroutine that writes
	target migrate.Target
	now    int64
}

// Write implements snapshot.Sink.
func (h *handOver) Write(_ int, b snapshot.Block) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	body := rdb.Body{Reader: rdb.NewBytesReader(b.Bytes), Function: h.target.Library, Index: h.target.Index}
	for {
		k, err := body.Next()
		if k == nil || err != nil {
			return err
		}
		raw, err := body.Raw()
		if err != nil {
			return err
		}
		if k.Deadline != 0 && k.Deadline <= h.now {
			continue
		}
		if err := h.target.Key(k, raw); err != nil {
			return err
		}
	}
}
