package spool

import (
	"bytes"
	"errors"
	"os"
	"testing"
)

func create(t *testing.T, bytesMax int64) *File {
	t.Helper()
	dir := t.TempDir()
	f, err := Create(dir, bytesMax)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Close)
	if names, err := os.ReadDir(dir); len(names) > 0 || err != nil {
		t.Fatal(names, err)
	}
	return f
}

func TestTakenExtentsMakeRoom(t *testing.T) {
	f := create(t, 4*blockBytes)
	content := func(i int) []byte { return bytes.Repeat([]byte{byte(i + 1)}, blockBytes+1+i) }
	var extents []Extent
	for i := range 20 {
		e, err := f.Put(content(i))
		if err != nil {
			t.Fatal(i, err)
		}
		if extents = append(extents, e); i == 0 {
			continue
		}
		if _, err := f.Put([]byte{1}); !errors.Is(err, errFull) {
			t.Fatal("a third extent:", err)
		}
		if got, err := f.Take(extents[i-1]); !bytes.Equal(got, content(i-1)) {
			t.Fatal(i, err)
		}
	}
}

func TestDamageIsAnError(t *testing.T) {
	f := create(t, blockBytes)
	e, err := f.Put([]byte("value"))
	if err == nil {
		_, err = f.file.WriteAt([]byte("V"), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, err := f.Take(e); !errors.Is(err, errDamaged) {
		t.Errorf("%q, %v", got, err)
	}
}
