package vector

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// OnesCount returns the number of bits that are set.
func OnesCount(b []byte) (count int64) {
	for n := blocksOf(len(b)); n > 0; n = blocksOf(len(b)) {
		count, b = count+int64(onesCountBlocks(&b[0], n)), b[n:]
	}
	for ; len(b) >= 8; b = b[8:] {
		count += int64(bits.OnesCount64(binary.LittleEndian.Uint64(b)))
	}
	for _, x := range b {
		count += int64(bits.OnesCount8(x))
	}
	return count
}

// An Op combines two bits, a and b.
type Op uint8

// The values of Op. Not is that of a.
const (
	And Op = iota
	Or
	Xor
	AndNot
	Not
)

// Combine sets each bit of dst from those of a and b, which are at least as long. Either may be dst itself, and must not
// overlap dst otherwise.
func Combine(op Op, dst, a, b []byte) {
	a, b = a[:len(dst)], b[:len(dst)]
	for n := blocksOf(len(dst)); n > 0; n = blocksOf(len(dst)) {
		switch op {
		case And:
			andBlocks(&dst[0], &a[0], &b[0], n)
		case Or:
			orBlocks(&dst[0], &a[0], &b[0], n)
		case Xor:
			xorBlocks(&dst[0], &a[0], &b[0], n)
		case AndNot:
			andNotBlocks(&dst[0], &a[0], &b[0], n)
		default:
			notBlocks(&dst[0], &a[0], &b[0], n)
		}
		dst, a, b = dst[n:], a[n:], b[n:]
	}
	for ; len(dst) >= 8; dst, a, b = dst[8:], a[8:], b[8:] {
		binary.LittleEndian.PutUint64(dst, op.of(binary.LittleEndian.Uint64(a), binary.LittleEndian.Uint64(b)))
	}
	for i := range dst {
		dst[i] = byte(op.of(uint64(a[i]), uint64(b[i])))
	}
}

func (op Op) of(a, b uint64) uint64 {
	switch op {
	case And:
		return a & b
	case Or:
		return a | b
	case Xor:
		return a ^ b
	case AndNot:
		return a &^ b
	}
	return ^a
}

// RunLength returns how many bytes at the beginning of b have a value.
func RunLength(b []byte, value byte) (n int) {
	const strideBytes = 1024
	for eight := uint64(value) * 0x0101010101010101; len(b)-n >= 8; {
		if differ := binary.LittleEndian.Uint64(b[n:]) ^ eight; differ != 0 {
			return n + bits.TrailingZeros64(differ)/8
		}
		if n += 8; n == strideBytes { // which serves as the pattern for the runtime's own vector code
			for len(b)-n >= strideBytes && bytes.Equal(b[:strideBytes], b[n:n+strideBytes]) {
				n += strideBytes
			}
		}
	}
	for n < len(b) && b[n] == value {
		n++
	}
	return n
}
