package murmur

import (
	"encoding/binary"
	"testing"
)

// verification is the check value of the SMHasher suite: the hash of the hashes of 256 keys, each with a seed of its own.
func verification(appendHash func(dst, key []byte, seed uint32) []byte) uint32 {
	var key, hashes []byte
	for i := range 256 {
		hashes = appendHash(hashes, key, uint32(256-i))
		key = append(key, byte(i))
	}
	return binary.LittleEndian.Uint32(appendHash(nil, hashes, 0))
}

func TestVerificationValues(t *testing.T) {
	if got := verification(func(dst, key []byte, seed uint32) []byte {
		return binary.LittleEndian.AppendUint32(dst, Hash32(key, seed))
	}); got != 0x27864c1e {
		t.Errorf("Hash32 has the value %#x", got)
	}
	if got := verification(func(dst, key []byte, seed uint32) []byte {
		return binary.LittleEndian.AppendUint64(dst, Hash64(key, uint64(seed)))
	}); got != 0x1f0d3804 {
		t.Errorf("Hash64 has the value %#x", got)
	}
}
