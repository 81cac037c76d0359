package evict

import (
	"math/bits"
	"unsafe"

	"hyperkv/shard/ds"
)

// ghosts remembers the words of keys that were evicted, by their hashes. A bucket has the latest
// first and forgets the oldest. One key in a thousand is taken for another. The zero value
// remembers nothing.
//
//	ghost: │ print 13 │ bits 23 to 6 of the word │ reusedBit │      0 is none
type ghosts struct {
	words []uint64 // the buckets
	count [2]int   // by the reusedBit
}

type ghostBucket [8]uint32

const (
	ghostBytes  = 4
	bucketBytes = int64(unsafe.Sizeof(ghostBucket{}))
	printAt     = 19
	wordShift   = 5 // by which a word is shorter in a ghost
)

func (g *ghosts) bytes() int64 { return int64(len(g.words)) * 8 }

// resize forgets everything, and makes the table about so long.
func (g *ghosts) resize(bytes int64) {
	ds.FreeWords(g.words)
	*g = ghosts{words: ds.NewWords(int(bytes / bucketBytes * bucketBytes / 8))}
}

func (g *ghosts) find(hash uint64) (b *ghostBucket, print uint32) {
	at, _ := bits.Mul64(hash, uint64(g.bytes()/bucketBytes))
	return (*ghostBucket)(unsafe.Pointer(&g.words[at*uint64(bucketBytes/8)])), max(uint32(hash)<<printAt>>printAt, 1)
}

func (g *ghosts) prefetch(hash uint64) {
	if len(g.words) > 0 {
		b, _ := g.find(hash)
		ds.Prefetch(unsafe.Pointer(b), 1)
	}
}

func (g *ghosts) add(hash uint64, word uint32) {
	if len(g.words) == 0 {
		return
	}
	b, print := g.find(hash)
	if oldest := b[len(b)-1]; oldest != 0 {
		g.count[oldest&reusedBit]--
	}
	copy(b[1:], b[:])
	rounded := (word + 1<<wordShift) & wordMask
	b[0] = print<<printAt | rounded>>wordShift&^reusedBit | word&reusedBit
	g.count[word&reusedBit]++
}

// take forgets the ghost of a key, and returns its word and how many of its bucket are later.
func (g *ghosts) take(hash uint64) (word uint32, later int, ok bool) {
	if len(g.words) == 0 {
		return 0, 0, false
	}
	b, print := g.find(hash)
	for i, ghost := range b {
		if ghost>>printAt == print {
			copy(b[i:], b[i+1:])
			b[len(b)-1] = 0
			g.count[ghost&reusedBit]--
			return ghost&^reusedBit<<wordShift&wordMask | ghost&reusedBit, i, true
		}
	}
	return 0, 0, false
}
