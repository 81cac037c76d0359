//go:build cgo && linux

package lmdb

import (
	"encoding/binary"
	"slices"
	"sort"
	"sync"

	"golang.org/x/sys/unix"

	"hyperkv/persist/backend"
)

// A touch of LMDB's map waits for the disk if the page is not cached, and nothing tells beforehand. So GetCached goes down the tree
// itself, with reads that fail instead. A leaf has the layout of a branch (readahead.go), with other nodes:
//
//	node            | length of the record u32 | flags u16 | key length u16 | key | record, or its first overflow page u64 |
//	overflow page   | 16 bytes | record, which goes on in the following pages |
const (
	nodeFlagsAt, nodeOverflows = 4, 1
	overflowRecordAt           = 16
	// cachedBytesMax bounds what a damaged length could have GetCached allocate.
	cachedBytesMax = 1 << 20
)

var pageBuffers = sync.Pool{New: func() any { return new([]byte) }}

// GetCached implements backend.CachedGetter.
func (s *store) GetCached(t backend.Table, k backend.Key, dst []byte) (record []byte, found bool) {
	record, found, _ = s.GetStep(t, k, dst, false)
	return record, found
}

// GetStep implements backend.StepGetter.
func (s *store) GetStep(t backend.Table, k backend.Key, dst []byte, wait bool) (record []byte, found, started bool) {
	buffer := pageBuffers.Get().(*[]byte)
	defer pageBuffers.Put(buffer)
	*buffer = slices.Grow((*buffer)[:0], int(s.pageBytes))[:s.pageBytes]
	record = dst
	step := readStep{store: s, mayWait: wait}
	_ = s.read(func(v *view) error { // Get meets the same error
		if leaf := step.cachedLeaf(v, t, k, *buffer); leaf != nil {
			record, found = step.appendCached(dst, leaf, k)
		}
		return nil
	})
	return record, found, step.started
}

// A readStep is one call of GetStep.
type readStep struct {
	*store
	mayWait, started bool
}

func (s *readStep) readCached(b []byte, offset int64) bool {
	fd := int(s.file.Fd())
	n, err := unix.Preadv2(fd, [][]byte{b}, offset, unix.RWF_NOWAIT)
	switch isMissing := err == unix.EAGAIN || err == nil && n > 0 && n < len(b); {
	case isMissing && s.mayWait:
		s.mayWait = false
		n, err = unix.Pread(fd, b, offset)
	case isMissing:
		requestRange(s.file, offset, int64(len(b))) // before Linux 5.9, the failed read has started nothing
		s.started = true
	}
	return err == nil && n == len(b)
}

// cachedLeaf reads into b the leaf that would have a key, and returns b; nil if a page on the way is not cached.
func (s *readStep) cachedLeaf(v *view, t backend.Table, k backend.Key, b branch) branch {
	page, height := v.root(t)
	for ; height >= 0 && page > 0 && s.readCached(b, page*s.pageBytes) && b.count() > 0; height-- {
		if height == 0 {
			return b
		}
		page = b.pageOf(k, b.count())
	}
	return nil
}

// appendCached appends a leaf's record of a key.
func (s *readStep) appendCached(dst []byte, leaf branch, k backend.Key) (record []byte, found bool) {
	const recordAt = nodeKeyAt + backend.KeyBytes
	order := binary.NativeEndian
	nodeOf := func(i int) []byte { return leaf[min(int(order.Uint16(leaf[offsetsAt+2*i:])), len(leaf)):] }
	i, found := sort.Find(leaf.count(), func(i int) int {
		if node := nodeOf(i); len(node) >= recordAt {
			key, _ := backend.ParseKey(node[nodeKeyAt:recordAt]) // which has the right length
			return k.Compare(key)
		}
		return -1
	})
	if !found {
		return dst, false
	}
	node := nodeOf(i)
	length, rest := int(order.Uint32(node)), node[recordAt:]
	if order.Uint16(node[nodeFlagsAt:])&nodeOverflows == 0 {
		if length > len(rest) {
			return dst, false
		}
		return append(dst, unpadded(rest[:length])...), true
	}
	if len(rest) < 8 || length > cachedBytesMax || length < padBytes {
		return dst, false
	}
	record = slices.Grow(dst, length-padBytes)[:len(dst)+length-padBytes]
	if !s.readCached(record[len(dst):], int64(order.Uint64(rest))*s.pageBytes+overflowRecordAt) {
		return dst, false
	}
	return record, true
}
