package sketch

import (
	"bytes"
	"math"

	"hyperkv/internal/murmur"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A cuckoo is a cuckoo filter. An item is a fingerprint of one byte, in one of the item's two buckets of some layer. Either bucket
// follows from the other and the fingerprint, so a fingerprint can move without its item. An empty slot is 0.
//
//	header: items 8 │ buckets 8 │ deletions 8 │ layers 8 │ bucket size 2 │ iterations 2 │ expansion 2
//	body:   the buckets of each layer
//
// The header is also the first chunk of CF.SCANDUMP. Its buckets are those of the first layer. Each layer has the buckets of the layer
// before it times the expansion. Both numbers are powers of two, but an expansion of 0 means that the filter does not grow.
type cuckoo struct{ value }

const (
	cuckooItemsAt      = 0
	cuckooBucketsAt    = 8
	cuckooDeletionsAt  = 16
	cuckooLayersAt     = 24
	cuckooBucketSizeAt = 32
	cuckooIterationsAt = 34
	cuckooExpansionAt  = 36
	cuckooHeaderBytes  = 38

	bucketSizeMax, iterationsMax, cuckooLayersMax = math.MaxUint8, math.MaxUint16, math.MaxUint16
)

// A cuckooHeader gives the sizes of a filter's layers.
type cuckooHeader fields

func (f *cuckoo) sizes() cuckooHeader { return cuckooHeader(f.header) }

func (h cuckooHeader) layers() int       { return int(fields(h).uint64(cuckooLayersAt)) }
func (h cuckooHeader) bucketSize() int   { return int(fields(h).uint16(cuckooBucketSizeAt)) }
func (h cuckooHeader) expansion() uint64 { return uint64(fields(h).uint16(cuckooExpansionAt)) }

// appendLayers appends the first layers, which need not exist. It ends behind the first layer that makes the body too large.
func (h cuckooHeader) appendLayers(dst []span, count int) []span {
	s := span{bytes: boundedProduct(fields(h).uint64(cuckooBucketsAt), uint64(h.bucketSize()))}
	for ; count > 0 && s.offset <= bodyBytesMax; count-- {
		dst = append(dst, s)
		s = span{s.offset + s.bytes, boundedProduct(uint64(s.bytes), h.expansion())}
	}
	return dst
}

// bodyBytes is the length of a number of layers. It is exact up to bodyBytesMax.
func (h cuckooHeader) bodyBytes(layers int) int {
	all := h.appendLayers(nil, layers)
	return all[len(all)-1].offset + all[len(all)-1].bytes
}

// usualLayers is for how many layers a command has room on its stack.
const usualLayers = 8

func (f *cuckoo) layers(room *[usualLayers]span) []span {
	return f.sizes().appendLayers(room[:0], f.sizes().layers())
}

// A cuckooItem is a fingerprint, and a hash whose lowest bits are the number of one of the fingerprint's buckets.
type cuckooItem struct {
	fingerprint byte
	hash        uint64
}

func cuckooItemOf(item []byte) cuckooItem {
	hash := murmur.Hash64(item, 0)
	return cuckooItem{byte(hash%math.MaxUint8 + 1), hash}
}

// inOtherBucket is the same fingerprint with the hash of its other bucket.
func (i cuckooItem) inOtherBucket() cuckooItem {
	return cuckooItem{i.fingerprint, i.hash ^ uint64(i.fingerprint)*0x5bd1e995}
}

// bucketOf is where the item's bucket in a layer begins.
func (f *cuckoo) bucketOf(s span, i cuckooItem) int {
	size := f.sizes().bucketSize()
	return s.offset + int(i.hash&uint64(uint32(s.bytes)/uint32(size)-1))*size
}

// indexIn returns the offset of the first slot with a content in the bucket at an offset, or -1.
func (f *cuckoo) indexIn(bucket int, content byte) int {
	for piece := range f.body.Pieces(bucket, f.sizes().bucketSize()) {
		if at := bytes.IndexByte(piece, content); at >= 0 {
			return bucket + at
		}
		bucket += len(piece)
	}
	return -1
}

// find is indexIn for both buckets of an item.
func (f *cuckoo) find(s span, i cuckooItem, content byte) int {
	if slot := f.indexIn(f.bucketOf(s, i), content); slot >= 0 {
		return slot
	}
	return f.indexIn(f.bucketOf(s, i.inOtherBucket()), content)
}

// findLast is find in the last layer that has such a slot.
func (f *cuckoo) findLast(i cuckooItem, content byte) int {
	var room [usualLayers]span
	layers := f.layers(&room)
	for number := len(layers) - 1; number >= 0; number-- {
		if slot := f.find(layers[number], i, content); slot >= 0 {
			return slot
		}
	}
	return -1
}

func (f *cuckoo) has(i cuckooItem) bool { return f.findLast(i, i.fingerprint) >= 0 }

// count is how often the item's buckets have its fingerprint.
func (f *cuckoo) count(i cuckooItem) (n int) {
	var room [usualLayers]span
	for _, s := range f.layers(&room) {
		for _, bucket := range [...]int{f.bucketOf(s, i), f.bucketOf(s, i.inOtherBucket())} {
			for piece := range f.body.Pieces(bucket, f.sizes().bucketSize()) {
				n += bytes.Count(piece, []byte{i.fingerprint})
			}
		}
	}
	return n
}

func (f *cuckoo) put(slot int, content byte) {
	f.change()
	f.body.WritableFrom(slot)[0] = content
}

func (f *cuckoo) increase(at int, by int64) { f.header.setUint64(at, f.header.uint64(at)+uint64(by)) }

const errCuckooFull resp.Error = "Filter is full"

// add adds an item. After an error nothing has changed.
func (f *cuckoo) add(c *shard.Call, i cuckooItem) error {
	if slot := f.findLast(i, 0); slot >= 0 {
		f.put(slot, i.fingerprint)
	} else if !f.displace(i) {
		if err := f.grow(c); err != nil {
			return err
		}
		f.put(f.findLast(i, 0), i.fingerprint)
	}
	f.increase(cuckooItemsAt, 1)
	return nil
}

// displace puts an item into a full bucket of the last layer, and moves the fingerprint from there to its other bucket, and so on.
// It changes nothing and returns false unless a fingerprint meets an empty slot within the filter's iterations.
func (f *cuckoo) displace(i cuckooItem) bool {
	var room [usualLayers]span
	layers := f.layers(&room)
	last, moves := layers[len(layers)-1], map[int]byte{}
	for iteration := range int(f.header.uint16(cuckooIterationsAt)) {
		slot := f.bucketOf(last, i) + iteration%f.sizes().bucketSize()
		displaced, isMoved := moves[slot]
		if !isMoved {
			displaced = f.body.From(slot)[0]
		}
		moves[slot] = i.fingerprint
		i = cuckooItem{displaced, i.hash}.inOtherBucket()
		if empty := f.indexIn(f.bucketOf(last, i), 0); empty >= 0 {
			moves[empty] = i.fingerprint
			for slot, fingerprint := range moves {
				f.put(slot, fingerprint)
			}
			return true
		}
	}
	return false
}

// hasAllLayers reports whether cf_max_expansions keeps the call from adding a layer.
func (f *cuckoo) hasAllLayers(c *shard.Call) bool {
	return f.sizes().layers() >= c.Limits().CuckooLayersMax && c.IsRefusable()
}

func (f *cuckoo) grow(c *shard.Call) error {
	h := f.sizes()
	if h.expansion() == 0 || h.layers() == cuckooLayersMax {
		return errCuckooFull
	}
	if f.hasAllLayers(c) {
		return errLayersMax
	}
	bytes := h.bodyBytes(h.layers() + 1)
	if err := reserve(c, f.id, bytes, bytes-h.bodyBytes(h.layers())); err != nil {
		return err
	}
	f.change()
	f.increase(cuckooLayersAt, 1)
	f.resizeBody(bytes)
	return nil
}

// remove removes one copy of an item, and reports whether there was one. When the deletions pass a tenth of the items, the filter
// tries to get rid of layers.
func (f *cuckoo) remove(i cuckooItem) bool {
	slot := f.findLast(i, i.fingerprint)
	if slot < 0 {
		return false
	}
	f.put(slot, 0)
	f.increase(cuckooItemsAt, -1)
	f.increase(cuckooDeletionsAt, 1)
	if f.sizes().layers() > 1 && float64(f.header.uint64(cuckooDeletionsAt)) > float64(f.header.uint64(cuckooItemsAt))*0.1 {
		f.compact(false)
	}
	return true
}

// compact moves fingerprints into earlier layers, beginning with the last layer, and drops last layers that become empty. Unless it is
// thorough, it ends at the first layer that stays.
func (f *cuckoo) compact(thorough bool) {
	f.change()
	layers := f.layers(new([usualLayers]span))
	for number := len(layers) - 1; number > 0; number-- {
		emptied := f.moveDown(layers[number], layers[:number])
		if emptied && number == f.sizes().layers()-1 {
			f.increase(cuckooLayersAt, -1)
			f.resizeBody(layers[number].offset)
		} else if !emptied && !thorough {
			break
		}
	}
	f.header.setUint64(cuckooDeletionsAt, 0)
}

// moveDown moves each fingerprint of a layer to the first of the earlier layers that has room, and reports whether all have moved.
// An earlier layer has no more buckets, so a bucket's number is enough of the hash.
func (f *cuckoo) moveDown(from span, earlier []span) (emptied bool) {
	emptied = true
	for slot := 0; slot < from.bytes; {
		piece := f.body.From(from.offset + slot)
		for _, fingerprint := range piece[:min(len(piece), from.bytes-slot)] {
			if fingerprint != 0 {
				if f.place(cuckooItem{fingerprint, uint64(slot / f.sizes().bucketSize())}, earlier) {
					f.put(from.offset+slot, 0)
				} else {
					emptied = false
				}
			}
			slot++
		}
	}
	return emptied
}

// place puts an item into the first of the layers that has an empty slot for it, and reports whether one has.
func (f *cuckoo) place(i cuckooItem, layers []span) bool {
	for _, s := range layers {
		if slot := f.find(s, i, 0); slot >= 0 {
			f.put(slot, i.fingerprint)
			return true
		}
	}
	return false
}
