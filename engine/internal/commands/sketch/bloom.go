package sketch

import (
	"math"
	"math/bits"

	"hyperkv/internal/murmur"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// A bloom is a scalable Bloom filter. An item is in the filter if one layer has all of the item's bits. New items go into the last
// layer. When that is full, the filter gets a larger layer with half the error rate, so that all rates together stay below the one asked for.
//
//	header: shape ID 8 │ layers of the shape 4 │ description
//	body:   the bits of each layer, the lowest bit of a byte first
type bloom struct{ value }

const (
	shapeHashAt, shapeBytesAt = 0, 4

	shapeLayersAt = shapeIDBytes
	descriptionAt = shapeLayersAt + 4
)

// A description is all of a filter but its bits. It is also the first chunk of BF.SCANDUMP.
//
//	items 8 │ layers 4 │ options 4 │ expansion 4 │ layer …
type description fields

const (
	bloomItemsAt     = 0
	bloomLayersAt    = 8
	bloomOptionsAt   = 12
	bloomExpansionAt = 16
	firstLayerAt     = 20
)

// The options. Filters of Redis' early modules lack the first two.
const (
	exactSize    = 1 << 0 // the bits of a layer are not rounded up to a power of two
	wideHashes   = 1 << 2
	nonScaling   = 1 << 3
	bloomOptions = exactSize | wideHashes | nonScaling
)

// A layer is the part of a description that is about one array of bits.
//
//	bytes 8 │ bits 8 │ items 8 │ error rate 8 │ bits per item 8 │ hashes 4 │ capacity 8 │ exponent 1
//
// Unless the exponent is 0, only 2 to its power of the bits are used.
type layer fields

const (
	layerBytesAt       = 0
	layerBitsAt        = 8
	layerItemsAt       = 16
	layerErrorAt       = 24
	layerBitsPerItemAt = 32
	layerHashesAt      = 40
	layerCapacityAt    = 44
	layerExponentAt    = 52
	layerSize          = 53

	// An error rate can be halved fewer times than bloomLayersMax, and the lowest rate needs fewer hashes than hashesMax.
	bloomLayersMax, hashesMax = 1100, 1100
)

func (f *bloom) description() description { return description(f.header[descriptionAt:]) }

func (d description) items() uint64     { return fields(d).uint64(bloomItemsAt) }
func (d description) options() uint32   { return fields(d).uint32(bloomOptionsAt) }
func (d description) expansion() uint32 { return fields(d).uint32(bloomExpansionAt) }
func (d description) layers() int       { return (len(d) - firstLayerAt) / layerSize }
func (d description) layer(i int) layer { return layer(d[firstLayerAt+i*layerSize:][:layerSize]) }
func (d description) lastLayer() layer  { return layer(d[len(d)-layerSize:]) }

// offsetOf is where a layer begins in the body. The layer behind the last begins at the body's end.
func (d description) offsetOf(number int) (offset int) {
	for i := range number {
		offset += d.layer(i).bytes()
	}
	return offset
}

func (d description) bodyBytes() int { return d.offsetOf(d.layers()) }

func (d description) spans() (all []span) {
	for i, offset := 0, 0; i < d.layers(); i++ {
		all = append(all, span{offset, d.layer(i).bytes()})
		offset += d.layer(i).bytes()
	}
	return all
}

func (l layer) bytes() int         { return int(fields(l).uint64(layerBytesAt)) }
func (l layer) items() uint64      { return fields(l).uint64(layerItemsAt) }
func (l layer) capacity() uint64   { return fields(l).uint64(layerCapacityAt) }
func (l layer) errorRate() float64 { return fields(l).float64(layerErrorAt) }
func (l layer) hashes() int        { return int(fields(l).uint32(layerHashesAt)) }

// A modulus finds remainders by multiplying, because many processors divide 64 bits as slowly as they miss the cache.
type modulus struct{ divisor, reciprocal uint64 }

func newModulus(divisor uint64) modulus { return modulus{divisor, math.MaxUint64 / divisor} }

func (m modulus) remainderOf(n uint64) uint64 {
	quotient, _ := bits.Mul64(n, m.reciprocal) // which may be one too low
	rest := n - quotient*m.divisor
	return min(rest, rest-m.divisor)
}

func (l layer) usedBits() uint64 {
	if exponent := l[layerExponentAt]; exponent != 0 {
		return 1 << exponent
	}
	return fields(l).uint64(layerBitsAt)
}

// Redis' values of ln 2 and of its square. The digits that they lack show in headers.
const ln2, ln2Squared = 0.693147180559945, 0.480453013918201

func hashesFor(bitsPerItem float64) float64 { return math.Ceil(ln2 * bitsPerItem) }

const (
	errCannotGrow resp.Error = "ERR problem inserting into filter"
	errBloomFull  resp.Error = "ERR non scaling filter is full"
)

// newLayer returns an empty layer for a number of items.
func newLayer(capacity uint64, errorRate float64, options uint32) (layer, error) {
	if capacity == 0 || errorRate <= 0 {
		return nil, errCannotGrow
	}
	bitsPerItem := -log(errorRate) / ln2Squared
	needed := float64(float64(capacity) * bitsPerItem)
	if needed > 8*bodyBytesMax {
		return nil, errTooLarge
	}
	l, usedBits := make(fields, layerSize), max(uint64(needed), 1)
	if options&exactSize == 0 {
		l[layerExponentAt] = byte(bits.Len64(usedBits))
		usedBits = 1 << l[layerExponentAt]
		capacity += uint64(math.Floor(float64(usedBits)-needed) / bitsPerItem)
	}
	bytes := (usedBits + 63) / 64 * 8
	l.setUint64(layerBytesAt, bytes)
	l.setUint64(layerBitsAt, 8*bytes)
	l.setFloat64(layerErrorAt, errorRate)
	l.setFloat64(layerBitsPerItemAt, bitsPerItem)
	l.setUint32(layerHashesAt, uint32(hashesFor(bitsPerItem)))
	l.setUint64(layerCapacityAt, capacity)
	return layer(l), nil
}

// successorOf returns the layer that a filter adds behind a full one.
func (d description) successorOf(full layer) (layer, error) {
	if d.options()&nonScaling != 0 {
		return nil, errBloomFull
	}
	overflow, capacity := bits.Mul64(full.capacity(), uint64(d.expansion()))
	if overflow != 0 {
		return nil, errTooLarge
	}
	return newLayer(capacity, full.errorRate()/2, d.options())
}

// An itemHash gives the bits of an item in a layer: bit i is (first + i × step) mod 2⁶⁴ mod the layer's bits.
type itemHash struct{ first, step uint64 }

func (d description) hash(item []byte) itemHash {
	if d.options()&wideHashes == 0 {
		first := murmur.Hash32(item, 0x9747b28c)
		return itemHash{uint64(first), uint64(murmur.Hash32(item, first))}
	}
	first := murmur.Hash64(item, 0xc6a4a7935bd1e995)
	return itemHash{first, murmur.Hash64(item, first)}
}

// layerHas reports whether the layer at an offset has all bits of an item.
func (f *bloom) layerHas(l layer, offset int, h itemHash) bool {
	usedBits := newModulus(l.usedBits())
	for range l.hashes() {
		bit := usedBits.remainderOf(h.first)
		if f.body.From(offset + int(bit/8))[0]&(1<<(bit%8)) == 0 {
			return false
		}
		h.first += h.step
	}
	return true
}

func (f *bloom) has(h itemHash) bool { return f.layerWith(h, f.description().layers()) >= 0 }

// layerWith returns the number of one of the first layers that has an item, or -1. It begins with the last, which holds most items.
func (f *bloom) layerWith(h itemHash, layers int) int {
	d := f.description()
	for i, offset := layers-1, d.offsetOf(layers); i >= 0; i-- {
		l := d.layer(i)
		if offset -= l.bytes(); f.layerHas(l, offset, h) {
			return i
		}
	}
	return -1
}

// usualHashesMax is for how many bits of an item a command has room on its stack.
const usualHashesMax = 16

// appendBits appends the bits of the body that an item has in a layer.
func (d description) appendBits(dst []object.Bit, number int, h itemHash) []object.Bit {
	l := d.layer(number)
	firstBit, usedBits := 8*uint64(d.offsetOf(number)), newModulus(l.usedBits())
	for range l.hashes() {
		dst = append(dst, object.Bit{Number: firstBit + usedBits.remainderOf(h.first)})
		h.first += h.step
	}
	return dst
}

// add adds an item, unless the filter seems to have it. After an error nothing has changed.
func (f *bloom) add(c *shard.Call, item []byte) (added bool, err error) {
	h := f.description().hash(item)
	// An item that is found goes into the journal too. The filter of another site may not find it, and a DEL there must not take it.
	if added, err = f.addHash(c, h, false); err == nil && f.additions != nil {
		f.additions.Bytes = h.append(f.additions.Bytes)
	}
	return added, err
}

// addHash is add for the hash of an item. overfills says that a filter which can have no more layers takes the item all the same.
//
// The item's bits in the last layer are located once, for testing and for setting. Locating is most of the work of BF.MADD.
func (f *bloom) addHash(c *shard.Call, h itemHash, overfills bool) (added bool, err error) {
	d := f.description()
	last := d.layers() - 1
	itemBits, found := d.appendBits(make([]object.Bit, 0, usualHashesMax), last, h), last
	if !f.body.HasBits(itemBits) {
		found = f.layerWith(h, last)
	}
	if found >= 0 {
		// Between sites the item is written all the same, or a DEL elsewhere would take it from a filter that stays.
		f.observeAgain(c)
		f.announceItem(found, h)
		return false, nil
	}
	if l := d.layer(last); l.items() >= l.capacity() {
		if err := f.grow(c, d.layers()+1); err == nil {
			return f.addHash(c, h, overfills) // The new layer is empty, and has room.
		} else if !overfills || err != errBloomFull && err != errCannotGrow && err != errTooLarge {
			return false, err
		}
	}
	f.change()
	f.announceItem(last, h)
	f.body.SetBits(itemBits)
	f.setItems(last, min(f.description().layer(last).items()+1, math.MaxInt64))
	return true, nil
}

// announceItem tells the observer, if there is one, of the parts of a layer that have an item's bits.
func (f *bloom) announceItem(number int, h itemHash) {
	if f.observer == nil {
		return
	}
	d := f.description()
	offset := d.offsetOf(number)
	for _, bit := range d.appendBits(make([]object.Bit, 0, usualHashesMax), number, h) {
		f.announce(bloomPart(number, int(bit.Number/8)-offset), 0)
	}
}

// setItems sets the count of a layer's items.
func (f *bloom) setItems(number int, items uint64) {
	d := f.description()
	l := d.layer(number)
	if f.observer != nil {
		f.announce(memberID{totalKind, uint32(number)}, l.items())
	}
	fields(d).setUint64(bloomItemsAt, d.items()-l.items()+items)
	fields(l).setUint64(layerItemsAt, items)
}

// grow adds layers until the filter has a number of them. After an error nothing has changed.
func (f *bloom) grow(c *shard.Call, layers int) error {
	d, err := f.description().grownTo(layers)
	if err == nil {
		err = reserve(c, f.id, d.bodyBytes(), d.bodyBytes()-f.description().bodyBytes())
	}
	if err == nil {
		f.change()
		f.describe(d)
	}
	return err
}

// grownTo returns a copy with more layers.
func (d description) grownTo(layers int) (description, error) {
	d = append(description(nil), d...)
	for d.layers() < layers {
		next, err := d.successorOf(d.lastLayer())
		switch {
		case err != nil:
			return nil, err
		case d.layers() == bloomLayersMax:
			return nil, errCannotGrow
		}
		d = append(d, next...)
	}
	return d, nil
}

// describe gives the filter a description with more or fewer layers.
func (f *bloom) describe(d description) {
	f.resizeHeader(descriptionAt + len(d))
	copy(f.header[descriptionAt:], d)
	f.header.setUint32(descriptionAt+bloomLayersAt, uint32(d.layers()))
	f.resizeBody(f.description().bodyBytes())
}
