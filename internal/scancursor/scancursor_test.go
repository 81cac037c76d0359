package scancursor

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"testing"
)

func long(shard, flags, place uint64, depth int, tag uint64) uint64 {
	return shard<<48 | flags<<44 | place<<17 | uint64(depth)<<12 | tag
}

func TestBothFormsLeadToTheLongForm(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for shard := range uint64(1100) {
		for depth := range placeBits + 1 {
			flags, place, tag := random.Uint64N(16), random.Uint64N(1<<placeBits), random.Uint64N(1<<tagBits)
			cursor, want := long(shard, flags, place, depth, tag), long(shard, flags, place>>(placeBits-depth)<<(placeBits-depth), depth, tag)
			if shard >= 1024 {
				want = cursor // there is no short form
			}
			if got := Lengthen(Shorten(cursor)); got != want {
				t.Fatalf("%#x has become %#x, want %#x", cursor, got, want)
			}
			if got := Lengthen(cursor); got != cursor {
				t.Fatalf("the long cursor %#x is read as %#x", cursor, got)
			}
		}
	}
}

func TestShortCursorsGrowWithTheTable(t *testing.T) {
	f := func(shards uint64, depth, wantBits int) {
		t.Helper()
		if got := bits.Len64(Shorten(long(shards-1, 15, 1<<placeBits-1, depth, 1<<tagBits-1))); got != wantBits {
			t.Errorf("%d shards of depth %d take %d bits, want %d", shards, depth, got, wantBits)
		}
	}
	f(1, 0, 24)
	f(4, 22, 46)
	f(16, 20, 46)
	f(64, 18, 46)
	f(64, 25, 53)
	f(1024, 14, 46)
	f(1024, placeBits, 59)
}

func TestOtherNumbersStay(t *testing.T) {
	for _, cursor := range []uint64{0, shortMark, math.MaxUint64} {
		if shortened, lengthened := Shorten(cursor), Lengthen(cursor); shortened != cursor || lengthened != cursor {
			t.Errorf("%#x has become %#x and %#x", cursor, shortened, lengthened)
		}
	}
}
