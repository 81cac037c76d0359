package xxh3

import (
	"github.com/zeebo/xxh3"

	"hyperkv/internal/longcopy"
)

// A Uint128 is a hash of 128 bits.
type Uint128 = xxh3.Uint128

// Hash is XXH3 with 64 bits.
func Hash(b []byte) uint64 {
	if len(b) > longcopy.ChunkBytes {
		return inChunks(b).Sum64()
	}
	return xxh3.Hash(b)
}

// Hash128 is XXH3 with 128 bits.
func Hash128(b []byte) Uint128 {
	if len(b) > longcopy.ChunkBytes {
		return inChunks(b).Sum128()
	}
	return xxh3.Hash128(b)
}

// inChunks hashes a long text in several calls, because Go cannot preempt the library's assembly.
func inChunks(b []byte) *xxh3.Hasher {
	h := xxh3.New()
	for len(b) > 0 {
		n, _ := h.Write(b[:min(len(b), longcopy.ChunkBytes)]) // it cannot fail
		b = b[n:]
	}
	return h
}
