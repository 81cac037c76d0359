package cardinality

import (
	"bytes"
	"testing"

	"hyperkv/internal/murmur"
)

func TestMurmur(t *testing.T) {
	// What Redis hashes to is in the transcripts of PFDEBUG DECODE.
	if have := murmur.Hash64(nil, 0); have != 0 {
		t.Errorf("nothing: %#x", have)
	}
	for n := range 20 {
		// Every byte matters, wherever it stands.
		b := bytes.Repeat([]byte{'a'}, n+1)
		was := murmur.Hash64(b, hashSeed)
		for i := range b {
			b[i] ^= 0x80
			if murmur.Hash64(b, hashSeed) == was {
				t.Errorf("byte %d of %d does not matter", i, n+1)
			}
			b[i] ^= 0x80
		}
	}
}
