package shard

import (
	"errors"
	"sync"

	"hyperkv/internal/accounts"
)

// A leafCache has segments of absent leaves that were read lately, or are being read ahead. When it is full, those go
// that were not used for longest. It lies in the Go heap, and uses the memory of leaves again, since a consumer would
// otherwise turn its whole queue into garbage. Owned by the turn of its shard, or by the goroutine of a Bench.
//
// Leaves are read ahead in batches. A reader that reaches the first leaf of a batch brings about the next.
//
// Invariant: a cached segment of an absent leaf is what the backend has. It holds because no segment is written while
// its leaf is absent, and because a leaf is forgotten here whenever it becomes absent.
type leafCache struct {
	leaves map[leafKey]*cachedLeaf
	// oldest and newest are the ends of the list of leaves that are not pinned, which have bytes in all.
	oldest, newest *cachedLeaf
	bytes          int64
	pinned         []*cachedLeaf
	// retired are leaves that have gone, and that the running command may have borrowed. They are spare when it ends.
	retired, spare []*cachedLeaf
	// bytesMax is the capacity, if that is more than leafCacheBytesMin.
	bytesMax int64
	counts   *diskCounts // nil on a Bench
}

type leafKey struct {
	of      *paging
	segment uint32
}

// A cachedLeaf is one segment.
type cachedLeaf struct {
	key leafKey
	// reading is held while the leaf is read ahead, and guards segment and err until the leaf is used.
	reading sync.Mutex
	segment []byte
	err     error

	used, pinned, beginsBatch bool
	bytes                     int64 // that it counts for; an estimate until it is used
	older, newer              *cachedLeaf
}

const (
	// readAheadBytes is how far ahead of a reader leaves are read at most, which is two batches.
	readAheadBytes = 256 << 10
	// The caches of all shards have accounts.LeafCaches, within bounds for each.
	leafCacheBytesMin = 3 * readAheadBytes
	leafCacheBytesMax = 16 << 20
	// Up to spareLeavesMax leaves are used again, if they are no longer than spareLeafBytesMax.
	spareLeavesMax    = 64
	spareLeafBytesMax = 8 << 10
)

// errNotReadAhead says that the leaves before were larger than expected.
var errNotReadAhead = errors.New("the leaf was not read ahead")

// read returns a leaf, and waits for the disk if it has to. readsAhead says that it is time to read the leaves behind.
func (c *leafCache) read(g *paging, segment uint32) (leaf *cachedLeaf, readsAhead bool, err error) {
	key := leafKey{g, segment}
	if leaf = c.leaves[key]; leaf != nil && leaf.used {
		if !leaf.pinned && leaf != c.newest {
			c.unlink(leaf)
			c.link(leaf)
		}
		return leaf, false, nil
	}
	missed, waited := leaf == nil, false
	if missed {
		leaf = c.newLeaf(key)
	} else {
		if waited = !leaf.reading.TryLock(); waited {
			leaf.reading.Lock()
		}
		leaf.reading.Unlock()
		c.unlink(leaf)
	}
	if missed = missed || leaf.err != nil; missed { // a read ahead may have failed long ago
		leaf.fill()
	}
	if g.singleReads++; c.counts != nil {
		if c.counts.leafReads.Add(1); missed || waited {
			c.counts.readUnderTurn.Add(1)
		}
	}
	if leaf.err != nil {
		delete(c.leaves, key)
		return nil, false, leaf.err
	}
	leaf.used, leaf.bytes = true, int64(cap(leaf.segment))
	c.link(leaf)
	return leaf, missed || leaf.beginsBatch, nil
}

// add enters a segment that a lease has fetched, unless it is there.
func (c *leafCache) add(key leafKey, segment []byte) {
	if c.leaves[key] == nil {
		leaf := c.newLeaf(key)
		leaf.segment = append(leaf.segment[:0], segment...)
		leaf.used, leaf.bytes = true, int64(cap(leaf.segment))
		c.link(leaf)
	}
}

// newLeaf enters a leaf, which is then to be linked.
func (c *leafCache) newLeaf(key leafKey) (leaf *cachedLeaf) {
	if last := len(c.spare) - 1; last >= 0 {
		leaf, c.spare = c.spare[last], c.spare[:last]
		*leaf = cachedLeaf{key: key, segment: leaf.segment}
	} else {
		leaf = &cachedLeaf{key: key}
	}
	if c.leaves == nil {
		c.leaves = map[leafKey]*cachedLeaf{}
	}
	c.leaves[key] = leaf
	return leaf
}

