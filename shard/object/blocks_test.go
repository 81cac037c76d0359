package object

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"hyperkv/shard/ds"
)

func TestBlocksAreLikeASlice(t *testing.T) {
	var arena ds.Arena
	random := rand.New(rand.NewPCG(1, 2))
	b, model := Blocks{Tree{arena: &arena}}, []byte(nil)
	lengths := []int{0, 1, 40, blockBytes - 1, blockBytes, blockBytes + 1, fanMax * blockBytes, fanMax*blockBytes + 1, fanMax*fanMax*blockBytes + 9000}
	for round := range 120 {
		length := lengths[random.IntN(len(lengths))]
		if round%2 == 1 {
			length = max(len(model)+random.IntN(2*blockBytes)-blockBytes, 0)
		}
		b.Resize(length)
		model = append(model[:min(len(model), b.Len())], make([]byte, max(b.Len()-len(model), 0))...)
		if b.Len() < length || b.Len() >= length+BlockWordBytes || b.tree.Bytes() > BlocksBytes(b.Len())+2*nodeBytes(fanMax) {
			t.Fatalf("blocks for %d bytes have %d, and take %d", length, b.Len(), b.tree.Bytes())
		}
		for range min(len(model), 10) {
			offset := random.IntN(len(model))
			written := bytes.Repeat([]byte{byte(1 + random.IntN(255))}, min(random.IntN(3*blockBytes), len(model)-offset))
			b.Write(offset, written)
			copy(model[offset:], written)
		}
		if len(model) > 0 {
			checkBits(t, &b, model, random)
		}
		b.tree.check(func(ds.Ref, Key, int) {})
		if !bytes.Equal(b.Append(nil, 0, b.Len()), model) {
			t.Fatalf("blocks of %d bytes differ from their model", length)
		}
	}
	if b.Resize(0); arena.Stats().Objects != 0 {
		t.Errorf("empty blocks keep %d objects", arena.Stats().Objects)
	}
}

// checkBits tests and sets some bits, in the blocks and in their model.
func checkBits(t *testing.T, b *Blocks, model []byte, random *rand.Rand) {
	t.Helper()
	bits, wereSet := make([]Bit, 1+random.IntN(8)), true
	for i := range bits {
		number := random.Uint64N(8 * uint64(len(model)))
		bits[i].Number, wereSet = number, wereSet && model[number/8]&(1<<(number%8)) != 0
	}
	if b.HasBits(bits) != wereSet {
		t.Fatalf("HasBits(%v) = %t in blocks of %d bytes", bits, !wereSet, len(model))
	}
	b.SetBits(bits)
	for _, bit := range bits {
		model[bit.Number/8] |= 1 << (bit.Number % 8)
	}
	if !b.HasBits(bits) {
		t.Fatalf("blocks of %d bytes lack the bits %v that were set", len(model), bits)
	}
}
