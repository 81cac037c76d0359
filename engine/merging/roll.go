package merging

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"hyperkv/internal/slot"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

// A roll is names by partition, some of which may be there twice.
type roll struct {
	// names are (dot │ database │ key │ member │ sent) …
	names [slot.Partitions][]byte
	// last is where the last of each begins.
	last  [slot.Partitions]int
	bytes int
}

// A named is the head of a key, or a member, and the dot for which it is on a roll.
type named struct {
	dot         ledger.Dot
	database    int
	key, member []byte
	// sent is the head or the place as it was to be sent when it got the dot, if that was at hand.
	sent []byte
}

// rollBytesKept is how much memory the names of a partition keep when there are none.
const rollBytesKept = 1 << 10

func (n named) append(dst []byte) []byte {
	dst = binary.AppendUvarint(ledger.AppendDot(dst, n.dot), uint64(n.database))
	return ledger.AppendBytes(ledger.AppendBytes(ledger.AppendBytes(dst, n.key), n.member), n.sent)
}

func readNamed(r *ledger.Reader) named {
	return named{ledger.Dot(r.Word()), r.Number(shard.LedgerFirst), r.Text(), r.Text(), r.Text()}
}

func (r *roll) add(partition int, n named) {
	all := r.names[partition]
	if last := r.last[partition]; last < len(all) { // a key may change again and again
		was := readNamed(&ledger.Reader{Bytes: all[last:]})
		if was.dot.Writer() == n.dot.Writer() && was.dot <= n.dot && compareNamed(was, n) == 0 {
			all = all[:last]
		}
	}
	r.set(partition, n.append(all))
	r.last[partition] = len(all)
}

func (r *roll) set(partition int, names []byte) {
	r.bytes += len(names) - len(r.names[partition])
	if len(names) == 0 && cap(names) > rollBytesKept {
		names = nil
	}
	r.names[partition], r.last[partition] = names, math.MaxInt
}

// prune removes those whose dots a site has seen.
func (r *roll) prune(partition int, seen ledger.Vector) {
	all := r.names[partition]
	kept := all[:0]
	for in := (ledger.Reader{Bytes: all}); in.More(); {
		from := in.Bytes
		if !seen.Has(readNamed(&in).dot) {
			kept = append(kept, from[:len(from)-len(in.Bytes)]...)
		}
	}
	r.set(partition, kept)
}

// take removes those of a partition, and appends them in their order, each once with its last dot. They are borrowed until the next
// is added. Those whose dots are in skipped are left out, if that is not nil.
func (r *roll) take(dst []named, partition int, skipped ledger.Vector) []named {
	for in := (ledger.Reader{Bytes: r.names[partition]}); in.More(); {
		if n := readNamed(&in); skipped == nil || !skipped.Has(n.dot) {
			dst = append(dst, n)
		}
	}
	r.set(partition, r.names[partition][:0])
	if len(dst) > 1 {
		slices.Reverse(dst) // of two with one dot the later counts
		slices.SortStableFunc(dst, func(a, b named) int { return cmp.Or(compareNamed(a, b), cmp.Compare(b.dot.Number(), a.dot.Number())) })
		dst = slices.CompactFunc(dst, func(a, b named) bool { return compareNamed(a, b) == 0 })
	}
	return dst
}

func compareNamed(a, b named) int {
	if order := compareKeys(a, b); order != 0 {
		return order
	}
	return bytes.Compare(a.member, b.member)
}

func compareKeys(a, b named) int {
	if a.database != b.database {
		return cmp.Compare(a.database, b.database)
	}
	return bytes.Compare(a.key, b.key)
}
