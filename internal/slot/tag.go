package slot

import (
	"strconv"
	"sync"
)

// TagFor returns a short hash tag, without braces, whose keys belong to a slot.
func TagFor(slot int) string { return strconv.FormatUint(uint64(tagNumbers()[slot]), tagBase) }

const tagBase = 36

// tagNumbers has for each slot the lowest positive number whose digits hash to that slot.
var tagNumbers = sync.OnceValue(func() *[Count]uint32 {
	var numbers [Count]uint32
	var digits []byte
	for number, found := uint32(1), 0; found < Count; number++ {
		digits = strconv.AppendUint(digits[:0], uint64(number), tagBase)
		if slot := Of(digits); numbers[slot] == 0 {
			numbers[slot] = number
			found++
		}
	}
	return &numbers
})
