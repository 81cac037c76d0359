package shard

import (
	"container/list"
	"errors"
)

// A leafCache has segments of absent leaves that were read lately, or are being read ahead. When it is full, those go
// that were not used for longest. It lies in the Go heap. Owned by the turn of its shard, or by the goroutine of a Bench.
//
// Invariant: a cached segment of an absent leaf is what the backend has. It holds because no segment is written while
// its leaf is absent, and because a leaf is forgotten here whenever it becomes absent.
type leafCache struct {
	leaves map[leafKey]*cachedLeaf
	order  list.List // of the leaves that are not pinned; the first goes first
	bytes  int64     // of those
	pinned []*cachedLeaf
	// bytesMax is the capacity, if that is more than leafCacheBytesMin.
	bytesMax int64
	counts   *diskCounts // nil on a Bench
}

type leafKey struct {
	of      *paging
	segment uint32
}

// A cachedLeaf is one segment. While it is read ahead, segment and err belong to the goroutine that closes ready.
type cachedLeaf struct {
	key     leafKey
	segment []byte
	err     error
	ready   chan struct{}

	used, pinned bool
	bytes        int64 // that it counts for; an estimate until it is used
	place        *list.Element
}

const (
	// readAheadBytes is how far ahead of a reader leaves are read.
	readAheadBytes = 128 << 10
	// The caches of all shards have this part of the limit, and each has room for a few readers at least.
	leafCacheParts    = 64
	leafCacheBytesMin = 4 * readAheadBytes
	leafCacheBytesMax = 16 << 20
)

// errNotReadAhead says that the leaves before were larger than expected.
var errNotReadAhead = errors.New("the leaf was not read ahead")

// read returns a leaf, and waits for the disk if it has to. first reports that the leaf was not used before.
func (c *leafCache) read(g *paging, segment uint32) (leaf *cachedLeaf, first bool, err error) {
	key := leafKey{g, segment}
	if leaf = c.leaves[key]; leaf != nil && leaf.used {
		if !leaf.pinned {
			c.order.MoveToBack(leaf.place)
		}
		return leaf, false, nil
	}
	waited := false
	if leaf != nil {
		select {
		case <-leaf.ready:
		default:
			waited = true
			<-leaf.ready
		}
		c.forget(key)
	}
	if leaf == nil || leaf.err != nil { // a read ahead may have failed long ago
		leaf, waited = &cachedLeaf{key: key}, true
		leaf.segment, leaf.err = g.from.ReadSegment(g.number, segment)
	}
	if c.counts != nil {
		if c.counts.leafReads.Add(1); waited {
			c.counts.readUnderTurn.Add(1)
		}
	}
	if leaf.err != nil {
		return nil, false, leaf.err
	}
	leaf.used, leaf.bytes = true, int64(cap(leaf.segment))
	c.add(leaf)
	return leaf, true, nil
}

func (c *leafCache) used(key leafKey) bool {
	leaf := c.leaves[key]
	return leaf != nil && leaf.used
}

// readAhead has another goroutine read the first of some segments, unless half of those are there already.
func (c *leafCache) readAhead(g *paging, segments []uint32) {
	segments = segments[:min(len(segments), int(max(readAheadBytes/g.leafBytes, 1)))]
	if c.leaves[leafKey{g, segments[len(segments)/2]}] != nil {
		return
	}
	var ahead []*cachedLeaf
	for _, segment := range segments {
		if key := (leafKey{g, segment}); c.leaves[key] == nil {
			leaf := &cachedLeaf{key: key, ready: make(chan struct{}), bytes: g.leafBytes}
			c.add(leaf)
			ahead = append(ahead, leaf)
		}
	}
	go func() {
		readBytes := 0
		for _, leaf := range ahead {
			if leaf.err = errNotReadAhead; readBytes < 2*readAheadBytes {
				leaf.segment, leaf.err = g.from.ReadSegment(g.number, leaf.key.segment)
			}
			readBytes += len(leaf.segment)
			close(leaf.ready)
		}
	}()
}

// cachedLeavesMin is how many leaves a cache keeps whatever their size: one in use, and one that is read ahead.
const cachedLeavesMin = 2

// add makes a leaf the last to go, and makes room for it.
func (c *leafCache) add(leaf *cachedLeaf) {
	if c.leaves == nil {
		c.leaves = map[leafKey]*cachedLeaf{}
	}
	c.leaves[leaf.key], leaf.place = leaf, c.order.PushBack(leaf)
	for c.bytes += leaf.bytes; c.bytes > max(c.bytesMax, leafCacheBytesMin) && c.order.Len() > cachedLeavesMin; {
		c.forget(c.order.Front().Value.(*cachedLeaf).key)
	}
}

// forget removes a leaf, if it is there.
func (c *leafCache) forget(key leafKey) {
	if leaf := c.leaves[key]; leaf != nil {
		if delete(c.leaves, key); !leaf.pinned {
			c.order.Remove(leaf.place)
			c.bytes -= leaf.bytes
		}
	}
}

// pin keeps a leaf that was just read until unpin, beyond the capacity.
func (c *leafCache) pin(leaf *cachedLeaf) {
	c.order.Remove(leaf.place)
	c.bytes -= leaf.bytes
	leaf.pinned, c.pinned = true, append(c.pinned, leaf)
}

func (c *leafCache) unpin() {
	for _, leaf := range c.pinned {
		if leaf.pinned = false; c.leaves[leaf.key] == leaf {
			c.add(leaf)
		}
	}
	clear(c.pinned)
	c.pinned = c.pinned[:0]
}

// reviewLeaves fits the shard's cache to the limit, and empties it if no value is paged any more.
func (s *Shard) reviewLeaves() {
	c := &s.disk.leaves
	c.bytesMax = min(s.set.limit.Load().Bytes/leafCacheParts/int64(len(s.set.Shards)), leafCacheBytesMax)
	if c.leaves == nil {
		return
	}
	c.unpin() // of one who has used a value outside a command
	for _, db := range s.AllDatabases {
		if diskOf(db).absentBytes() > 0 {
			return
		}
	}
	*c = leafCache{bytesMax: c.bytesMax, counts: c.counts}
}
