package vector

// Registers have six bits, and lie either in a byte each or packed: four in three bytes, from the lowest bit on. Their number
// is a multiple of four.

// registerBlocks leaves the last registers to plain Go, because a kernel touches more than its own packed bytes.
func registerBlocks(registers int) int { return blocksOf(max(registers-8, 0)) }

// MaxUnpack raises each register to the packed one.
func MaxUnpack(registers, packed []byte) {
	packed = packed[:len(registers)/4*3]
	for n := registerBlocks(len(registers)); n > 0; n = registerBlocks(len(registers)) {
		maxUnpackBlocks(&registers[0], &packed[0], n)
		registers, packed = registers[n:], packed[n/4*3:]
	}
	for r := registers; len(r) >= 4; r, packed = r[4:], packed[3:] {
		four := uint32(packed[0]) | uint32(packed[1])<<8 | uint32(packed[2])<<16
		r[0], r[1], r[2], r[3] = max(r[0], byte(four&63)), max(r[1], byte(four>>6&63)), max(r[2], byte(four>>12&63)), max(r[3], byte(four>>18))
	}
}

// Pack packs registers, which are all below 64.
func Pack(packed, registers []byte) {
	packed = packed[:len(registers)/4*3]
	for n := registerBlocks(len(registers)); n > 0; n = registerBlocks(len(registers)) {
		packBlocks(&packed[0], &registers[0], n)
		registers, packed = registers[n:], packed[n/4*3:]
	}
	for r := registers; len(r) >= 4; r, packed = r[4:], packed[3:] {
		four := uint32(r[0]) | uint32(r[1])<<6 | uint32(r[2])<<12 | uint32(r[3])<<18
		packed[0], packed[1], packed[2] = byte(four), byte(four>>8), byte(four>>16)
	}
}
