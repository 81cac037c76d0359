package ledger

import (
	"encoding/binary"
	"math/bits"
)

// A Bucket has some stored places or heads under prints of their names:
//
//	bucket   how many buckets its pack has 4 │ entry …       the count is true only in the first bucket
//	entry    print 6 │ dot 8,  or  print 6 │ length 1 │ stored       the lowest bit of the print says which
//
// An entry whose print is 0 but for that bit is free. Numbers are little endian.
type Bucket []byte

// A Print is 47 bits of a name's hash, and a lowest bit of 0. It is not 0.
type Print uint64

const (
	// BucketHeaderBytes is the length of an empty bucket.
	BucketHeaderBytes = 4
	// PackedBytesMax is how long the stored form of an entry may be.
	PackedBytesMax = 64
	printBytes     = 6
)

// PrintOf is the print of a name with a hash.
func PrintOf(hash uint64) Print { return max(Print(hash>>16)&^1, 2) }

// BucketIn is the number of the print's bucket among so many, by linear hashing: one more bucket takes entries only from its Buddy.
func (p Print) BucketIn(buckets int) int {
	number := int(p>>1) & (1<<bits.Len(uint(buckets-1)) - 1)
	if number >= buckets {
		return Buddy(number)
	}
	return number
}

// Buddy is the bucket from which another one, not the first, is split.
func Buddy(number int) int { return number &^ (1 << (bits.Len(uint(number)) - 1)) }

// AppendBucket appends an empty bucket.
func AppendBucket(dst []byte, buckets int) Bucket {
	return binary.LittleEndian.AppendUint32(dst, uint32(buckets))
}

// Buckets is how many the pack has whose first bucket this is.
func (b Bucket) Buckets() int {
	if len(b) < BucketHeaderBytes {
		return 1
	}
	return max(int(binary.LittleEndian.Uint32(b)), 1)
}

// An Entry is borrowed from a Bucket.
type Entry []byte

// AppendEntry appends one.
func AppendEntry(dst []byte, p Print, stored []byte) Entry {
	if len(stored) == dotBytes {
		return append(binary.LittleEndian.AppendUint64(dst, uint64(p))[:len(dst)+printBytes], stored...)
	}
	return append(binary.LittleEndian.AppendUint64(dst, uint64(p)|1|uint64(len(stored))<<(8*printBytes))[:len(dst)+printBytes+1], stored...)
}

// Print is 0 for a free entry.
func (e Entry) Print() Print {
	return Print(binary.LittleEndian.Uint32(e)&^1) | Print(binary.LittleEndian.Uint16(e[4:]))<<32
}

// Stored is what Place.Store or Head.Store has appended.
func (e Entry) Stored() []byte { return e[printBytes+int(e[0]&1):] }

// Freed is the beginning of the entry once that is free.
func (e Entry) Freed() [printBytes]byte { return [printBytes]byte{e[0] & 1} }

// Entries yields all with their offsets, up to the first that is cut short.
func (b Bucket) Entries(yield func(at int, e Entry) bool) {
	for at := BucketHeaderBytes; at+printBytes < len(b); {
		end := at + printBytes + dotBytes
		if b[at]&1 != 0 {
			end = at + printBytes + 1 + int(b[at+printBytes])
		}
		if end > len(b) || !yield(at, Entry(b[at:end])) {
			return
		}
		at = end
	}
}

// Find returns the entry with a print and its offset, nil if there is none.
func (b Bucket) Find(p Print) (int, Entry) {
	for at, e := range b.Entries {
		if e.Print() == p {
			return at, e
		}
	}
	return 0, nil
}
