package scancursor

import "math/bits"

const (
	tagBits   = 12
	depthBits = 5
	placeBits = 27
	flagBits  = 4 // stamp and crowd

	placeShift = tagBits + depthBits
	flagShift  = placeShift + placeBits
	shardShift = flagShift + flagBits

	shortMark = 0b11100 << tagBits
)

// shardBits is how many bits a short cursor gives the shard, by its field width.
var shardBits = [4]int{2, 4, 6, 10}

func low(n uint64, count int) uint64 { return n & (1<<count - 1) }

// Shorten returns the short form of a long cursor. It leaves 0 as it is, and any cursor that has no short form.
//
// The place is rounded down to the beginning of its segment. That can repeat keys, and never skips any.
func Shorten(long uint64) uint64 {
	shard, depth := long>>shardShift, int(low(long>>tagBits, depthBits))
	if long == 0 || depth > placeBits {
		return long
	}
	for width, count := range shardBits {
		if shard < 1<<count {
			place := 1<<depth | low(long>>placeShift, placeBits)>>(placeBits-depth)
			upper := (place<<flagBits|low(long>>flagShift, flagBits))<<count | shard
			return upper<<placeShift | shortMark | uint64(width)<<tagBits | low(long, tagBits)
		}
	}
	return long
}

// Lengthen returns the long form of a cursor of either form. It accepts every number.
func Lengthen(cursor uint64) uint64 {
	if cursor&shortMark != shortMark {
		return cursor
	}
	count, upper := shardBits[low(cursor>>tagBits, 2)], cursor>>placeShift
	shard, flags, place := low(upper, count), low(upper>>count, flagBits), upper>>(count+flagBits)
	depth := bits.Len64(place) - 1
	if depth < 0 || depth > placeBits {
		return cursor
	}
	place = low(place, depth) << (placeBits - depth)
	return shard<<shardShift | flags<<flagShift | place<<placeShift | uint64(depth)<<tagBits | low(cursor, tagBits)
}
