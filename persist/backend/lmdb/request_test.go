//go:build cgo && linux

package lmdb

import (
	"bytes"
	"testing"

	"hyperkv/persist/backend"
)

// A wrong hint would only make reads slow, so no other test would notice.
func TestRequestFindsTheLeaves(t *testing.T) {
	needLibrary(t)
	t.Parallel()
	opened, err := Open(backend.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	s, b := opened.(*store), &backend.Batch{Sequence: 1}
	var keys []backend.Key
	for n := range uint64(3000) { // which need two levels of branches
		keys = append(keys, backend.Key{Number: 1<<40 + n})
		b.Put(backend.Values, keys[n], make([]byte, backend.RequestedBytesMax))
	}
	s.Request(backend.Values, keys) // of an empty table
	if err := s.Apply(b); err != nil {
		t.Fatal(err)
	}
	var leaves []int64
	if err := s.read(func(v *view) error { leaves = v.leavesOf(backend.Values, keys); return nil }); err != nil || len(leaves) != len(keys) {
		t.Fatal(len(leaves), err)
	}
	page := make([]byte, s.pageBytes)
	for i, k := range keys {
		if _, err := s.file.ReadAt(page, leaves[i]*s.pageBytes); err != nil || !bytes.Contains(page, append(k.Append(nil), make([]byte, backend.RequestedBytesMax)...)) {
			t.Fatalf("record %d is not in page %d: %v", i, leaves[i], err)
		}
	}
	s.Request(backend.Values, []backend.Key{{Number: 1 << 50}, {}})
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s.Request(backend.Values, keys)
}
