package backend

import (
	"bytes"
	"testing"
)

// filled returns a batch of 100 records of 10,000 equal bytes.
func filled(with byte) *Batch {
	b := new(Batch)
	for number := range uint64(100) {
		b.Put(Values, Key{Number: number}, bytes.Repeat([]byte{with}, 10_000))
	}
	return b
}

func TestRecyclingLeavesOtherBatchesWhole(t *testing.T) {
	var done Batch
	done.Append(filled('a'))
	if len(done.pooled) == 0 {
		t.Fatal("an appended batch gives no memory back")
	}
	done.Recycle()
	done.Recycle() // which must not give the same pieces twice
	if len(done.Changes()) != 0 || done.Bytes() != 0 {
		t.Error("a recycled batch is not empty")
	}
	for with, b := range map[byte]*Batch{'b': filled('b'), 'c': filled('c')} {
		for _, c := range b.Changes() {
			if bytes.Count(c.Record, []byte{with}) != 10_000 {
				t.Fatalf("record %d of batch %c was overwritten", c.Key.Number, with)
			}
		}
	}
}
