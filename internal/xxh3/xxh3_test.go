package xxh3

import (
	"math/rand/v2"
	"testing"

	"github.com/zeebo/xxh3"

	"hyperkv/internal/longcopy"
)

func TestChunksDoNotChangeTheHash(t *testing.T) {
	const chunk = longcopy.ChunkBytes
	text := make([]byte, 3*chunk)
	_, _ = rand.NewChaCha8([32]byte{}).Read(text)
	for _, n := range []int{chunk + 1, chunk + 64, chunk + 1024, chunk + 1088, 2*chunk - 1, 2 * chunk, 2*chunk + 241, 3 * chunk} {
		if b := text[:n]; Hash(b) != xxh3.Hash(b) || Hash128(b) != xxh3.Hash128(b) {
			t.Errorf("the hashes of %d bytes differ", n)
		}
	}
}

func TestShortTextsStayOnTheStack(t *testing.T) {
	if n := testing.AllocsPerRun(10, func() { var text [20]byte; Hash(text[:]); Hash128(text[:]) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
