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

// all yields the logs in the set.
func (s logSet) all() iter.Seq[int] { return s.read((*atomic.Uint64).Load) }

// drain removes the logs from the set, each before it is yielded.
func (s logSet) drain() iter.Seq[int] {
	return s.read(func(word *atomic.Uint64) uint64 { return word.Swap(0) })
}

func (s logSet) read(load func(*atomic.Uint64) uint64) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range s {
			for word := load(&s[i]); word != 0; word &= word - 1 {
				if !yield(i*64 + bits.TrailingZeros64(word)) {
					return
				}
			}
		}
	}
}
