package shard

import (
	"math/bits"

	"hyperkv/internal/accounts"
	"hyperkv/shard/keyspace"
)

// A copy-on-write B-tree such as LMDB needs memory for each page that a checkpoint changes: two pages for a small value
// that is replaced, one in the directory and one among the values. New keys are appended, and cost only their size.
//
// So each shard estimates which pages its changes touch, and counts each page once towards the next checkpoint. Records are
// ordered by number, so keys with close numbers share a page, and a hot set of keys costs few pages however often it changes.

const (
	// A page needs about so many bytes for a key beside its name, and for a value beside its bytes.
	keyRecordBytes, valueRecordBytes = 48, 32
)

// A page is a range of numbers whose records probably share a page of the backend.
type page struct {
	index       uint64 // the numbers, without their lowest shift bits
	shift       uint32
	isDirectory bool
}

// pageOf assumes that the neighbours of a record are as large as the record.
func pageOf(number uint64, recordBytes, pageBytes int64, isDirectory bool) page {
	shift := uint32(bits.Len64(uint64(max(pageBytes/recordBytes, 1))) - 1)
	return page{number >> shift, shift, isDirectory}
}

// CountPageCopies says that the Backend copies each page of so many bytes in which a checkpoint replaces or drops a record.
// Under a memory limit, checkpoints then come often enough to bound those copies. Safe for concurrent use.
func (set *Set) CountPageCopies(pageBytes int64) { set.disk.Load().pageBytes.Store(pageBytes) }

// CopiesTooManyPages reports whether the next checkpoint has as many pages to copy as it has memory for. Then deletions and expiry
// wait for it too, although they add no value. Safe for concurrent use.
func (set *Set) CopiesTooManyPages() bool {
	d, limit := set.disk.Load(), set.limit.Load().Bytes
	return d != nil && limit > 0 && d.copiedBytes.Load() > accounts.PageCopies.Of(limit)
}

// notePageCopies is called before a key changes.
func (s *Shard) notePageCopies(e keyspace.Entry, op op) {
	t, pageBytes := tagOf(e), s.set.disk.Load().pageBytes.Load()
	if pageBytes == 0 || t&tagNumber == 0 || t&tagChanged != 0 { // an earlier change has counted the pages
		return
	}
	limit := s.set.limit.Load().Bytes
	if limit == 0 {
		return
	}
	d, number := s.disk, t.address().Number
	if d.copiedPages == nil {
		d.copiedPages = map[page]struct{}{}
	}
	before := len(d.copiedPages)
	d.copiedPages[pageOf(number, int64(len(e.Key()))+keyRecordBytes, pageBytes, true)] = struct{}{}
	if _, isInt := e.Int(); !isInt && op != opDeadline { // the directory has integers and deadlines
		d.copiedPages[pageOf(number, int64(e.ValueBytes())+valueRecordBytes, pageBytes, false)] = struct{}{}
	}
	if copiedBytes := int64(len(d.copiedPages)-before) * pageBytes; copiedBytes > 0 {
		s.set.disk.Load().copiedBytes.Add(copiedBytes)
		// The copies are scaled, so that their bound weighs as much as the changed bytes at which writers wait.
		d.changedBytes += copiedBytes * 2 * s.set.changedMax() / accounts.PageCopies.Of(limit)
	}
}

// forgetPageCopies is called when a checkpoint begins.
func (s *Shard) forgetPageCopies() {
	d := s.set.disk.Load()
	d.copiedBytes.Add(-int64(len(s.disk.copiedPages)) * d.pageBytes.Load())
	s.disk.copiedPages = nil
}
