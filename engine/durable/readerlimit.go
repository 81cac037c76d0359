package durable

import (
	"cmp"
	"strconv"

	"hyperkv/engine/tiering"
	"hyperkv/internal/config"
	"hyperkv/shard"
)

// readerMemoryBytes is the memory limit for the replay of a tool, which reads no configuration. As at a start, keys that need more
// get it, and checkpoints then come more often.
const readerMemoryBytes = 64 << 20

// limitReader keeps the replay over a backend that is only read within a memory limit, until done is called. The checkpoints that make
// room go to a temporary file (engine/tiering/overlay.go).
func (d *Data) limitReader() (done func(), err error) {
	setLimit := func(bytes int64) error {
		return d.engine.Params.Set([]config.Pair{{Name: "maxmemory", Value: strconv.FormatInt(bytes, 10)}})
	}
	own := d.engine.Params.Int("maxmemory")
	if err := setLimit(cmp.Or(own, readerMemoryBytes)); err != nil {
		return nil, err
	}
	d.backend.AnchorReplay(readerAnchor{})
	d.backend.Start()
	return func() {
		d.backend.Stop()
		_ = setLimit(own) // which the engine has had before
	}, nil
}

// A readerAnchor is the tiering.Anchor of checkpoints on which no start builds. Without an anchor, stored values that have changed
// could not leave memory.
type readerAnchor struct{}

func (readerAnchor) Prepare() error                { return nil }
func (readerAnchor) Cut(*shard.Call) tiering.Place { return tiering.Place{} }
func (readerAnchor) Secure() error                 { return nil }
func (readerAnchor) Flushed(tiering.Place)         {}
