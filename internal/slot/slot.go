// Package slot says to which of Redis Cluster's hash slots a key belongs, and names ranges of them.
package slot

import "bytes"

// Count is how many slots there are.
const Count = 16384

// Sites keep their books by partitions, each of PartitionSlots that follow each other. These are the same at all
// sites, however many shards they have.
const (
	PartitionSlots = 16
	Partitions     = Count / PartitionSlots
)

// PartitionOf is the partition of a key.
func PartitionOf(key []byte) int { return Of(key) / PartitionSlots }

// Tag is what stands in a key between the first '{' and the next '}', nil if that is nothing. Keys with the
// same tag stay together.
func Tag(key []byte) []byte {
	open := bytes.IndexByte(key, '{')
	if open < 0 {
		return nil
	}
	tag := key[open+1:]
	if end := bytes.IndexByte(tag, '}'); end > 0 {
		return tag[:end]
	}
	return nil
}

// Of is the slot of a key: CRC-16/XMODEM of its tag, or of all of it.
func Of(key []byte) int {
	if tag := Tag(key); tag != nil {
		key = tag
	}
	var sum uint16
	for ; len(key) >= 4; key = key[4:] {
		sum = sums[3][byte(sum>>8)^key[0]] ^ sums[2][byte(sum)^key[1]] ^ sums[1][key[2]] ^ sums[0][key[3]]
	}
	for _, b := range key {
		sum = sum<<8 ^ sums[0][byte(sum>>8)^b]
	}
	return int(sum % Count)
}

// sums[n][b] is the checksum of the byte b with n zeros behind it.
var sums = func() (sums [4][256]uint16) {
	const polynomial = 0x1021
	for b := range 256 {
		sum := uint16(b) << 8
		for n := range sums {
			for range 8 {
				sum = sum<<1 ^ (sum>>15)*polynomial
			}
			sums[n][b] = sum
		}
	}
	return sums
}()
