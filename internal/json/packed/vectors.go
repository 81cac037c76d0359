package packed

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

// Float32s returns the elements of an array that is stored as little-endian float32, and nil for any other value.
func (v Value) Float32s() []byte {
	if v.tag == tagFloat32s || v.tag == tagShort32s {
		return v.body
	}
	return nil
}

// TakeFloat32s takes the elements of an array up to the first that is no number, and appends them as little-endian float32.
func (it *Items) TakeFloat32s(dst []byte) []byte {
	order, p := binary.LittleEndian, it.rest
	switch it.tag {
	case tagFloat32s, tagShort32s:
		dst, p = append(dst, p...), nil
	case tagFloat64s:
		dst = slices.Grow(dst, len(p)/2)
		to := dst[len(dst) : len(dst)+len(p)/2]
		for dst = dst[:len(dst)+len(to)]; len(p) >= 8 && len(to) >= 4; p, to = p[8:], to[4:] {
			order.PutUint32(to, math.Float32bits(float32(math.Float64frombits(order.Uint64(p)))))
		}
	}
	for len(p) > 0 {
		var number float32
		switch tag := p[0]; {
		case tag >= tagDecimal && tag < tagInt && len(p) > 8:
			digits, size := digitsIn(order.Uint64(p[1:]))
			number, p = float32(float64(digits)/powersOfTen[tag-tagDecimal]), p[1+size:]
		case tag == tagFloat32 || tag == tagShort32:
			number, p = math.Float32frombits(order.Uint32(p[1:])), p[5:]
		case tag >= tagSmallInt && tag <= tagSmallInt+smallIntMax:
			number, p = float32(tag-tagSmallInt), p[1:]
		default:
			v, size := read(p)
			if !v.IsNumber() {
				it.rest = p
				return dst
			}
			number, p = float32(v.Float()), p[size:]
		}
		dst = order.AppendUint32(dst, math.Float32bits(number))
	}
	it.rest = p
	return dst
}

// digitsIn is binary.Varint without branches, for the digits of a float. Those are below decimalMax, and so end within a word.
func digitsIn(word uint64) (digits int64, size int) {
	ends := ^word & 0x8080808080808080
	word &= ends ^ (ends - 1)
	word = word&0x007f007f007f007f | word&0x7f007f007f007f00>>1
	word = word&0x00003fff00003fff | word&0x3fff00003fff0000>>2
	word = word&0x0fffffff | word&0x0fffffff00000000>>4
	return int64(word>>1) ^ -int64(word&1), min(bits.TrailingZeros64(ends)/8+1, 8)
}
