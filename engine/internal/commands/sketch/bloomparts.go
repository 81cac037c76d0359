package sketch

import (
	"bytes"
	"math"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/murmur"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// The shape of a Bloom filter is its description without items, and without the last layers that follow from those before them. That
// leaves one layer, unless a Redis with another rule or another logarithm has made the filter. So the shape stays as the filter grows,
// and sites that grow the filter while they are apart add the same layers. The shape's ID is its hash, and the bytes of its layers.
//
// A part is bloomPartBytes of a layer, without the zeros at its end. The last layer has a total even without items, so that every
// site gets that layer.
var bloomParting = parting{
	name: "bloom", tags: "BCD", write: "BF.WRITE",
	part: datatype.MemberKind{Name: "bits", Rule: unionOfBits, ValidBytes: func(part []byte) bool {
		return len(part) > 0 && len(part) <= bloomPartBytes && part[len(part)-1] != 0
	}},
	isShape:   func(shape []byte) bool { return description(shape).isValid() },
	shapeSize: func(id datatype.ShapeID) uint64 { return uint64(fields(id[:]).uint32(shapeBytesAt)) },
	view:      func(v value) partedValue { return &bloom{v} },
	create: func(k *datatype.Merger, shape []byte) {
		k.Run([]byte(bloomLoadChunk), []byte{'0' + headerPosition}, shape)
	},
}

const (
	bloomPartBytes = 256
	// The number of a part counts on from the number of its layer times layerParts.
	layerParts = bodyBytesMax / bloomPartBytes
)

// bloomPart is the part with a byte of a layer.
func bloomPart(layer, offset int) memberID {
	return memberID{partKind, uint32(layer*layerParts + offset/bloomPartBytes)}
}

// layerOf is the number of the layer that a total or a part belongs to.
func layerOf(m memberID) int {
	if m.kind == partKind {
		return int(m.number / layerParts)
	}
	return int(m.number)
}

// spanOf is where a part of an existing layer lies in the body. It has no bytes if the layer ends before the part.
func (d description) spanOf(part memberID) span {
	number, within := layerOf(part), int(part.number%layerParts)*bloomPartBytes
	return span{d.offsetOf(number) + within, max(min(d.layer(number).bytes()-within, bloomPartBytes), 0)}
}

// unionOfBits is the ledger.Rule by which a merged filter has the items of all sites.
func unionOfBits(writes []ledger.Write) (v ledger.Value) {
	for _, w := range writes {
		switch {
		case w.State == ledger.Gone:
		case !v.Exists:
			v = ledger.Value{Exists: true, Bytes: w.Value}
		default:
			union := make([]byte, max(len(v.Bytes), len(w.Value)))
			copy(union, v.Bytes)
			for i, b := range w.Value {
				union[i] |= b
			}
			v.Bytes = union
		}
	}
	return v
}

// appendShape appends the description of the first layers, without their items.
func (d description) appendShape(dst []byte, layers int) []byte {
	dst = append(dst, newDescription(layers, d.options(), d.expansion())...)
	for i := range layers {
		dst = append(dst, d.layer(i)...)
		fields(dst[len(dst)-layerSize:]).setUint64(layerItemsAt, 0)
	}
	return dst
}

// follows reports whether a layer is the successor of the layer before it.
func (d description) follows(number int) bool {
	successor, err := d.successorOf(d.layer(number - 1))
	if err == nil {
		fields(successor).setUint64(layerItemsAt, d.layer(number).items())
	}
	return bytes.Equal(successor, d.layer(number))
}

// blank is the filter of a valid description, without its bits.
func (d description) blank() blank {
	layers := d.layers()
	for layers > 1 && d.follows(layers-1) {
		layers--
	}
	header := append(make(fields, descriptionAt, descriptionAt+len(d)), d...)
	header.setUint32(shapeHashAt, murmur.Hash32(d.appendShape(nil, layers), 0))
	header.setUint32(shapeBytesAt, uint32(min(d.offsetOf(layers), bodyBytesMax)))
	header.setUint32(shapeLayersAt, uint32(layers))
	return blank{header, d.bodyBytes()}
}

func (f *bloom) shapeLayers() int { return int(f.header.uint32(shapeLayersAt)) }

func (f *bloom) appendMember(dst []byte, m memberID) []byte {
	d, number := f.description(), layerOf(m)
	switch {
	case m.kind == shapeKind:
		return d.appendShape(dst, f.shapeLayers())
	case number >= d.layers():
		return dst
	case m.kind == partKind:
		s := d.spanOf(m)
		all := f.body.Append(dst, s.offset, s.bytes)
		return all[:len(dst)+len(bytes.TrimRight(all[len(dst):], "\x00"))]
	case d.layer(number).items() == 0 && number == d.layers()-1 && number >= f.shapeLayers():
		return append(dst, '0')
	}
	return appendCount(dst, d.layer(number).items())
}

func (f *bloom) members(yield func(memberID) bool) {
	for number, s := range f.description().spans() {
		if !yield(memberID{totalKind, uint32(number)}) {
			return
		}
		for offset := 0; offset < s.bytes; offset += bloomPartBytes {
			if !yield(bloomPart(number, offset)) {
				return
			}
		}
	}
}

// BF.WRITE key (TOTAL | PART) number value …
//
// A value that is not empty adds the layers up to its own. An empty value is a removal, after which empty last layers go.
func bloomWrite(c *shard.Call) error {
	var f bloom
	all, err := parseWritten(c.Args[2:])
	if err != nil {
		return err
	}
	if err := f.edit(c, object.Bloom, errNotFound); err != nil {
		return err
	}
	layers, removes := f.description().layers(), false
	for _, w := range all {
		if len(w.bytes) > 0 {
			layers = max(layers, layerOf(w.memberID)+1)
		}
	}
	d, err := f.description().grownTo(layers)
	if err != nil {
		return err
	}
	for _, w := range all {
		if _, isCount := parseCount(w.bytes, math.MaxInt64); w.kind == totalKind && !isCount ||
			w.kind == partKind && len(w.bytes) > 0 && len(w.bytes) > d.spanOf(w.memberID).bytes {
			return errBadPart
		}
	}
	if err := f.grow(c, layers); err != nil {
		return err
	}
	for _, w := range all {
		if removes = removes || len(w.bytes) == 0; layerOf(w.memberID) < layers {
			f.write(w)
		}
	}
	for removes && f.dropEmptyLayer() {
	}
	return c.Reply.OK()
}

func (f *bloom) write(w written) {
	if w.kind == totalKind {
		items, _ := parseCount(w.bytes, math.MaxInt64)
		f.setItems(layerOf(w.memberID), items)
		return
	}
	if f.observer != nil {
		f.announce(w.memberID, 0)
	}
	var part [bloomPartBytes]byte
	copy(part[:], w.bytes)
	s := f.description().spanOf(w.memberID)
	f.body.Write(s.offset, part[:s.bytes])
}

// dropEmptyLayer removes the last layer if that has nothing and is no part of the shape, and reports whether it has.
func (f *bloom) dropEmptyLayer() bool {
	d := f.description()
	last := d.layers() - 1
	if last < f.shapeLayers() || d.lastLayer().items() > 0 || !f.isZero(d.offsetOf(last), d.lastLayer().bytes()) {
		return false
	}
	f.setItems(last, 0)
	f.describe(bytes.Clone(d[:len(d)-layerSize]))
	return true
}
