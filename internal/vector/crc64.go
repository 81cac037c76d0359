package vector

import (
	"encoding/binary"
	"hash/crc64"
)

// A CRC64 is a reflected checksum without inversions. Package hash/crc64 keeps its fast tables only for two polynomials, and
// for any other builds them anew in each call. Immutable.
type CRC64 struct {
	// tables[i] is the checksum of a byte with i zeros behind it.
	tables [8]crc64.Table
	// factors are x^191 and x^127 modulo the polynomial. They move the two halves of 16 bytes onto the next 16 bytes; a
	// product of reflected numbers brings one more x by itself.
	factors [2]uint64
}

// NewCRC64 takes a reflected polynomial.
func NewCRC64(polynomial uint64) *CRC64 {
	c := &CRC64{}
	c.tables[0] = *crc64.MakeTable(polynomial)
	for i := 1; i < len(c.tables); i++ {
		for b, sum := range &c.tables[i-1] {
			c.tables[i][b] = c.tables[0][byte(sum)] ^ sum>>8
		}
	}
	var zeros [16]byte
	const xTo63 = 1
	c.factors = [2]uint64{c.byTables(xTo63, zeros[:]), c.byTables(xTo63, zeros[:8])}
	return c
}

// Update continues a checksum over more bytes.
func (c *CRC64) Update(sum uint64, b []byte) uint64 {
	for n := blocksOf(len(b)); n > 0 && hasCarrylessMultiply; n = blocksOf(len(b)) {
		var state [16]byte // the kernel leaves 16 bytes that have the checksum of all so far
		binary.LittleEndian.PutUint64(state[:], sum)
		foldBlocks(&state, &c.factors, &b[0], n)
		sum, b = c.byTables(0, state[:]), b[n:]
	}
	return c.byTables(sum, b)
}

func (c *CRC64) byTables(sum uint64, b []byte) uint64 {
	t := &c.tables
	for ; len(b) >= 8; b = b[8:] {
		x := sum ^ binary.LittleEndian.Uint64(b)
		sum = t[7][byte(x)] ^ t[6][byte(x>>8)] ^ t[5][byte(x>>16)] ^ t[4][byte(x>>24)] ^
			t[3][byte(x>>32)] ^ t[2][byte(x>>40)] ^ t[1][byte(x>>48)] ^ t[0][x>>56]
	}
	for _, x := range b {
		sum = t[0][byte(sum)^x] ^ sum>>8
	}
	return sum
}
