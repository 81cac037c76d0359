package sketch

import (
	"bytes"
	"encoding/binary"
	"math"

	"hyperkv/internal/murmur"
	"hyperkv/shard/object"
)

// A topK is a HeavyKeeper sketch, with a list of the k items that it takes for the most frequent. An item has one bucket in each row.
// A bucket counts for one fingerprint. Other items decay that count, the less likely the higher the count is, and take over a bucket that reaches 0.
//
//	root:   state of the body │ state of the texts │ header
//	header: width 4 │ depth 4 │ k 4 │ draws 4 │ decay 8
//	body:   the rows of buckets │ padding to a word │ k entries
//	bucket: fingerprint 4 │ count 4
//	entry:  fingerprint 4 │ count 4 │ number of its text, from 1 on 4 │ unused 4
//
// The entries are a min-heap on their counts. An entry without an item has the number 0. The texts are an object.SortedMap by number.
type topK struct{ value }

const (
	topKLengthAt    = 8
	topKDrawsAt     = 12
	topKDecayAt     = 16
	topKHeaderBytes = 24

	bucketBytes, entryBytes = 8, object.BlockWordBytes
	textsTree               = 1
	fingerprintSeed         = 1919
)

// An entry is one item of the list.
type entry struct{ fingerprint, count, text uint32 }

func entryOf(f fields) entry { return entry{f.uint32(0), f.uint32(4), f.uint32(8)} }

func (e entry) writeTo(f fields) {
	f.setUint32(0, e.fingerprint)
	f.setUint32(4, e.count)
	f.setUint32(8, e.text)
}

// entriesAt is the offset of the entries behind so many bytes of buckets.
func entriesAt(bucketsBytes int) int { return bucketsBytes + bucketsBytes%entryBytes }

// blankTopK takes any positive sizes. The entries count with the length that they have in a file.
func blankTopK(k, width, depth uint32, decay float64) (blank, error) {
	bucketsBytes := boundedProduct(uint64(width), uint64(depth), bucketBytes)
	if entriesAt(bucketsBytes)+int(k)*savedEntryBytes > bodyBytesMax {
		return blank{}, errTooLarge
	}
	if depth > depthMax {
		return blank{}, errTooDeep
	}
	header := make(fields, topKHeaderBytes)
	header.setUint32(widthAt, width)
	header.setUint32(depthAt, depth)
	header.setUint32(topKLengthAt, k)
	header.setFloat64(topKDecayAt, decay)
	return blank{header, entriesAt(bucketsBytes) + int(k)*entryBytes}, nil
}

func (t *topK) k() int                 { return int(t.header.uint32(topKLengthAt)) }
func (t *topK) offsetOf(index int) int { return entriesAt(t.cells()*bucketBytes) + index*entryBytes }
func (t *topK) entry(index int) entry  { return entryOf(t.body.From(t.offsetOf(index))) }

// entries yields all entries with their indexes.
func (t *topK) entries(yield func(int, entry) bool) {
	index := 0
	for piece := range t.body.Pieces(t.offsetOf(0), t.k()*entryBytes) {
		for ; len(piece) > 0; piece, index = piece[entryBytes:], index+1 {
			if !yield(index, entryOf(piece)) {
				return
			}
		}
	}
}

func (v *value) texts() object.SortedMap {
	return object.SortedMap{Tree: object.OpenTree(v.home, object.TopK, textsTree)}
}

// textOf returns the item of an entry that has one, borrowed until the next look at the value.
func (v *value) textOf(e entry) []byte {
	texts := v.texts()
	_, text := texts.At(int(e.text - 1))
	return text
}

// setText stores an item under a number, or under the next one for 0, and returns the number.
func (v *value) setText(number uint32, item []byte) uint32 {
	texts, exists := v.texts(), number != 0
	if !exists {
		number = uint32(texts.Len() + 1)
	}
	var key [4]byte
	binary.BigEndian.PutUint32(key[:], number)
	copy(texts.Put(int(number-1), exists, key[:], len(item)), item)
	texts.Save(v.home.Root()[textsTree*object.TreeStateBytes:])
	return number
}

// indexOf returns the index of an item's entry, or -1.
func (t *topK) indexOf(item []byte, fingerprint uint32) int {
	for index, e := range t.entries {
		if e.fingerprint == fingerprint && e.text != 0 && bytes.Equal(t.textOf(e), item) {
			return index
		}
	}
	return -1
}

// count estimates the count of an item. For a listed item, as in Redis, a bucket below the least of the list does not count.
func (t *topK) count(item []byte) (count uint32) {
	fingerprint, least := murmur.Hash32(item, fingerprintSeed), uint32(0)
	if t.indexOf(item, fingerprint) >= 0 {
		least = t.entry(0).count
	}
	for row := range t.depth() {
		if bucket := fields(t.body.From(t.cellOf(item, row) * bucketBytes)); bucket.uint32(0) == fingerprint && bucket.uint32(4) >= least {
			count = max(count, bucket.uint32(4))
		}
	}
	return count
}

// add counts an item. It calls expel with the item that the list drops for it, and reports whether there is one.
func (t *topK) add(item []byte, increment uint32, expel func(item []byte)) (expelled bool) {
	t.change()
	fingerprint := murmur.Hash32(item, fingerprintSeed)
	count := t.addToBuckets(item, fingerprint, increment)
	least := t.entry(0)
	if count < least.count {
		return false
	}
	if index := t.indexOf(item, fingerprint); index >= 0 {
		t.sink(index, entry{fingerprint, count, t.entry(index).text})
		return false
	}
	if expelled = least.text != 0; expelled {
		expel(t.textOf(least))
	}
	t.sink(0, entry{fingerprint, count, t.setText(least.text, item)})
	return expelled
}

// addToBuckets returns the highest count of the buckets that the item holds afterwards.
func (t *topK) addToBuckets(item []byte, fingerprint, increment uint32) (highest uint32) {
	draws := t.header.uint32(topKDrawsAt) + 1
	t.header.setUint32(topKDrawsAt, draws)
	random := generator(uint64(draws)<<32 | uint64(fingerprint))
	for row := range t.depth() {
		bucket := fields(t.body.WritableFrom(t.cellOf(item, row) * bucketBytes))
		count, left := bucket.uint32(4), increment
		if count > 0 && bucket.uint32(0) != fingerprint {
			if count, left = random.decay(count, increment, t.header.float64(topKDecayAt)); count > 0 {
				bucket.setUint32(4, count)
				continue
			}
		}
		count = uint32(min(uint64(count)+uint64(left), math.MaxUint32))
		bucket.setUint32(0, fingerprint)
		bucket.setUint32(4, count)
		highest = max(highest, count)
	}
	return highest
}

// sink puts an entry at an index, or further down in the heap. As in Redis, whose lists show the order of equal counts, the entry passes
// an equal one only in the first step.
func (t *topK) sink(index int, e entry) {
	for isFirst := true; 2*index+1 < t.k(); isFirst = false {
		child := 2*index + 1
		least := t.entry(child)
		if child+1 < t.k() {
			if right := t.entry(child + 1); right.count < least.count {
				child, least = child+1, right
			}
		}
		if least.count > e.count || least.count == e.count && !isFirst {
			break
		}
		least.writeTo(t.body.WritableFrom(t.offsetOf(index)))
		index = child
	}
	e.writeTo(t.body.WritableFrom(t.offsetOf(index)))
}
