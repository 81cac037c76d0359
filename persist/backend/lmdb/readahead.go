//go:build cgo && unix

package lmdb

import (
	"encoding/binary"
	"iter"
	"math/bits"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"hyperkv/persist/backend"
)

// The system's own readahead is off, because it would fill memory with the neighbours of each value that is read. What
// is here asks for the pages that are sure to be needed, so that the disk works on many at a time. These are only
// hints: if one fails, reads are slower and no less right. BenchmarkBackend/ColdDirectory shows what they are worth.

const (
	// longAfterBytes is how much an iteration reads before it counts as a long one.
	longAfterBytes = 256 << 10
	// branchesAhead is for how many branch pages the leaves are requested; each has up to 185.
	branchesAhead = 4
	// requestBytesMax is the most that the system reads for one request, as it is usually set up.
	requestBytesMax = 128 << 10
)

// requestRecord asks for all pages of a long record in the map.
func requestRecord(record []byte) {
	page := os.Getpagesize()
	if len(record) <= 2*page {
		return
	}
	toBoundary := int(-uintptr(unsafe.Pointer(&record[0])) % uintptr(page))
	for piece := range slices.Chunk(record[toBoundary:], requestBytesMax) {
		_ = unix.Madvise(piece, unix.MADV_WILLNEED)
	}
}

// A readahead requests the leaves that an iteration is about to reach. Owned by that iteration.
type readahead struct {
	view      *view
	table     backend.Table
	readBytes int
	next      func() ([]child, bool) // the leaves of the next branch; nil until the iteration is long
	stop      func()
	requested []backend.Key // for each branch that is requested and not yet passed, where its last leaf begins
	finished  bool
}

// reached is told of each record.
func (r *readahead) reached(k backend.Key, recordBytes int) {
	if r.next == nil {
		if r.readBytes += nodeBytes + recordBytes; r.readBytes < longAfterBytes {
			return
		}
		r.next, r.stop = iter.Pull(r.view.leaves(r.table, k))
	}
	for len(r.requested) > 0 && r.requested[0].Compare(k) <= 0 {
		r.requested = r.requested[1:]
	}
	for len(r.requested) < branchesAhead && !r.finished {
		leaves, ok := r.next()
		if r.finished = !ok; ok {
			r.requested = append(r.requested, leaves[len(leaves)-1].first)
			r.view.store.requestPages(leaves)
		}
	}
}

func (r *readahead) close() {
	if r.stop != nil {
		r.stop()
	}
}

// requestPages asks for pages, and for neighbours in the file at once.
func (s *store) requestPages(pages []child) {
	for len(pages) > 0 {
		count := int64(1)
		for count < int64(len(pages)) && pages[count].page == pages[0].page+count && count*s.pageBytes < requestBytesMax {
			count++
		}
		requestRange(s.file, pages[0].page*s.pageBytes, count*s.pageBytes)
		pages = pages[count:]
	}
}

// LMDB does not tell where its pages are, so the branches are read here. On 64 bits, in the machine's byte order:
//
//	tree, in mainTree   | 6 bytes | depth u16 | 32 bytes | root page u64 |
//	branch page         | 12 bytes | end of offsets u16 | 2 bytes | offset of a node u16 ... | free | nodes |
//	node                | page, low u32 | page, high u16 | key length u16 | key |
const (
	treeBytes, treeDepthAt, treeRootAt = 48, 6, 40
	offsetsEndAt, offsetsAt            = 12, 16
	nodeHighAt, nodeKeyAt              = 4, 8
)

// A child is a page as its branch knows it.
type child struct {
	page  int64
	first backend.Key // none in it is lower; the zero Key for the first child
}

// leaves yields the leaves of a table from a key on, a branch at a time.
func (v *view) leaves(t backend.Table, from backend.Key) iter.Seq[[]child] {
	return func(yield func([]child) bool) {
		if page, height := v.root(t); height > 0 {
			v.store.descend(page, height, from, yield)
		}
	}
}

// root is the first page of a table, and how many levels that is above the leaves: none if that cannot be told.
func (v *view) root(t backend.Table) (page int64, height int) {
	root, err := v.get(mainTree, []byte(treeNames[t]))
	if err != nil || len(root) != treeBytes || bits.UintSize != 64 {
		return 0, 0
	}
	return int64(binary.NativeEndian.Uint64(root[treeRootAt:])), int(binary.NativeEndian.Uint16(root[treeDepthAt:])) - 1
}

// descend does that for the branch page that is so many levels above the leaves, and says whether to go on.
func (s *store) descend(page int64, height int, from backend.Key, yield func([]child) bool) bool {
	children := s.children(page)
	for len(children) > 1 && children[1].first.Compare(from) <= 0 {
		children = children[1:]
	}
	if len(children) == 0 {
		return false
	}
	if height == 1 {
		return yield(children)
	}
	s.requestPages(children)
	for _, c := range children {
		if !s.descend(c.page, height-1, from, yield) {
			return false
		}
	}
	return true
}

// children reads a branch page; nil if it does not look like one.
func (s *store) children(page int64) (children []child) {
	b := make(branch, s.pageBytes)
	for i := range s.readBranch(page, b) {
		c, ok := b.child(i)
		if !ok {
			return nil
		}
		children = append(children, c)
	}
	return children
}

// A branch is the copy of such a page.
type branch []byte

// readBranch fills b, and says how many children it has: none if it cannot be read.
func (s *store) readBranch(page int64, b branch) (count int) {
	if _, err := s.file.ReadAt(b, page*s.pageBytes); err != nil {
		return 0
	}
	return b.count()
}

// count is how many nodes the page has.
func (b branch) count() int {
	return max(min(int(binary.NativeEndian.Uint16(b[offsetsEndAt:])), len(b))-offsetsAt, 0) / 2
}

// child returns one of them, unless it lies outside the page.
func (b branch) child(i int) (c child, ok bool) {
	order := binary.NativeEndian
	node := b[min(int(order.Uint16(b[offsetsAt+2*i:])), len(b)):]
	if len(node) < nodeKeyAt {
		return c, false
	}
	c.page = int64(order.Uint32(node)) | int64(order.Uint16(node[nodeHighAt:]))<<32
	if i > 0 {
		c.first, _ = backend.ParseKey(node[nodeKeyAt:min(nodeKeyAt+backend.KeyBytes, len(node))])
	}
	return c, true
}
