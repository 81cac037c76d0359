package packed

import (
	"encoding/binary"
	"math"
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
		for ; len(p) >= 8; p = p[8:] {
			dst = order.AppendUint32(dst, math.Float32bits(float32(math.Float64frombits(order.Uint64(p)))))
		}
	}
	for len(p) > 0 {
		var number float32
		switch tag := p[0]; {
		case tag == tagFloat32 || tag == tagShort32:
			number, p = math.Float32frombits(order.Uint32(p[1:])), p[5:]
		case tag >= tagSmallInt && tag <= tagSmallInt+smallIntMax:
			number, p = float32(tag-tagSmallInt), p[1:]
		case tag >= tagDecimal && tag < tagInt:
			digits, size := binary.Varint(p[1:])
			number, p = float32(float64(digits)/powersOfTen[tag-tagDecimal]), p[1+size:]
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
