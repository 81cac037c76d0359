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
	bytes []byte
	refs  []nameRef
}

// A nameRef says where a name and its key lie in takenNames.bytes.
type nameRef struct {
	at       int
	keyBytes uint32
	database uint16
	// keyFrom is how far behind at the key begins.
	keyFrom uint8
}

func (t *takenNames) name(ref nameRef) named {
	return readNamed(&ledger.Reader{Bytes: t.bytes[ref.at:]})
}

func (t *takenNames) key(ref nameRef) []byte { return t.bytes[ref.at+int(ref.keyFrom):][:ref.keyBytes] }

func (t *takenNames) compareKeys(a, b nameRef) int {
	if a.database != b.database {
		return cmp.Compare(a.database, b.database)
	}
	return bytes.Compare(t.key(a), t.key(b))
}

// nextKey removes the names of the first key, of which there is one, and appends them to dst.
func (t *takenNames) nextKey(dst []named) []named {
	n := 1
	for n < len(t.refs) && t.compareKeys(t.refs[0], t.refs[n]) == 0 {
		n++
	}
	dst = slices.Grow(dst, n)
	for _, ref := range t.refs[:n] {
		dst = append(dst, t.name(ref))
	}
	t.refs = t.refs[n:]
	return dst
}

// take removes the names of a partition, and reuses the memory of room for them. They are borrowed until the next is added. Those
// whose dots are in skipped are left out, if that is not nil.
func (r *roll) take(room []nameRef, partition int, skipped ledger.Vector) takenNames {
	t := takenNames{bytes: r.names(partition), refs: room[:0]}
	if len(t.bytes) > frameBytesMax { // append would leave four times the list as garbage
		t.refs = slices.Grow(t.refs, countNames(t.bytes))
	}
	for in := (ledger.Reader{Bytes: t.bytes}); in.More(); {
		at := len(t.bytes) - len(in.Bytes)
		if n := readNamed(&in); skipped == nil || !skipped.Has(n.dot) {
			keyFrom := dotBytes + effect.VarintBytes(n.database) + effect.VarintBytes(len(n.key))
			t.refs = append(t.refs, nameRef{at: at, keyBytes: uint32(len(n.key)), database: uint16(n.database), keyFrom: uint8(keyFrom)})
		}
	}
	if r.set(partition, t.bytes[:0]); len(t.refs) > 1 {
		t.sort()
	}
	return t
}

func countNames(names []byte) (count int) {
	for in := (ledger.Reader{Bytes: names}); in.More(); count++ {
		readNamed(&in)
	}
	return count
}

// sort orders the names, and keeps of each the one with the last dot. Of two with one dot the later counts.
func (t *takenNames) sort() {
	slices.SortFunc(t.refs, func(a, b nameRef) int {
		if order := t.compareKeys(a, b); order != 0 {
			return order
		}
		x, y := t.name(a), t.name(b)
		return cmp.Or(bytes.Compare(x.member, y.member), cmp.Compare(y.dot.Number(), x.dot.Number()), b.at-a.at)
	})
	t.refs = slices.CompactFunc(t.refs, func(a, b nameRef) bool {
		return t.compareKeys(a, b) == 0 && bytes.Equal(t.name(a).member, t.name(b).member)
	})
}
