package hyperloglog

import "encoding/binary"

// skipRuns passes over runs eight bytes at a time, with no branch on their kinds. It begins with the run at an offset, whose
// first register is given, and returns the same of a later run. If it moves at all, three more runs lie before the register.
func skipRuns(s sketch, at, first, register int) (int, int) {
	for next, nextFirst := at, first; next+8 <= len(s); {
		count, bytes := sumRuns(binary.LittleEndian.Uint64(s[next:]))
		if nextFirst+count > register {
			break
		}
		at, first = next, nextFirst
		next, nextFirst = next+bytes, nextFirst+count
	}
	return at, first
}

const eachByte = 0x0101010101010101

// sumRuns returns the registers and the length of the whole runs in eight bytes that begin with a run.
func sumRuns(w uint64) (count, bytes int) {
	const gatherBits = 0x0102040810204080 // the lowest bits of all bytes, into the highest byte
	marked := w >> 6 &^ (w >> 7) & eachByte
	long := longRuns[marked*gatherBits>>56]
	values := w >> 7 & eachByte &^ (long << 8)
	low := w &^ long &^ (values * 0xfc)
	high := w & long & (eachByte >> 8 * 0x3f) // not of a run whose second byte is missing
	runs := (eachByte &^ long) * eachByte >> 56
	return int(sumBytes(low) + sumBytes(high)<<8 + runs), 8 - int(long>>63)
}

func sumBytes(w uint64) uint64 {
	const even = 0x00ff00ff00ff00ff
	return (w&even + w>>8&even) * 0x0001000100010001 >> 48
}

// longRuns has the mask of the bytes that begin a long run, by which bytes have its mark. A second byte may have it by chance.
var longRuns = func() (masks [256]uint64) {
	for marked := range masks {
		for i := 0; i < 8; i++ {
			if marked>>i&1 != 0 {
				masks[marked] |= 0xff << (8 * i)
				i++
			}
		}
	}
	return masks
}()
