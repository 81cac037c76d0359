package sketch

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strconv"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// In the journal of a Bloom filter:
//
//	shape      capacity 8 │ error rate 8 │ expansion 4 │ options 1      of the first layer, big-endian, so that the larger filter stays
//	content    length of the description 4 │ description │ body
//	addition   the itemHash of each item, 16 bytes
const (
	bloomShapeBytes, itemHashBytes = 21, 16

	bloomAddHashes = "BF.ADDHASHES"
)

func bloomJournal(*declaration) *datatype.Journal {
	open := func(stored datatype.Value) *bloom { return &bloom{valueOf(stored, object.Bloom)} }
	return &datatype.Journal{
		Tags: "EFG", Load: loadFilter, Unite: uniteFilters,
		AppendShape: func(dst []byte, stored datatype.Value) []byte {
			return description(stored.Home.Root()[headerAt(object.Bloom)+descriptionAt:]).appendJournalShape(dst)
		},
		AppendContent: func(dst []byte, stored datatype.Value) []byte {
			f := open(stored)
			return f.body.Append(appendDescription(dst, f.description()), 0, f.description().bodyBytes())
		},
		IsBlank: func(stored datatype.Value) bool {
			f := open(stored)
			return bytes.Equal(f.description(), describeShape(f.description().appendJournalShape(nil))) && f.isZero(0, f.body.Len())
		},
		IsShape: func(shape []byte) bool { return describeShape(shape).isValid() },
		IsContent: func(content []byte) bool {
			d, body := splitFilter(content)
			return d.isValid() && d.bodyBytes() == len(body) && len(body) <= bodyBytesMax
		},
		AreAdditions: func(hashes []byte) bool { return len(hashes)%itemHashBytes == 0 },
		Create: func(k *datatype.Merger, shape []byte) {
			k.Run([]byte(bloomLoadChunk), []byte{'0' + headerPosition}, describeShape(shape))
		},
		Add: func(k *datatype.Merger, hashes []byte) {
			for some := range slices.Chunk(hashes, quickBytesMax) {
				k.Run([]byte(bloomAddHashes), some)
			}
		},
	}
}

func (d description) appendJournalShape(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, d.layer(0).capacity())
	dst = binary.BigEndian.AppendUint64(dst, math.Float64bits(d.layer(0).errorRate()))
	return append(binary.BigEndian.AppendUint32(dst, d.expansion()), byte(d.options()|exactSize))
}

// describeShape returns the description of a blank filter. That is not valid if the bytes are no shape.
func describeShape(shape []byte) description {
	if len(shape) != bloomShapeBytes {
		return nil
	}
	capacity, errorRate := binary.BigEndian.Uint64(shape), math.Float64frombits(binary.BigEndian.Uint64(shape[8:]))
	expansion, options := binary.BigEndian.Uint32(shape[16:]), uint32(shape[20])
	if !(errorRate > 0 && errorRate < 1) {
		return nil
	}
	first, err := newLayer(capacity, errorRate, options)
	if err != nil { // An imported filter may claim any capacity.
		first, _ = newLayer(1, errorRate, options)
	}
	return append(newDescription(1, options, expansion), first...)
}

func (h itemHash) append(dst []byte) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, h.first), h.step)
}

// BF.ADDHASHES key hashes
//
// Another site has acknowledged the items, so a filter that cannot grow takes them beyond its capacity.
func bloomAddHashed(c *shard.Call) error {
	var f bloom
	hashes := fields(c.Args[2])
	if len(hashes)%itemHashBytes != 0 {
		return errBadChunk
	}
	if err := f.edit(c, object.Bloom, errNotFound); err != nil {
		return err
	}
	for at := 0; at < len(hashes); at += itemHashBytes {
		if _, err := f.addHash(c, itemHash{hashes.uint64(at), hashes.uint64(at + 8)}, true); err != nil {
			if c.Changed() { // a follower might have the memory for the rest
				c.Effect(c.Args[0], c.Key(), hashes[:at])
			}
			return c.Reply.Error(err)
		}
	}
	return c.Reply.OK()
}

func appendDescription(dst []byte, d description) []byte {
	return append(binary.LittleEndian.AppendUint32(dst, uint32(len(d))), d...)
}

