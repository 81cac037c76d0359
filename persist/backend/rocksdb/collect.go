//go:build cgo && unix && rocksdb

package rocksdb

import (
	"sync/atomic"
	"time"

	"hyperkv/internal/backoff"
)

const (
	// garbageShareMax is the share of the blob files that is garbage when they are rewritten, and garbageShareFull the
	// same when batches are refused for lack of room.
	garbageShareMax, garbageShareFull = 0.5, 0.1
	// No round runs to gain less than gainBytesMin. To gain less than gainBytesUrgent, a round waits for smallGainPause
	// after the last one, so that a small store is not rewritten over and over.
	gainBytesMin, gainBytesUrgent = 256 << 10, 64 << 20
	smallGainPause                = 5 * time.Second

	// Each flush leaves a blob file, however few values it has. All blob files are merged when there are blobFilesMin
	// of them and one more for each bytesPerBlobFile in the store, so merging writes at most that much per flush.
	blobFilesMin, bytesPerBlobFile = 32, 2 << 20

	// What the last run has deleted is not known. So a store begins with a round if its keys take no more than this.
	firstRoundTableBytesMax = 16 << 20

	// A round that fails, as one does that meets a damaged file, is tried again after a pause that doubles.
	failurePauseMin, failurePauseMax = time.Second, time.Hour
)

// A collector gives back the room of deleted records and merges small blob files, in a goroutine of its own.
//
// Left to itself, RocksDB has each compaction move the values in the oldest blob files, however little garbage those
// have, which multiplies what a growing dataset writes. So that is off, but for the rounds that are run here when there
// is much garbage, or no room, or too many files. Safe for concurrent use.
type collector struct {
	store   *store
	wake    chan struct{}
	stopped chan struct{} // closed by stop
	done    chan struct{} // closed by the goroutine

	// What has happened since the last round. RocksDB counts garbage only when a compaction brings a delete together
	// with its record, so freedBytes is the batches' own estimate.
	freedBytes atomic.Int64
	changed    atomic.Bool // a batch was written or a view closed, so a round may find something
	refused    atomic.Bool

	// Owned by the goroutine.
	viewedBytes   int64 // freed before a round that could not drop them, because a view was open
	blobFilesLeft int64 // by the last round
}

// A usage is what the files of a store take.
type usage struct {
	tableBytes, blobBytes int64
	garbageBytes          int64 // of blobBytes, as far as RocksDB has counted
	blobFiles             int64
}

func (s *store) usage() usage {
	return usage{
		tableBytes: s.property("live-sst-files-size"), blobBytes: s.property("live-blob-file-size"),
		garbageBytes: s.property("live-blob-file-garbage-size"), blobFiles: s.property("num-blob-files"),
	}
}

func (u usage) tooMuchGarbage(full bool) bool {
	if full {
		return float64(u.garbageBytes) > garbageShareFull*float64(u.blobBytes)
	}
	return u.gain(0) > 0
}

// gain is about how many bytes a round would give back after batches have freed so many. It is 0 if that is not worth
// the round, which rewrites all tables.
func (u usage) gain(freedBytes int64) int64 {
	bytes := u.garbageBytes
	if freedBytes >= u.tableBytes {
		bytes += freedBytes
	}
	if float64(bytes) <= garbageShareMax*float64(u.blobBytes) || bytes < min(max(u.tableBytes, gainBytesMin), gainBytesUrgent) {
		return 0
	}
	return bytes
}

func (u usage) tooManyBlobFiles() bool {
	return u.blobFiles >= blobFilesMin+(u.tableBytes+u.blobBytes)/bytesPerBlobFile
}

func startCollector(s *store) *collector {
	c := &collector{store: s, wake: make(chan struct{}, 1), stopped: make(chan struct{}), done: make(chan struct{})}
	if u := s.usage(); u.tableBytes <= firstRoundTableBytesMax {
		c.freedBytes.Store(u.blobBytes)
	}
	c.noteChange()
	go c.run()
	return c
}

// Collect implements backend.Collector.
func (s *store) Collect() {
	if s.collector != nil {
		s.collector.needRoom()
	}
}

// wrote is told of each batch.
func (c *collector) wrote(freedBytes int64) {
	c.freedBytes.Add(freedBytes)
	c.noteChange()
}

func (c *collector) noteChange() {
	c.changed.Store(true)
	c.look()
}

// needRoom is told of each batch that is refused, and of Collect.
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
	c.store.db.stopCompactions()
	<-c.done
}

func (c *collector) isStopped() bool {
	select {
	case <-c.stopped:
		return true
	default:
		return false
	}
}

func (c *collector) run() {
	defer close(c.done)
	var ended time.Time            // the last round
	var failurePause time.Duration // 0 unless that has failed
	var postponed <-chan time.Time
	for {
		select {
		case <-c.stopped:
			return
		case <-c.wake:
		case <-postponed:
		}
		full := c.refused.Swap(false)
		pause, due := c.due(full)
		if !due {
			continue
		}
		if left := time.Until(ended.Add(max(pause, failurePause))); left > 0 && !full {
			postponed = time.After(left)
			continue
		}
		began := time.Now()
		err := c.round(full)
		if ended = time.Now(); err == nil || c.isStopped() {
			failurePause = 0
		} else {
			failurePause = backoff.Double(failurePause, failurePauseMin, failurePauseMax)
			c.store.options.Log.Warn("RocksDB could not collect its garbage", "error", err, "retry_in", failurePause)
		}
		// A store that stays full spends no more than half of its time on rounds.
		select {
		case <-c.stopped:
			return
		case <-time.After(time.Since(began)):
		}
	}
}

// due reports whether a round is wanted, and how long after the last one at the earliest.
func (c *collector) due(full bool) (pause time.Duration, due bool) {
	if !c.changed.Load() {
		return 0, false
	}
	if c.viewedBytes > 0 && c.store.property("num-snapshots") == 0 {
		c.freedBytes.Add(c.viewedBytes)
		c.viewedBytes = 0
	}
	u := c.store.usage()
	gain := u.gain(c.freedBytes.Load())
	// A round that had no room to merge the files is not repeated for each batch.
	c.blobFilesLeft = min(c.blobFilesLeft, u.blobFiles)
	if full || gain >= gainBytesUrgent || u.tooManyBlobFiles() && u.blobFiles >= c.blobFilesLeft+blobFilesMin/2 {
		return 0, true
	}
	return smallGainPause, gain > 0
}

func (c *collector) round(full bool) error {
	c.changed.Store(false)
	freedBytes, viewed := c.freedBytes.Swap(0), c.store.property("num-snapshots") > 0
	if err := c.compact(full); err != nil {
		c.wrote(freedBytes)
		return err
	}
	if viewed {
		c.viewedBytes += freedBytes
	}
	c.blobFilesLeft = c.store.usage().blobFiles
	return nil
}

func (c *collector) compact(full bool) error {
	if err := c.store.verify(false); err != nil {
		return err
	}
	// The first pass moves no value. It has the deletes meet their records, and drops the files that have only garbage.
	err := compactDB(c.store.db, 0)
	// The older half has most of the garbage as a rule; if not, all are rewritten. The small files are the newest.
	for _, share := range []float64{0.5, 1} {
		u := c.store.usage()
		if err == nil && (share == 1 && u.tooManyBlobFiles() || u.tooMuchGarbage(full)) {
			// Old files go when the new ones are written, so no more is moved than half of the free disk holds.
			err = compactDB(c.store.db, min(share, float64(c.store.freeBytes())/2/float64(u.blobBytes-u.garbageBytes+1)))
		}
	}
	return err
}
