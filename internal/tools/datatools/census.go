package datatools

import (
	"bytes"
	"io"
	"slices"
	"sync/atomic"

	"hyperkv/engine/durable"
	"hyperkv/internal/effect"
	"hyperkv/internal/progress"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	"hyperkv/shard"
)

// A Census says whether a data directory has keys. The CRDT metadata of a site does not count.
type Census struct {
	// HasKeys says that a start would have keys, and Wrote that the log which it replays may create some.
	HasKeys, Wrote bool
}

// TakeCensus reads a data directory that is the caller's.
func TakeCensus(meter *progress.Meter, dir string) (Census, error) {
	start, err := verify(io.Discard, meter, dir)
	if err != nil {
		return Census{}, err
	}
	return censusOf(meter, dir, start)
}

// censusOf loads the dataset into memory only if the counts of the basis and of the log leave the answer open.
func censusOf(meter *progress.Meter, dir string, start expectedStart) (Census, error) {
	c := checker{meter: meter, dir: dir, disk: disk.Reading{}}
	var log logCensus
	o := c.journalOptions()
	o.Player = func(int, int, bool) journal.Player { return journal.PlayFunc(log.Play) }
	_, err := start.basis.Journal(&o)
	if err == nil {
		_, err = journal.Replay(o)
	}
	if err != nil {
		return Census{}, err
	}
	var keys uint64
	if m := start.basis.Loaded; m != nil {
		keys = m.Keys
	} else if at := start.basis.Checkpoint; at != nil {
		keys = at.Keys
	}
	census := Census{Wrote: log.wrote.Load()}
	switch {
	case keys == 0 && !census.Wrote:
	case keys > log.words.Load() && !log.flushed.Load() && !start.settings.Site:
		census.HasKeys = true
	default:
		_, err = c.replayInMemory(start.settings, func(d *durable.Data) { census.HasKeys = d.DatabasesUsed() > 0 })
	}
	return census, err
}

// A logCensus bounds what a log does to the number of keys. Safe for concurrent use.
type logCensus struct {
	wrote, flushed atomic.Bool
	words          atomic.Uint64 // without a flush, an effect removes no more keys than it has words
}

func (l *logCensus) Play(effects []effect.Effect, _ bool) error {
	for _, e := range effects {
		l.words.Add(uint64(len(e.Args)))
		if MayCreateKey(e) {
			l.wrote.Store(true)
		} else if isNamed(e, "FLUSHALL", "FLUSHDB") {
			l.flushed.Store(true)
		}
	}
	return nil
}

// MayCreateKey reports whether an effect may put a key into a dataset that has none.
func MayCreateKey(e effect.Effect) bool {
	return e.Database < shard.LedgerFirst && !isNamed(e, "FLUSHALL", "FLUSHDB", "SWAPDB", "DEL", "UNLINK", "FUNCTION", "SCRIPT",
		"FT.CREATE", "FT.ALTER", "FT.DROPINDEX", "FT.ALIASADD", "FT.ALIASUPDATE", "FT.ALIASDEL", "FT.SYNUPDATE", "FT.DICTADD", "FT.DICTDEL")
}

func isNamed(e effect.Effect, names ...string) bool {
	return len(e.Args) > 0 && slices.ContainsFunc(names, func(name string) bool { return bytes.EqualFold(e.Args[0], []byte(name)) })
}
