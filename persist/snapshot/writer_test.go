package snapshot

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"hyperkv/persist/disk"
)

// A long block is stored without a copy.
func TestLongBlock(t *testing.T) {
	block := make([]byte, 16<<20)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range block {
		block[i] = byte(r.Uint32())
	}
	for _, compress := range []bool{false, true} {
		w, err := newStore(t, disk.OS{}, t.TempDir(), compress).Begin(1)
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Write(0, block[:1<<20], 1); err != nil { // makes what every block needs
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if err := w.Write(0, block, 1); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		if made := after.TotalAlloc - before.TotalAlloc; made > uint64(len(block))/4 {
			t.Errorf("compress %v: %d bytes were allocated for a block of %d", compress, made, len(block))
		}
		if err := w.Abort(); err != nil {
			t.Fatal(err)
		}
	}
}

// Blocks that are written in parts are read like those around them.
func TestBlockInParts(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for _, compress := range []bool{false, true} {
		dir := t.TempDir()
		w, err := newStore(t, disk.OS{}, dir, compress).Begin(1)
		if err != nil {
			t.Fatal(err)
		}
		var want [][]byte
		for _, size := range []int{1, 32 << 10, 1<<20 + 7, copiedBytesMax + 1} {
			block := make([]byte, size)
			for i := range block[:size/2] {
				block[i] = byte(r.Uint32())
			}
			open := w.Open(0)
			for part := range slices.Chunk(block, 50_001) {
				_, _ = open.Write(part) // Close tells
			}
			if err := errors.Join(open.Close(), w.Write(0, block, 1)); err != nil {
				t.Fatal(err)
			}
			want = append(want, block, block)
		}
		m, err := w.Commit("test", 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		var got [][]byte
		err = Read(disk.OS{}, dir, &m, 0, func(block []byte, _ int, _ int64) error {
			got = append(got, bytes.Clone(block))
			return nil
		})
		if err != nil || m.Keys != uint64(len(want)) || !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("compress %v: %d blocks and %d keys of %d are read, or other bytes: %v", compress, len(got), m.Keys, len(want), err)
		}
	}
}
