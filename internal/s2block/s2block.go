// Package s2block compresses single blocks with S2, which is fast enough for the path of a write. Frames between sites have this
// format, so it cannot change.
package s2block

import "github.com/klauspost/compress/s2"

// ErrCorrupt says that some bytes are no block.
var ErrCorrupt = s2.ErrCorrupt

// MaxEncodedLen is how long the block of so many bytes can be.
func MaxEncodedLen(plainBytes int) int { return s2.MaxEncodedLen(plainBytes) }

// Encode returns the block of plain. It lies in dst if that has MaxEncodedLen bytes.
func Encode(dst, plain []byte) []byte {
	//lint:ignore SA1019 peers cannot read MinLZ, and Snappy's subset of S2 has no long repeats
	return s2.Encode(dst, plain)
}

// DecodedLen returns the length that a block claims for its content.
func DecodedLen(block []byte) (int, error) { return s2.DecodedLen(block) }

// Decode returns the content of a block. It lies in dst if that has DecodedLen bytes.
func Decode(dst, block []byte) ([]byte, error) { return s2.Decode(dst, block) }
