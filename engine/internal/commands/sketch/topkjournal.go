package sketch

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// In the journal of a top-k list:
//
//	shape      k 4 │ width 4 │ depth 4 │ decay 8       big-endian, so that the longer list stays
//	content    a payload of RESTORE
//	addition   (length │ item │ count │ missed) …      varints
const topKShapeBytes = 20

// A tally is what was added to the count of an item.
type tally struct {
	item  []byte
	count uint64
	// missed is 0 in the addition of a command. In a summary it is above what the item had before the summary took it in.
	missed uint64
}

func topKJournal(of *declaration) *datatype.Journal {
	open := func(stored datatype.Value) *topK { return &topK{valueOf(stored, object.TopK)} }
	return &datatype.Journal{
		Tags: "XYZ", AppendContent: of.appendPayload, IsContent: of.isPayload, Load: restore, Add: addTallies, Compact: compactTallies,
		AppendShape: func(dst []byte, v datatype.Value) []byte {
			t := open(v)
			for _, size := range [...]uint32{uint32(t.k()), t.width(), t.depth()} {
				dst = binary.BigEndian.AppendUint32(dst, size)
			}
			return binary.BigEndian.AppendUint64(dst, t.header.uint64(topKDecayAt))
		},
		IsBlank: func(v datatype.Value) bool {
			t := open(v)
			return t.isZero(0, t.body.Len())
		},
		IsShape: func(shape []byte) bool {
			if len(shape) != topKShapeBytes {
				return false
			}
			_, err := planTopK(append(make([][]byte, 2), reserveArguments(shape)...), nil)
			return err == nil
		},
		AreAdditions: func(additions []byte) bool { return readTallies(additions, func(tally) {}) },
		Create:       func(k *datatype.Merger, shape []byte) { k.Run([]byte("TOPK.RESERVE"), reserveArguments(shape)...) },
	}
}

// reserveArguments are those of TOPK.RESERVE behind the key.
func reserveArguments(shape []byte) (args [][]byte) {
	const decayAt = 12
	for size := range slices.Chunk(shape[:decayAt], 4) {
		args = append(args, strconv.AppendUint(nil, uint64(binary.BigEndian.Uint32(size)), 10))
	}
	return append(args, strconv.AppendFloat(nil, math.Float64frombits(binary.BigEndian.Uint64(shape[decayAt:])), 'g', -1, 64))
}

func (t tally) append(dst []byte) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(ledger.AppendBytes(dst, t.item), t.count), t.missed)
}

// readTallies reports whether the additions are well-formed.
func readTallies(additions []byte, visit func(tally)) bool {
	r := ledger.Reader{Bytes: additions}
	for r.More() {
		if t := (tally{r.Text(), uint64(r.Number(math.MaxUint32)), uint64(r.Number(math.MaxUint32))}); r.Err() == nil {
			visit(t)
		}
	}
	return r.Err() == nil
}

// addTallies adds the tallies of summaries first, the most frequent first. It leaves out those that would crowd the buckets: added one by one, rare items
// would have decayed each other, but their sums would keep later items out.
func addTallies(k *datatype.Merger, additions []byte) {
	const argumentsMax, digitsMax = 2048, 6
	v, ok := k.Collection(object.TopK)
	if !ok {
		return
	}
	list := topK{valueOf(v, object.TopK)}
	var summaries []byte
	readTallies(additions, func(t tally) {
		if t.missed > 0 {
			summaries = t.append(summaries)
		}
	})
	summed := sumTallies(summaries, math.MaxInt)
	slices.SortStableFunc(summed, func(a, b tally) int { return cmp.Compare(b.count, a.count) })
	summed = summed[:min(len(summed), max(2*list.k(), int(list.width()/2)))]

	var args [][]byte
	flush := func() {
		if len(args) > 0 {
			k.Run([]byte("TOPK.INCRBY"), args...)
		}
		args = args[:0]
	}
	add := func(t tally) {
		for more := true; more; more = t.count > 0 {
			increment := min(t.count, topKIncrementMax)
			t.count -= increment
			if args = append(args, t.item, strconv.AppendUint(k.Room(digitsMax), increment, 10)); len(args) == argumentsMax {
				flush()
			}
		}
	}
	for _, t := range summed {
		add(t)
	}
	readTallies(additions, func(t tally) {
		if t.missed == 0 {
			add(t)
		}
	})
	flush()
}

// A summary has the talliesMin most frequent items, or talliesPerEntry for each of the list's k.
const talliesMin, talliesPerEntry = 1024, 16

// compactTallies is the Space-Saving algorithm (Metwally, Agrawal and El Abbadi, 2005), for many items at a time. A count is never too high, and too
// low by at most the sum of all counts divided by the number of tallies that are kept.
func compactTallies(shape, additions []byte) (summary []byte) {
	kept := max(talliesMin, talliesPerEntry*int(binary.BigEndian.Uint32(shape)))
	all := sumTallies(additions, kept)
	slices.SortFunc(all, func(a, b tally) int { return compareTallies(b, a) })
	for _, t := range all[:min(len(all), kept)] {
		summary = t.append(summary)
	}
	return summary
}

// sumTallies returns one tally for each item. The additions may begin with a summary, which is full if it has so many tallies.
func sumTallies(additions []byte, full int) (all []tally) {
	indexes := map[string]int{}
	floor := uint64(1) // An item that a full summary lacks has had less than its least tally.
	readTallies(additions, func(t tally) {
		if at, ok := indexes[string(t.item)]; ok {
			all[at].count = min(all[at].count+t.count, math.MaxUint32)
			return
		}
		isSummary := t.missed > 0
		t.missed, indexes[string(t.item)] = max(t.missed, floor), len(all)
		if all = append(all, t); len(all) == full && isSummary {
			floor = min(slices.MinFunc(all, compareTallies).most(), math.MaxUint32)
		}
	})
	return all
}

func (t tally) most() uint64 { return t.count + t.missed }

func compareTallies(a, b tally) int {
	return cmp.Or(cmp.Compare(a.most(), b.most()), cmp.Compare(a.count, b.count), bytes.Compare(a.item, b.item))
}
