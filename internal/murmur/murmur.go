// Package murmur has the two hashes of MurmurHash2 with which Redis places items in HyperLogLogs, filters and sketches.
// Stored values depend on every bit of the results.
package murmur

import "encoding/binary"

// Hash64 is MurmurHash64A.
func Hash64(b []byte, seed uint64) uint64 {
	const (
		m = 0xc6a4a7935bd1e995
		r = 47
	)
	h := seed ^ uint64(len(b))*m
	for ; len(b) >= 8; b = b[8:] {
		k := binary.LittleEndian.Uint64(b) * m
		k ^= k >> r
		h = (h ^ k*m) * m
	}
	if len(b) > 0 {
		h = (h ^ tail(b)) * m
	}
	h ^= h >> r
	h *= m
	return h ^ h>>r
}

// Hash32 is MurmurHash2.
func Hash32(b []byte, seed uint32) uint32 {
	const m = 0x5bd1e995
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		k := binary.LittleEndian.Uint32(b) * m
		k ^= k >> 24
		h = h*m ^ k*m
	}
	if len(b) > 0 {
		h = (h ^ uint32(tail(b))) * m
	}
	h ^= h >> 13
	h *= m
	return h ^ h>>15
}

// tail reads fewer than 8 bytes as a little-endian number.
func tail(b []byte) (n uint64) {
	for i, c := range b {
		n |= uint64(c) << (8 * i)
	}
	return n
}
