package merging

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"

	"hyperkv/internal/slot"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

// A roll is names by partition, some of which may be there twice.
type roll struct {
	// blocks are made when they are needed. With many shards there are many links, and each has few partitions.
	blocks [slot.Partitions / rollBlock]*[rollBlock]nameList
	bytes  int
}

const rollBlock = 32

func (r *roll) list(partition int) *nameList {
	block := &r.blocks[partition/rollBlock]
	if *block == nil {
		*block = new([rollBlock]nameList)
	}
	return &(*block)[partition%rollBlock]
}

// A nameList is the names of one partition.
type nameList struct {
	// names are (dot │ database │ key │ member │ sent) …
	names []byte
	// lastBytes is the length of the last name, 0 if that is not known, and lastHash the hash of its key. With the hash, most
	// additions need not read the names, which have left the processor's cache.
	lastBytes, lastHash uint32
}

func (r *roll) names(partition int) []byte { return r.list(partition).names }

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

func (r *roll) add(partition int, n named) { r.addHashed(partition, &n, 0) }

// addHashed is add for a caller that has the hash of the key.
func (r *roll) addHashed(partition int, n *named, hash uint64) {
	l := r.list(partition)
	all := l.names
	if l.lastBytes > 0 && l.lastHash == uint32(hash) { // a key may change again and again
		last := len(all) - int(l.lastBytes)
		was := readNamed(&ledger.Reader{Bytes: all[last:]})
		if was.dot.Writer() == n.dot.Writer() && was.dot <= n.dot && compareNamed(was, *n) == 0 {
			all = all[:last]
		}
	}
	r.set(partition, n.append(all))
	if bytes := len(l.names) - len(all); bytes <= math.MaxInt32 {
		l.lastBytes, l.lastHash = uint32(bytes), uint32(hash)
	}
}

func (r *roll) set(partition int, names []byte) {
	l := r.list(partition)
	r.bytes += len(names) - len(l.names)
	if len(names) == 0 && cap(names) > rollBytesKept {
		names = nil
	}
	l.names, l.lastBytes = names, 0
}

// prune removes those whose dots a site has seen.
func (r *roll) prune(partition int, seen ledger.Vector) {
	all := r.names(partition)
	kept := all[:0]
	for in := (ledger.Reader{Bytes: all}); in.More(); {
		from := in.Bytes
		if !seen.Has(readNamed(&in).dot) {
			kept = append(kept, from[:len(from)-len(in.Bytes)]...)
		}
	}
	r.set(partition, kept)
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
