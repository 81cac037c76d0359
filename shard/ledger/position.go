package ledger

import "encoding/binary"

// A position is the name of an element of a list, and positions compare as their bytes do. It is a path of steps:
//
//	digit 8 │ writer 2 │ digit │ writer …      big endian
//
// An element that is added at an end has one step, whose digit is the time. So what sites push at the same end stands
// in the order in which they did it, and no position is given out twice.
const (
	stepBytes   = 10
	digitMiddle = 1 << 63
	// Digits lie less than digitReach from the middle, so that there is always another.
	digitReach    = 1 << 62
	ticksPerMilli = 1 << 20
)

// Positions gives them out.
type Positions struct{ tick uint64 }

// Between appends a position that lies between two, either of which may be nil for an end of the list.
func (ps *Positions) Between(dst, left, right []byte, w Writer, nowMillis int64) []byte {
	ps.tick = max(ps.tick+1, uint64(max(nowMillis, 0))*ticksPerMilli)
	shared := 0
	for shared < len(left) && shared < len(right) && string(left[shared:][:stepBytes]) == string(right[shared:][:stepBytes]) {
		shared += stepBytes
	}
	var digit uint64
	if shared == len(left) && right != nil { // before the step that right has more
		if next := binary.BigEndian.Uint64(right[shared:]); next <= digitMiddle {
			ps.tick = max(ps.tick, digitMiddle-next+1)
		}
		digit = digitMiddle - ps.tick
	} else {
		if right != nil {
			shared += stepBytes
		}
		if shared < len(left) {
			if last := binary.BigEndian.Uint64(left[shared:]); last >= digitMiddle {
				ps.tick = max(ps.tick, last-digitMiddle+1)
			}
		}
		digit = digitMiddle + ps.tick
	}
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(append(dst, left[:shared]...), digit), uint16(w))
}

// AppendAdopted appends the position of an element that a list had before there were sites. It follows from the number
// of the element and a sum of the whole list, so that a list which several sites have had stays one. It lies before
// all times.
func AppendAdopted(dst []byte, listSum uint64, number int) []byte {
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(dst, digitMiddle+listSum>>8+uint64(number)), 0)
}

// IsAdopted reports whether a position is from AppendAdopted.
func IsAdopted(p []byte) bool { return len(p) == stepBytes && binary.BigEndian.Uint16(p[8:]) == 0 }

// IsPosition says that bytes are one.
func IsPosition(p []byte) bool {
	for at := 0; at+stepBytes <= len(p); at += stepBytes {
		if binary.BigEndian.Uint64(p[at:])-(digitMiddle-digitReach) > 2*digitReach {
			return false
		}
	}
	return len(p) > 0 && len(p)%stepBytes == 0
}
