package effect

import (
	"bytes"
	"slices"
	"testing"

	"hyperkv/internal/longcopy"
)

func TestBuilderEncodesAsAppendDoes(t *testing.T) {
	var b Builder
	var want []byte
	for i, size := range []int{0, 10, longcopy.ChunkBytes - 40, 100, longcopy.ChunkBytes, longcopy.ChunkBytes + 1, 3} {
		value := bytes.Repeat([]byte{byte(i + 1)}, size)
		args := [][]byte{[]byte("SET"), []byte("k"), value, []byte("NX")}
		b.Append(i, args)
		want = Append(want, i, args...)
		clear(value) // it was only borrowed
		if !bytes.Equal(slices.Concat(slices.Concat(b.Parts...), b.Tail), want) {
			t.Fatalf("the batch differs after a value of %d bytes", size)
		}
	}
}

func TestBuilderSharesAFrozenArgument(t *testing.T) {
	value := longcopy.Make(longcopy.HugeBytes)[:longcopy.HugeBytes]
	longcopy.Freeze(value)
	var b Builder
	if b.Append(0, [][]byte{value}); len(b.Parts) != 2 || &b.Parts[1][0] != &value[0] {
		t.Error("the argument was copied")
	}
}
