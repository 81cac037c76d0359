//go:build cgo && linux

package lmdb

import (
	"slices"
	"sort"

	"hyperkv/persist/backend"
)

// Request implements backend.Requester: it asks for the leaves in which the records lie. Only Linux has requestRange.
func (s *store) Request(t backend.Table, keys []backend.Key) {
	slices.SortFunc(keys, backend.Key.Compare)
	_ = s.read(func(v *view) error { // the reads will meet the same error
		for _, leaf := range slices.Compact(v.leavesOf(t, keys)) {
			requestRange(s.file, leaf*s.pageBytes, s.pageBytes)
		}
		return nil
	})
}

// leavesOf has the page of each key, without touching any; nil if that cannot be told. Sorted keys share the reads of
// branches.
func (v *view) leavesOf(t backend.Table, keys []backend.Key) []int64 {
	root, height := v.root(t)
	if height <= 0 {
		return nil
	}
	pages, b := slices.Repeat([]int64{root}, len(keys)), make(branch, v.store.pageBytes)
	for range height { // all go down by a level
		held, count := int64(-1), 0
		for i, k := range keys {
			if pages[i] != held {
				if held, count = pages[i], v.store.readBranch(pages[i], b); count == 0 {
					return nil
				}
			}
			pages[i] = b.pageOf(k, count)
		}
	}
	return pages
}

// pageOf is that of the child, among so many, below which a key would be.
func (b branch) pageOf(k backend.Key, count int) int64 {
	c, _ := b.child(sort.Search(count-1, func(i int) bool {
		next, _ := b.child(i + 1)
		return next.first.Compare(k) > 0
	}))
	return c.page
}
