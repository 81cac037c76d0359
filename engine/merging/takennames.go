package merging

import (
	"bytes"
	"cmp"
	"slices"

	"hyperkv/internal/effect"
	"hyperkv/shard/ledger"
)

// A takenNames is the names of one partition in their order, each once with its last dot. A name is decoded only when it is asked
// for, because a partition may have millions.
type takenNames struct {
	// The names lie in whole, or else in the lists of split. bytes is their length.
	whole []byte
	split [][]byte
	bytes int
	refs  []nameRef
}

// A nameRef says where a name and its key lie.
type nameRef struct {
	// at is the offset in the list times ledger.RangeCount, plus the list's index.
	at       uint64
	keyBytes uint32
	database uint16
	// keyFrom is how far behind at the key begins.
	keyFrom uint8
}

func (t *takenNames) list(i int) []byte {
	if t.split == nil {
		return t.whole
	}
	return t.split[i]
}

func (t *takenNames) from(ref nameRef) []byte {
	return t.list(int(ref.at % ledger.RangeCount))[ref.at/ledger.RangeCount:]
}

func (t *takenNames) name(ref nameRef) named { return readNamed(&ledger.Reader{Bytes: t.from(ref)}) }

func (t *takenNames) key(ref nameRef) []byte { return t.from(ref)[ref.keyFrom:][:ref.keyBytes] }

func (t *takenNames) compareKeys(a, b nameRef) int {
	if a.database != b.database {
		return cmp.Compare(a.database, b.database)
	}
	return bytes.Compare(t.key(a), t.key(b))
}

// countOfKey is how many names the first key has, of which there is one.
func (t *takenNames) countOfKey() int {
	n := 1
	for n < len(t.refs) && t.compareKeys(t.refs[0], t.refs[n]) == 0 {
		n++
	}
	return n
}

// nextKey removes the names of the first key, and appends them to dst.
func (t *takenNames) nextKey(dst []named) []named {
	n := t.countOfKey()
	dst = slices.Grow(dst, n)
	for _, ref := range t.refs[:n] {
		dst = append(dst, t.name(ref))
	}
	t.refs = t.refs[n:]
	return dst
}

// take is peek, and removes the names from the roll.
func (r *roll) take(room []nameRef, partition int, ranges ledger.Ranges, skipped ledger.Vector) takenNames {
	t := r.peek(room, partition, ranges, skipped)
	r.remove(partition, ranges)
	return t
}

// peek returns the names of some ranges of a partition, and reuses the memory of room for them. They are borrowed until the next is
// added. Those whose dots are in skipped are left out, if that is not nil.
func (r *roll) peek(room []nameRef, partition int, ranges ledger.Ranges, skipped ledger.Vector) takenNames {
	lists := r.lists(partition, ranges, false)
	t := takenNames{refs: room[:0]}
	for i, l := range lists {
		if isCut(&ranges, i) { // the list keeps its other names
			l.names = appendNames(nil, l.names, func(n *named) bool { return r.has(&ranges, i, n) })
		}
		if t.whole, t.bytes = l.names, t.bytes+len(l.names); len(lists) > 1 {
			t.split = append(t.split, l.names)
		}
	}
	if t.bytes > frameBytesMax { // append would leave four times the list as garbage
		count := 0
		for i := range lists {
			for in := (ledger.Reader{Bytes: t.list(i)}); in.More(); count++ {
				readNamed(&in)
			}
		}
		t.refs = slices.Grow(t.refs, count)
	}
	for i := range lists {
		for in := (ledger.Reader{Bytes: t.list(i)}); in.More(); {
			at := uint64(len(t.list(i))-len(in.Bytes))*ledger.RangeCount + uint64(i)
			if n := readNamed(&in); skipped == nil || !skipped.Has(n.dot) {
				keyFrom := dotBytes + effect.VarintBytes(n.database) + effect.VarintBytes(len(n.key))
				t.refs = append(t.refs, nameRef{at: at, keyBytes: uint32(len(n.key)), database: uint16(n.database), keyFrom: uint8(keyFrom)})
			}
		}
	}
	if len(t.refs) > 1 {
		t.sort()
	}
	return t
}

// sort orders the names, and keeps of each the one with the last dot. Of two with one dot the later counts.
func (t *takenNames) sort() {
	slices.SortFunc(t.refs, func(a, b nameRef) int {
		if order := t.compareKeys(a, b); order != 0 {
			return order
		}
		x, y := t.name(a), t.name(b)
		return cmp.Or(bytes.Compare(x.member, y.member), cmp.Compare(y.dot.Number(), x.dot.Number()), cmp.Compare(b.at, a.at))
	})
	t.refs = slices.CompactFunc(t.refs, func(a, b nameRef) bool {
		return t.compareKeys(a, b) == 0 && bytes.Equal(t.name(a).member, t.name(b).member)
	})
}
