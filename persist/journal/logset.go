package journal

import (
	"iter"
	"math/bits"
	"sync/atomic"
)

// A logSet is a set of the numbers of logs. Safe for concurrent use.
type logSet []atomic.Uint64

// newLogSet gives the set whole cache lines, since every commit reads it.
func newLogSet(logs int) logSet {
	words := (logs + 63) / 64
	return make(logSet, words, (words+15)&^15)
}

// add writes nothing if the log is in the set.
func (s logSet) add(log int) {
	if word, bit := &s[log/64], uint64(1)<<(log%64); word.Load()&bit == 0 {
		word.Or(bit)
	}
}

func (s logSet) remove(log int) { s[log/64].And(^(uint64(1) << (log % 64))) }

func (s logSet) empty() bool {
	for i := range s {
		if s[i].Load() != 0 {
			return false
		}
	}
	return true
}

func (s logSet) clear() {
	for i := range s {
		s[i].Store(0)
	}
}

// all yields the logs in the set.
func (s logSet) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range s {
			for word := s[i].Load(); word != 0; word &= word - 1 {
				if !yield(i*64 + bits.TrailingZeros64(word)) {
					return
				}
			}
		}
	}
}
