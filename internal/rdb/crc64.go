package rdb

import "hyperkv/internal/vector"

// jones has the polynomial of Redis' checksums, reflected.
var jones = vector.NewCRC64(0x95ac9329ac4bc9b5)

// Checksum continues the CRC-64 of Redis over more bytes; it starts with 0.
func Checksum(sum uint64, more []byte) uint64 { return jones.Update(sum, more) }
