package zsets

import (
	"hash/maphash"
	"math/bits"
	"slices"
	"sync"

	"hyperkv/shard/object"
)

// A scoreTable is a hash table of the members of an input, for a command that looks for many of them: a sorted set itself
// walks two trees for each. The members are borrowed.
type scoreTable struct {
	members []scoredMember
	// slots has numbers of members from 1 on, and 0 where it is empty. Its length is a power of two, and at least half of it is empty.
	slots []uint32
}

type scoredMember struct {
	member object.Element
	score  float64
}

const (
	// tabulatedMin is the size of the smallest input that is worth a table.
	tabulatedMin = 16
	// tabulatedMax bounds the members of all tables of a command, which take about 56 bytes each. Further inputs are searched.
	tabulatedMax = 1 << 17
	// tabulatedKept is for how many members an idle table may keep memory.
	tabulatedKept = 4 << 10
)

var (
	idleTables = sync.Pool{New: func() any { return new(scoreTable) }}
	tableSeed  = maphash.MakeSeed()
)

func tabulate(in *input) *scoreTable {
	t := idleTables.Get().(*scoreTable)
	t.members = slices.Grow(t.members, in.size)
	in.each(func(member object.Element, score float64) bool {
		t.members = append(t.members, scoredMember{member, score})
		return true
	})
	t.slots = append(t.slots[:0], make([]uint32, 2<<bits.Len(uint(len(t.members))))...)
	mask := uint64(len(t.slots) - 1)
	var digits [20]byte
	for i := range t.members {
		at := maphash.Bytes(tableSeed, t.members[i].member.Bytes(digits[:]))
		for t.slots[at&mask] != 0 {
			at++
		}
		t.slots[at&mask] = uint32(i + 1)
	}
	return t
}

func (t *scoreTable) score(text []byte) (score float64, ok bool) {
	member, mask := object.ElementOf(text), uint64(len(t.slots)-1)
	for at := maphash.Bytes(tableSeed, text); t.slots[at&mask] != 0; at++ {
		if m := &t.members[t.slots[at&mask]-1]; m.member.Is(member) {
			return m.score, true
		}
	}
	return 0, false
}

func (t *scoreTable) release() {
	if cap(t.members) <= tabulatedKept {
		clear(t.members)
		t.members = t.members[:0]
		idleTables.Put(t)
	}
}
