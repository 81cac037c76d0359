package tiering

import (
	"sync/atomic"
	"time"

	"hyperkv/internal/diskspace"
	"hyperkv/persist/backend"
)

// A cache keeps the files of a backend within their budget, under storage_when_full: evict. Package shard chooses and deletes
// the keys (shard/disk_eviction.go). Owned by the goroutine that runs the Store, which changes the sizes only under Store.mu.
type cache struct {
	limitBytes int64 // storage_max_disk
	reviewed   time.Time
	// fileBudget is what the files may take, 0 if there is no bound.
	fileBudget int64
	// liveBytes is the size of the live data after the last eviction, and storedBytes that of the last checkpoint.
	liveBytes, storedBytes int64
	// uncollected says that the last wait for a collection has run out of patience.
	uncollected atomic.Bool
}

const (
	// reviewEvery is how often keys are evicted without a checkpoint, as for a lowered max_memory.
	reviewEvery = time.Second
	// liveParts is the part of the files' budget that live data may take. RocksDB needs as much again for garbage, and again
	// to rewrite its files. LMDB's pages may be half empty, and a checkpoint copies those that it changes.
	liveParts          = 3
	checkpointBytesMin = 128 << 10
	// collectionPatience is how long a checkpoint waits for a Collector, which is asked again every collectionPoll.
	collectionPatience, collectionPoll = 10 * time.Second, 10 * time.Millisecond
)

// fits reports whether so much live data is about within its budget.
func (c *cache) fits(liveBytes int64) bool {
	liveBudget := c.fileBudget / liveParts
	return liveBytes <= liveBudget+liveBudget/4
}

// makesRoom reports whether files that have reached their limit are going to have room without a refusal of writes, as in the
// moment when RocksDB has both the old and the new files of a collection. It is false for a nil cache.
func (c *cache) makesRoom() bool { return c != nil && c.fits(c.liveBytes) && !c.uncollected.Load() }

// reviewBudget lets the files take storage_max_disk, but only three quarters of what they could get of the disk: the AOF and
// snapshots need the rest.
func (s *Store) reviewBudget() {
	c := s.cache
	c.fileBudget = c.limitBytes
	if b, fileBytes := s.reviewAccount(); b.FreeBytes < diskspace.Unlimited {
		if room := max((fileBytes+b.FreeBytes-b.HeldBytes-b.ClaimBytes)/4*3, liveParts); c.limitBytes == 0 || room < c.limitBytes {
			c.fileBudget = room
		}
	}
	s.engine.Shards.BoundCheckpoints(s.checkpointBytes(c.fileBudget / liveParts))
}

// evictKeys brings the live data within its budget.
func (s *Store) evictKeys() {
	s.reviewBudget()
	s.cache.reviewed, s.cache.liveBytes = time.Now(), s.engine.Shards.EvictKeys(s.cache.fileBudget/liveParts)
}

// checkpointBytes is how much may change before a checkpoint, which needs room beside the live data. A backend that changes its
// files in place needs far more than the size of the changes: evicted keys are scattered, and each costs the copy of a page.
func (s *Store) checkpointBytes(liveBudget int64) int64 {
	if liveBudget == 0 {
		return 0
	}
	if _, appends := s.backend.(backend.Collector); appends {
		return max(liveBudget/32, checkpointBytesMin)
	}
	return max(liveBudget/128, checkpointBytesMin)
}

// awaitCollection asks for a collection of garbage when the files take five ninths of their budget. At two thirds there is just
// room to rewrite the live data, so it holds back the next checkpoint, and with that the writers. Otherwise a fast writer would
// outrun the collection, and be refused.
func (s *Store) awaitCollection(stop <-chan struct{}) {
	c := s.cache
	collector, collects := s.backend.(backend.Collector)
	liveBudget := c.fileBudget / liveParts
	if !collects || liveBudget == 0 || !c.fits(c.storedBytes) { // what is too much is not garbage yet
		return
	}
	late := false
	defer func() { c.uncollected.Store(late) }()
	for began := time.Now(); s.Failed() == nil && !late; late = time.Since(began) > collectionPatience {
		fileBytes := s.backend.Stats().DiskBytes
		if s.hasViews() {
			if fileBytes <= c.fileBudget-liveBudget/4 { // the garbage is a snapshot's, which may still end in time
				return
			}
			s.giveUpViews()
		}
		if fileBytes > c.fileBudget/9*5 {
			collector.Collect()
		}
		if fileBytes <= c.fileBudget-liveBudget {
			return
		}
		select {
		case <-stop:
			return
		case <-time.After(collectionPoll):
		}
	}
}
