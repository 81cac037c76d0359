package resp

import (
	"bytes"
	"math/bits"
	"strconv"
)

// A fixed is the magnitude of an everyday long double, with 64 bits before the point and 128 behind. That holds each such number
// and each sum of two exactly, so it gives the digits of extended without allocating.
type fixed struct{ whole, high, low uint64 }

const (
	// fixedDigitsMax is how many digits a text may have on either side of its point. 10^-18 is above 2^-60, which leaves
	// the bits that rounding needs.
	fixedDigitsMax = 18
	// humanScale is for the 17 decimals of AppendHuman.
	humanScale = 100_000_000_000_000_000
)

// addFixed is AddFloatHuman for plain decimal numbers. It is false for any other texts.
func addFixed(dst, a, b []byte) (text []byte, ok bool) {
	x, negative, ok := parseFixed(a)
	y, otherNegative, otherOK := parseFixed(b)
	if !ok || !otherOK {
		return nil, false
	}
	if negative == otherNegative {
		x = x.plus(y)
	} else if x = x.plus(y.negated()); int64(x.whole) < 0 {
		x, negative = x.negated(), otherNegative
	}
	return x.rounded().appendHuman(dst, negative), true
}

func parseFixed(text []byte) (x fixed, negative, ok bool) {
	text, negative = bytes.CutPrefix(text, []byte("-"))
	before, behind, _ := bytes.Cut(text, []byte("."))
	whole, _, ok := parseDigits(before)
	rest, scale, restOK := parseDigits(behind)
	if !ok || !restOK || len(before) == 0 {
		return x, false, false
	}
	if x.whole = whole; rest == 0 {
		return x, negative, true
	}
	x.high, rest = bits.Div64(rest, 0, scale)
	if x.low, rest = bits.Div64(rest, 0, scale); rest != 0 {
		x.low |= 1 // so it is no tie
	}
	return x.rounded(), negative, true
}

// parseDigits also returns 10 to the power of their number.
func parseDigits(digits []byte) (n, scale uint64, ok bool) {
	if len(digits) > fixedDigitsMax {
		return 0, 0, false
	}
	scale = 1
	for _, c := range digits {
		if c -= '0'; c > 9 {
			return 0, 0, false
		}
		n, scale = n*10+uint64(c), scale*10
	}
	return n, scale, true
}

func (x fixed) plus(y fixed) fixed {
	low, carry := bits.Add64(x.low, y.low, 0)
	high, carry := bits.Add64(x.high, y.high, carry)
	return fixed{x.whole + y.whole + carry, high, low}
}

func (x fixed) negated() fixed { return fixed{^x.whole, ^x.high, ^x.low}.plus(fixed{low: 1}) }

// rounded keeps the 64 highest bits: to nearest, and to even. It adds just under half of the last place, or all of that half
// if the last place is odd, and then cuts.
func (x fixed) rounded() fixed {
	if cut := bits.Len64(x.whole); cut > 0 {
		dropped := uint64(1)<<cut - 1
		x = x.plus(fixed{0, dropped >> 1, ^uint64(0)}).plus(fixed{low: x.high >> cut & 1})
		return fixed{x.whole, x.high &^ dropped, 0}
	}
	if cut := bits.Len64(x.high); cut > 0 {
		dropped, kept := uint64(1)<<cut-1, x.high<<(64-cut)|x.low>>cut
		x = x.plus(fixed{low: dropped>>1 + kept&1})
		x.low &^= dropped
	}
	return x
}

// appendHuman is LongDouble.AppendHuman.
func (x fixed) appendHuman(dst []byte, negative bool) []byte {
	var ofHigh, ofLow fixed
	ofHigh.whole, ofHigh.high = bits.Mul64(x.high, humanScale)
	ofLow.high, ofLow.low = bits.Mul64(x.low, humanScale)
	scaled := ofHigh.plus(ofLow)
	decimals := scaled.plus(fixed{0, 1<<63 - 1, ^uint64(0)}).plus(fixed{low: scaled.whole & 1}).whole
	if decimals == humanScale {
		x.whole, decimals = x.whole+1, 0
	}
	if negative && x.whole|decimals != 0 {
		dst = append(dst, '-')
	}
	if dst = strconv.AppendUint(dst, x.whole, 10); decimals == 0 {
		return dst
	}
	point := len(dst)
	dst = strconv.AppendUint(dst, humanScale+decimals, 10) // whose leading 1 keeps the zeros behind the point
	dst[point] = '.'
	return bytes.TrimRight(dst, "0")
}
