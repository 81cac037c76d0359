package rdb

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// LZF, the compression of texts in RDB:
//
//	000LLLLL …                     L+1 bytes as they are
//	LLLOOOOO OOOOOOOO              L+2 bytes from O+1 bytes back, L in 1..6
//	111OOOOO LLLLLLLL OOOOOOOO     the same, L counted from 7
const (
	lzfLiteralMax  = 1 << 5
	lzfDistanceMax = 1 << 13
	lzfMatchMin    = 3
	lzfMatchMax    = 2 + 7 + 255
	// lzfRatioMax is more than a byte can expand to: three make lzfMatchMax.
	lzfRatioMax = lzfMatchMax/3 + 1

	lzfTableBits = 13
)

// lzfTable remembers where three bytes were seen last, by their hash: the place behind them,
// counted from the beginning of the first text. What is below base is of earlier ones.
type lzfTable struct {
	places [1 << lzfTableBits]uint32
	base   uint32
}

// next makes the table that of the next text, and returns its base.
func (t *lzfTable) next(length int) int {
	if uint64(t.base)+uint64(length)+1 > math.MaxUint32 {
		*t = lzfTable{}
	}
	base := int(t.base)
	t.base += uint32(length) + 1
	return base
}

// lzfCompress appends the compressed text to dst if it is shorter than most.
func lzfCompress(dst, text []byte, most int, table *lzfTable) (out []byte, ok bool) {
	start := len(dst)
	base := table.next(len(text))
	literals := 0 // of the run before i that is not yet written
	i := 0
	for i+4 <= len(text) {
		four := binary.LittleEndian.Uint32(text[i:])
		slot := &table.places[four<<8*2654435761>>(32-lzfTableBits)]
		candidate := int(*slot) - 1 - base
		*slot = uint32(base + i + 1)
		if candidate < 0 || i-candidate > lzfDistanceMax || (binary.LittleEndian.Uint32(text[candidate:])^four)<<8 != 0 {
			// The longer nothing was found, the less is looked for.
			step := 1 + literals>>6
			literals += step
			i += step
			continue
		}
		if len(dst)-start+literals >= most {
			return dst[:start], false
		}
		most := min(lzfMatchMax, len(text)-i)
		length := lzfMatchMin
		for length+8 <= most {
			differ := binary.LittleEndian.Uint64(text[candidate+length:]) ^ binary.LittleEndian.Uint64(text[i+length:])
			if differ != 0 {
				length += bits.TrailingZeros64(differ) / 8
				break
			}
			length += 8
		}
		for length < most && text[candidate+length] == text[i+length] {
			length++
		}
		if literals > lzfLiteralMax {
			dst = lzfLiterals(dst, text[i-literals:i])
		} else if literals > 0 {
			dst = appendShort(append(dst, byte(literals-1)), text[i-literals:], literals)
		}
		literals = 0
		distance, code := i-candidate-1, length-2
		if code < 7 {
			dst = append(dst, byte(code<<5|distance>>8), byte(distance))
		} else {
			dst = append(dst, byte(7<<5|distance>>8), byte(code-7), byte(distance))
		}
		i += length
	}
	dst = lzfLiterals(dst, text[i-literals:]) // i may be behind the end, as far as it was counted
	if len(dst)-start >= most {
		return dst[:start], false
	}
	return dst, true
}

// appendShort appends the first n bytes of src, and may overwrite room behind them. Most runs are so short that a call
// of memmove costs more than the copy.
func appendShort(dst, src []byte, n int) []byte {
	const block = 16
	if at := len(dst); n <= block && len(src) >= block && cap(dst)-at >= block {
		*(*[block]byte)(dst[at : at+block]) = [block]byte(src)
		return dst[:at+n]
	}
	return append(dst, src[:n]...)
}

func lzfLiterals(dst, run []byte) []byte {
	for len(run) > 0 {
		n := min(len(run), lzfLiteralMax)
		dst = append(append(dst, byte(n-1)), run[:n]...)
		run = run[n:]
	}
	return dst
}

// lzfSpan takes whole instructions from the front of compressed until they stand for at least so many bytes, and returns how long
// they are and what they stand for.
func lzfSpan(compressed []byte, wanted int) (used, gained int) {
	for gained < wanted && used < len(compressed) {
		control := int(compressed[used])
		size, length := 2, control>>5+2
		switch {
		case control < lzfLiteralMax:
			size, length = control+2, control+1
		case control>>5 == 7:
			if size = 3; used+1 < len(compressed) {
				length += int(compressed[used+1])
			}
		}
		if used+size > len(compressed) {
			break
		}
		used, gained = used+size, gained+length
	}
	return used, gained
}

// lzfExpand appends what compressed stands for to dst, if it is n bytes. dst is the text before those.
func lzfExpand(dst, compressed []byte, n int) (out []byte, ok bool) {
	start := len(dst)
	for i := 0; i < len(compressed); {
		control := int(compressed[i])
		i++
		if control < lzfLiteralMax {
			run := control + 1
			if run > len(compressed)-i || len(dst)-start+run > n {
				return nil, false
			}
			dst = appendShort(dst, compressed[i:], run)
			i += run
			continue
		}
		length := control >> 5
		if length == 7 {
			if i == len(compressed) {
				return nil, false
			}
			length += int(compressed[i])
			i++
		}
		length += 2
		if i == len(compressed) {
			return nil, false
		}
		from := len(dst) - (control&0x1f<<8 | int(compressed[i])) - 1
		i++
		if from < 0 || len(dst)-start+length > n {
			return nil, false
		}
		for length > 0 { // more at each turn, if it reads what it writes
			n := min(length, len(dst)-from)
			dst = appendShort(dst, dst[from:], n)
			length -= n
		}
	}
	return dst, len(dst)-start == n
}