// splitFilter returns the parts of a content, or nothing if the bytes are too few.
func splitFilter(content fields) (d description, body []byte) {
	if len(content) < 4 || uint64(content.uint32(0)) > uint64(len(content)-4) {
		return nil, nil
	}
	end := 4 + int(content.uint32(0))
	return description(content[4:end]), content[end:]
}

func loadFilter(k *datatype.Merger, content []byte) {
	d, body := splitFilter(content)
	k.Run([]byte(bloomLoadChunk), []byte{'0' + headerPosition}, d)
	for _, s := range d.spans() {
		position := headerPosition + s.offset
		for chunk := range slices.Chunk(body[s.offset:][:s.bytes], chunkBytesMax) {
			position += len(chunk)
			k.Run([]byte(bloomLoadChunk), strconv.AppendInt(nil, int64(position), 10), chunk)
		}
	}
}

// A looseLayer is a layer with its bits, in the Go heap.
type looseLayer struct {
	layer
	bits []byte
}

func looseLayers(d description, body []byte) (all []looseLayer) {
	for i, s := range d.spans() {
		all = append(all, looseLayer{d.layer(i), body[s.offset:][:s.bytes]})
	}
	return all
}

// uniteFilters ORs two layers as long as the result keeps their error rate. Any other layer stays as it is, so the error rate of the union is at most
// the sum of the two. Only a filter that may not grow is ORed beyond that.
func uniteFilters(a, b []byte, keepsLayout bool) []byte {
	d, body := splitFilter(a)
	other, otherBody := splitFilter(b)
	if bytes.Compare(d.appendJournalShape(nil), other.appendJournalShape(nil)) < 0 {
		d, body, other, otherBody = other, otherBody, d, body
	}
	if (d.options()^other.options())&wideHashes != 0 { // no item has the same bits in both
		return append(appendDescription(nil, d), body...)
	}
	layers, room := looseLayers(d, body), bodyBytesMax-len(body)
	overfills := keepsLayout || d.options()&nonScaling != 0 || len(otherBody) > room || d.layers()+other.layers() > bloomLayersMax
	for _, l := range looseLayers(other, otherBody) {
		isUnited := false
		for i := 0; i < len(layers) && !isUnited; i++ {
			isUnited = layers[i].unite(l, overfills)
		}
		if !isUnited && len(l.bits) <= room && len(layers) < bloomLayersMax {
			layers, room = append(layers, l), room-len(l.bits)
		}
	}
	slices.SortStableFunc(layers, func(a, b looseLayer) int { return cmp.Compare(a.capacity(), b.capacity()) })
	united, items := newDescription(len(layers), d.options(), d.expansion()), uint64(0)
	for _, l := range layers {
		united, items = append(united, l.layer...), items+l.items()
	}
	fields(united).setUint64(bloomItemsAt, items)
	content := slices.Grow(appendDescription(nil, united), bodyBytesMax-room)
	for _, l := range layers {
		content = append(content, l.bits...)
	}
	return content
}

// unite gives the layer the items of another, and reports whether it could. It changes no bytes that the layers had.
func (l *looseLayer) unite(other looseLayer, overfills bool) bool {
	if len(l.bits) != len(other.bits) || l.usedBits() != other.usedBits() || l.hashes() != other.hashes() {
		return false
	}
	var mine, theirs, both int
	union := make([]byte, len(l.bits))
	for i := range union {
		union[i] = l.bits[i] | other.bits[i]
		mine, theirs, both = mine+bits.OnesCount8(l.bits[i]), theirs+bits.OnesCount8(other.bits[i]), both+bits.OnesCount8(union[i])
	}
	items := max(l.items(), other.items())
	if size := float64(l.usedBits()); both > max(mine, theirs) {
		estimate := -size / float64(l.hashes()) * math.Log1p(-min(float64(both)/size, 1))
		items = max(items, uint64(min(estimate, float64(l.items())+float64(other.items()), math.MaxInt64/2)))
		if items > l.capacity() && !overfills {
			return false
		}
	}
	l.layer, l.bits = bytes.Clone(l.layer), union
	fields(l.layer).setUint64(layerItemsAt, items)
	return true
}
