//go:build cgo && unix && rocksdb

package rocksdb

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/linxGnu/grocksdb"
)

const (
	// blobAgeSetting is the share of the blob files, oldest first, whose live values a compaction moves to new ones.
	blobAgeSetting = "blob_garbage_collection_age_cutoff"

	// garbageShareMax is the share of the blob files that is garbage when they are rewritten, and garbageShareFull the
	// same when batches are refused for lack of room.
	garbageShareMax, garbageShareFull = 0.5, 0.1
	// garbageBytesMin and deletesMin keep a small store from being rewritten over and over.
	garbageBytesMin, deletesMin = 64 << 20, 1 << 17
)

// A collector gives back the room of deleted records, in a goroutine of its own.
//
// Left to itself, RocksDB has each compaction move the values in the oldest blob files, however little garbage those
// have, which multiplies what a growing dataset writes. So that is off, but for the rounds that are run here when there
// is much garbage, or no room. Safe for concurrent use.
type collector struct {
	store   *store
	wake    chan struct{}
	stopped chan struct{} // closed by stop
	done    chan struct{} // closed by the goroutine

	// What has happened since the last round.
	deletes atomic.Int64
	changed atomic.Bool // a batch was written or a view closed, so a round may find something
	refused atomic.Bool
}

func startCollector(s *store) *collector {
	c := &collector{store: s, wake: make(chan struct{}, 1), stopped: make(chan struct{}), done: make(chan struct{})}
	c.changed.Store(true)
	go c.run()
	return c
}

// wrote is told of each batch.
func (c *collector) wrote(deletes int64) {
	c.deletes.Add(deletes)
	c.changed.Store(true)
	c.look()
}

func (c *collector) viewClosed() { c.changed.Store(true) }

// needRoom is told of each batch that is refused.
func (c *collector) needRoom() {
	c.refused.Store(true)
	c.look()
}

func (c *collector) look() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// stop breaks off a round that is under way.
func (c *collector) stop() {
	close(c.stopped)
	c.store.db.DisableManualCompaction()
	<-c.done
}

func (c *collector) run() {
	defer close(c.done)
	for {
		select {
		case <-c.stopped:
			return
		case <-c.wake:
		}
		full := c.refused.Swap(false)
		if !c.changed.Load() || !(full || c.tooMuchGarbage(false) || c.manyDeletes()) {
			continue
		}
		began := time.Now()
		c.round(full)
		// A store that stays full spends no more than half of its time on rounds.
		select {
		case <-c.stopped:
			return
		case <-time.After(time.Since(began)):
		}
	}
}

// manyDeletes says that there may be much garbage that RocksDB has not yet counted, as after FLUSHALL.
func (c *collector) manyDeletes() bool {
	deletes := c.deletes.Load()
	return deletes >= deletesMin && deletes >= c.store.property("estimate-num-keys")
}

func (c *collector) tooMuchGarbage(full bool) bool {
	garbage, all := c.blobBytes()
	if full {
		return garbage > garbageShareFull*all
	}
	return garbage > garbageShareMax*all && garbage > garbageBytesMin
}

func (c *collector) blobBytes() (garbage, all float64) {
	return float64(c.store.property("live-blob-file-garbage-size")), float64(c.store.property("live-blob-file-size"))
}

func (c *collector) round(full bool) {
	c.changed.Store(false)
	c.deletes.Store(0)
	// The first pass moves no value. It has the deletes meet their records, and drops the files that have only garbage.
	c.compact(0)
	// The older half has most of the garbage as a rule; if not, all are rewritten.
	for _, share := range []float64{0.5, 1} {
		if !c.tooMuchGarbage(full) {
			return
		}
		// Old files go when the new ones are written, so no more is moved than half of the free disk holds.
		garbage, all := c.blobBytes()
		c.compact(min(share, float64(c.store.freeBytes())/2/(all-garbage+1)))
	}
}

// compact rewrites all keys, and the values in the given share of the blob files.
func (c *collector) compact(share float64) {
	select {
	case <-c.stopped:
		return
	default:
	}
	if share > 0 {
		c.setBlobAge(share)
		defer c.setBlobAge(0)
	}
	options := grocksdb.NewCompactRangeOptions()
	defer options.Destroy()
	options.SetExclusiveManualCompaction(false)
	options.SetBottommostLevelCompaction(grocksdb.KForceOptimized)
	c.store.db.CompactRangeOpt(grocksdb.Range{}, options)
}

func (c *collector) setBlobAge(share float64) {
	if err := c.store.db.SetOptions([]string{blobAgeSetting}, []string{fmt.Sprintf("%.4f", share)}); err != nil {
		c.store.options.Log.Warn("could not set how RocksDB collects garbage", "error", err)
	}
}
