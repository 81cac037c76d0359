package snapshot

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"hyperkv/persist/disk"
)

func TestLongBlockIsReadInParts(t *testing.T) {
	block, r := make([]byte, 16<<20), rand.New(rand.NewPCG(5, 6))
	for i := range block {
		block[i] = byte(r.Uint32() % 16)
	}
	for _, compress := range []bool{false, true} {
		dir := t.TempDir()
		w, err := newStore(t, disk.OS{}, dir, compress).Begin(1)
		if err != nil {
			t.Fatal(err)
		}
		open := w.Open(0)
		_, _ = open.Write(block) // Close tells
		err = errors.Join(open.Close(), w.Write(0, []byte("short"), 1), w.Write(0, block, 2))
		m, failed := w.Commit("test", 1, nil)
		if err = errors.Join(err, failed); err != nil {
			t.Fatal(err)
		}
		errWrong := errors.New("other bytes")
		// read reads so many bytes of each long block.
		read := func(most int) (keys int, err error) {
			part := make([]byte, 64<<10)
			err = ReadInParts(disk.OS{}, dir, &m, 0, func([]byte, int, int64) error { return nil }, func(long io.Reader, _ int64, n int, _ int64) error {
				for at := 0; at < most; at += len(part) {
					if _, err := io.ReadFull(long, part); err != nil || !bytes.Equal(part, block[at:at+len(part)]) {
						return errWrong
					}
				}
				keys += n
				return nil
			})
			return keys, err
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		keys, err := read(len(block))
		runtime.ReadMemStats(&after)
		if made := after.TotalAlloc - before.TotalAlloc; err != nil || keys != 3 || made > uint64(len(block))/4 {
			t.Errorf("compress %v: %d keys are read in parts, with %d bytes of memory: %v", compress, keys, made, err)
		}

		path := filepath.Join(dir, m.Files[0].Name)
		file, _ := os.ReadFile(path)
		for _, at := range []int{headerBytes, headerBytes + 8, headerBytes + 16, headerBytes + blockHeader + 5, len(file) / 4, len(file) * 3 / 4} {
			file[at] ^= 1
			if err := os.WriteFile(path, file, 0o600); err != nil {
				t.Fatal(err)
			}
			for _, most := range []int{0, len(block)} {
				if _, err := read(most); !errors.As(err, new(*DamageError)) {
					t.Errorf("compress %v, byte %d is wrong, %d are read: %v", compress, at, most, err)
				}
			}
			file[at] ^= 1
		}
	}
}
