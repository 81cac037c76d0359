package rdb

import (
	"bytes"
	"testing"
)

// Neither the settings of an earlier user nor the texts that it has compressed may show in a payload.
func TestABorrowedWriterWritesWhatANewOneDoes(t *testing.T) {
	for round := range 50 {
		write := func(w *Writer) []byte {
			h := w.Hash(1, int64(round%2))
			h.Field([]byte("field"), bytes.Repeat([]byte("some text "), round), int64(round%2))
			return w.Payload()
		}
		w := BorrowWriter(versionListpacks)
		if got, want := write(w), write(NewWriter(nil, versionListpacks)); !bytes.Equal(got, want) {
			t.Fatalf("round %d: %q, want %q", round, got, want)
		}
		w.Fields(TypeHashValkey)
		w.Key([]byte("left over"), 1)
		w.Release()
	}
}