func (leaf *cachedLeaf) fill() {
	g := leaf.key.of
	leaf.segment, leaf.err = g.from.ReadSegment(g.number, leaf.key.segment, leaf.segment[:0])
}

func (c *leafCache) used(key leafKey) bool {
	leaf := c.leaves[key]
	return leaf != nil && leaf.used
}

// readAhead has another goroutine read a batch: the first of some segments that are not there yet.
func (c *leafCache) readAhead(g *paging, segments []uint32) {
	batchLeaves := int(max(readAheadBytes/2/g.leafBytes(), 1))
	batch := make([]*cachedLeaf, 0, min(batchLeaves, len(segments)))
	for _, segment := range segments[:min(len(segments), 2*batchLeaves)] {
		if key := (leafKey{g, segment}); c.leaves[key] == nil && len(batch) < batchLeaves {
			leaf := c.newLeaf(key)
			leaf.reading.Lock()
			leaf.bytes, leaf.beginsBatch = g.leafBytes(), len(batch) == 0
			c.link(leaf)
			batch = append(batch, leaf)
		}
	}
	if len(batch) > 0 {
		if c.counts != nil {
			c.counts.readAhead.Add(uint64(len(batch)))
		}
		go readBatch(batch)
	}
}

func readBatch(batch []*cachedLeaf) {
	readBytes := 0
	for _, leaf := range batch {
		if leaf.err = errNotReadAhead; readBytes < readAheadBytes {
			leaf.fill()
			readBytes += len(leaf.segment)
		}
		leaf.reading.Unlock()
	}
}

// link makes a leaf the last to go, and makes room for it. The leaf before stays too, whatever its size: it may be in use
// while this one is read ahead.
func (c *leafCache) link(leaf *cachedLeaf) {
	if leaf.older, leaf.newer = c.newest, nil; c.newest == nil {
		c.oldest = leaf
	} else {
		c.newest.newer = leaf
	}
	c.newest = leaf
	for c.bytes += leaf.bytes; c.bytes > max(c.bytesMax, leafCacheBytesMin) && c.oldest != leaf && c.oldest != leaf.older; {
		c.forget(c.oldest.key)
	}
}

func (c *leafCache) unlink(leaf *cachedLeaf) {
	if leaf.older == nil {
		c.oldest = leaf.newer
	} else {
		leaf.older.newer = leaf.newer
	}
	if leaf.newer == nil {
		c.newest = leaf.older
	} else {
		leaf.newer.older = leaf.older
	}
	leaf.older, leaf.newer, c.bytes = nil, nil, c.bytes-leaf.bytes
}

// forget removes a leaf, if it is there. It is not pinned.
func (c *leafCache) forget(key leafKey) {
	leaf := c.leaves[key]
	if leaf == nil {
		return
	}
	delete(c.leaves, key)
	if c.unlink(leaf); leaf.used && leaf.bytes <= spareLeafBytesMax && len(c.retired)+len(c.spare) < spareLeavesMax {
		c.retired = append(c.retired, leaf)
	}
}

// pin keeps a leaf that was just read until endCommand, beyond the capacity.
func (c *leafCache) pin(leaf *cachedLeaf) {
	c.unlink(leaf)
	leaf.pinned, c.pinned = true, append(c.pinned, leaf)
}

// endCommand says that no leaf is needed or borrowed any more.
func (c *leafCache) endCommand() {
	for _, leaf := range c.pinned {
		leaf.pinned = false
		c.link(leaf)
	}
	c.spare = append(c.spare, c.retired...)
	clear(c.pinned)
	clear(c.retired)
	c.pinned, c.retired = c.pinned[:0], c.retired[:0]
}

// reviewLeaves fits the shard's cache to the limit, and empties it if no value is paged any more.
func (s *Shard) reviewLeaves() {
	c := &s.disk.leaves
	c.bytesMax = min(accounts.LeafCaches.Of(s.set.limit.Load().Bytes)/int64(len(s.set.Shards)), leafCacheBytesMax)
	if !s.disk.counts.hasPaged.Load() {
		return
	}
	c.endCommand() // of one who has used a value outside a command
	for _, db := range s.AllDatabases {
		for _, g := range diskOf(db).pageable {
			if g.marks.Absent() > 0 {
				return
			}
		}
	}
	s.disk.counts.hasPaged.Store(false)
	*c = leafCache{bytesMax: c.bytesMax, counts: c.counts}
}
