package shard

import "math/bits"

// A databaseSet is a set of database numbers. Walking it costs a step for each member, whatever the
// setting of databases is. The zero value is empty.
type databaseSet struct {
	low uint64 // a bit for each of the numbers below lowDatabases, which most servers stay within

	highCount int
	high      []uint64 // a bit for each number; the first word is unused
	summary   []uint64 // a bit for each word of high that is not 0
}

const lowDatabases = 64

func (d *databaseSet) empty() bool { return d.low == 0 && d.highCount == 0 }

func (d *databaseSet) add(number int) {
	if uint(number) < lowDatabases {
		d.low |= 1 << uint(number)
	} else {
		d.addHigh(number)
	}
}

func (d *databaseSet) addHigh(number int) {
	word, bit := number/64, uint64(1)<<(number%64)
	if word >= len(d.high) {
		d.high = append(d.high, make([]uint64, word+1-len(d.high))...)
		d.summary = append(d.summary, make([]uint64, word/64+1-len(d.summary))...)
	}
	if d.high[word]&bit == 0 {
		d.high[word] |= bit
		d.summary[word/64] |= 1 << (word % 64)
		d.highCount++
	}
}

func (d *databaseSet) remove(number int) {
	word, bit := number/64, uint64(1)<<(number%64)
	switch {
	case number < lowDatabases:
		d.low &^= bit
	case word < len(d.high) && d.high[word]&bit != 0:
		if d.high[word] &^= bit; d.high[word] == 0 {
			d.summary[word/64] &^= 1 << (word % 64)
		}
		d.highCount--
	}
}

// put adds or removes a number.
func (d *databaseSet) put(number int, member bool) {
	if member {
		d.add(number)
	} else {
		d.remove(number)
	}
}

func (d *databaseSet) clear() {
	for d.low = 0; d.highCount > 0; {
		d.remove(d.nextHigh(0))
	}
}

// next returns the lowest member that is not below from, or -1.
func (d *databaseSet) next(from int) int {
	if rest := d.low >> uint(from); rest != 0 {
		return from + bits.TrailingZeros64(rest)
	}
	if d.highCount == 0 {
		return -1
	}
	return d.nextHigh(from)
}

func (d *databaseSet) nextHigh(from int) int {
	word := from / 64
	if word >= len(d.high) {
		return -1
	}
	if rest := d.high[word] >> (from % 64); rest != 0 {
		return from + bits.TrailingZeros64(rest)
	}
	for word++; word/64 < len(d.summary); word = (word/64 + 1) * 64 {
		if rest := d.summary[word/64] >> (word % 64); rest != 0 {
			word += bits.TrailingZeros64(rest)
			return word*64 + bits.TrailingZeros64(d.high[word])
		}
	}
	return -1
}

// nextAround is next, which starts over at 0 behind the highest member.
func (d *databaseSet) nextAround(from int) int {
	if number := d.next(from); number >= 0 {
		return number
	}
	return d.next(0)
}

// all yields the members in ascending order. The set may change meanwhile.
func (d *databaseSet) all(yield func(int) bool) {
	for number := d.next(0); number >= 0 && yield(number); number = d.next(number + 1) {
	}
}
