package merging

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"math"

	"hyperkv/internal/slot"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

// A roll is names by partition, some of which may be there twice.
type roll struct {
	// blocks are made when they are needed. With many shards there are many links, and each has few partitions.
	blocks   [slot.Partitions / rollBlock]*[rollBlock]nameList
	bytes    int
	position []byte // scratch of has
}

const rollBlock = 32

func (r *roll) list(partition int) *nameList {
	block := &r.blocks[partition/rollBlock]
	if *block == nil {
		*block = new([rollBlock]nameList)
	}
	return &(*block)[partition%rollBlock]
}

// A nameList is the names of one partition, or of one of its ranges.
type nameList struct {
	// names are (dot │ database │ key │ member │ sent) …
	names []byte
	// lastBytes is the length of the last name, 0 if that is not known, and lastHash the hash of its key. With the hash, most
	// additions need not read the names, which have left the processor's cache.
	lastBytes, lastHash uint32
	// byRange has the names instead once the list is split: when it is long, or when only some ranges are asked for.
	byRange *[ledger.RangeCount]nameList
}

// unsplitBytesMax is how long a list may be without being split.
const unsplitBytesMax = 256 << 10

// lists returns the lists that have the names of some ranges: one for each range if splits is set.
func (r *roll) lists(partition int, ranges ledger.Ranges, splits bool) []nameList {
	l := r.list(partition)
	if l.byRange == nil && !splits && ranges.IsAll() {
		return r.blocks[partition/rollBlock][partition%rollBlock:][:1]
	}
	if l.byRange == nil {
		names := l.names
		*l, r.bytes = nameList{byRange: new([ledger.RangeCount]nameList)}, r.bytes-len(names)
		for in := (ledger.Reader{Bytes: names}); in.More(); {
			r.add(partition, readNamed(&in))
		}
	}
	return l.byRange[ranges.From.Range : ranges.To.Range+min(len(ranges.To.Within), 1)]
}

// isCut reports whether a bound lies inside one of those lists.
func isCut(ranges *ledger.Ranges, list int) bool {
	return ranges.From.Range+list == ranges.To.Range || list == 0 && ranges.From.Within != ""
}

// has reports whether a name in one of those lists lies between the bounds.
func (r *roll) has(ranges *ledger.Ranges, list int, n *named) bool {
	if isCut(ranges, list) {
		r.position = appendPosition(r.position[:0], n.database, n.key, n.member)
		return ranges.Has(ranges.From.Range+list, r.position)
	}
	return true
}

// each yields the names of some ranges. None may be added meanwhile.
func (r *roll) each(partition int, ranges ledger.Ranges) iter.Seq[named] {
	return func(yield func(named) bool) {
		for i, l := range r.lists(partition, ranges, false) {
			for in := (ledger.Reader{Bytes: l.names}); in.More(); {
				if n := readNamed(&in); r.has(&ranges, i, &n) && !yield(n) {
					return
				}
			}
		}
	}
}

func (r *roll) bytesOf(partition int) (bytes int) {
	for _, l := range r.lists(partition, ledger.AllRanges, false) {
		bytes += len(l.names)
	}
	return bytes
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

// dotBytes is what ledger.AppendDot appends.
const dotBytes = 8

func (n *named) append(dst []byte) []byte {
	dst = binary.AppendUvarint(ledger.AppendDot(dst, n.dot), uint64(n.database))
	return ledger.AppendBytes(ledger.AppendBytes(ledger.AppendBytes(dst, n.key), n.member), n.sent)
}

func readNamed(r *ledger.Reader) named {
	return named{dot: ledger.Dot(r.Word()), database: r.Number(shard.LedgerFirst), key: r.Text(), member: r.Text(), sent: r.Text()}
}

func (r *roll) add(partition int, n named) { r.addHashed(partition, &n, shard.Hash(n.key)) }

// addHashed is add for a caller that has the hash of the key.
func (r *roll) addHashed(partition int, n *named, hash uint64) {
	l := r.list(partition)
	if l.byRange != nil || len(l.names) > unsplitBytesMax {
		l = &r.lists(partition, ledger.AllRanges, true)[ledger.RangeOf(hash)]
	}
	all := l.names
	if l.lastBytes > 0 && l.lastHash == uint32(hash) { // a key may change again and again
		last := len(all) - int(l.lastBytes)
		was := readNamed(&ledger.Reader{Bytes: all[last:]})
		if was.dot.Writer() == n.dot.Writer() && was.dot <= n.dot && compareNamed(was, *n) == 0 {
			all = all[:last]
		}
	}
	r.set(l, n.append(all))
	if bytes := len(l.names) - len(all); bytes <= math.MaxInt32 {
		l.lastBytes, l.lastHash = uint32(bytes), uint32(hash)
	}
}

func (r *roll) set(l *nameList, names []byte) {
	r.bytes += len(names) - len(l.names)
	if len(names) == 0 && cap(names) > rollBytesKept {
		names = nil
	}
	l.names, l.lastBytes = names, 0
}

// remove removes the names of some ranges. The bytes of a list that goes whole stay as they are until a name is added.
func (r *roll) remove(partition int, ranges ledger.Ranges) {
	lists := r.lists(partition, ranges, false)
	for i := range lists {
		kept := lists[i].names[:0]
		if isCut(&ranges, i) {
			kept = appendNames(kept, lists[i].names, func(n *named) bool { return !r.has(&ranges, i, n) })
		}
		r.set(&lists[i], kept)
	}
	r.joinIfEmpty(partition)
}

func (r *roll) joinIfEmpty(partition int) {
	if l := r.list(partition); l.byRange != nil && r.bytesOf(partition) == 0 {
		l.byRange = nil
	}
}

// prune removes those whose dots a site has seen.
func (r *roll) prune(partition int, seen ledger.Vector) {
	lists := r.lists(partition, ledger.AllRanges, false)
	for i := range lists {
		r.set(&lists[i], appendNames(lists[i].names[:0], lists[i].names, func(n *named) bool { return !seen.Has(n.dot) }))
	}
	r.joinIfEmpty(partition)
}

// appendNames appends some of the names in a list.
func appendNames(dst, names []byte, keeps func(*named) bool) []byte {
	var n named
	for in := (ledger.Reader{Bytes: names}); in.More(); {
		from := in.Bytes
		if n = readNamed(&in); keeps(&n) {
			dst = append(dst, from[:len(from)-len(in.Bytes)]...)
		}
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
