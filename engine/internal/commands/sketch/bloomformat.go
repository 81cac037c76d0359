package sketch

import (
	"math"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/shard/object"
)

var bloomType = declaration{
	id: object.Bloom, headerBytes: descriptionAt + firstLayerAt + layerSize, headerGrows: true,
	module: &rdb.ModuleType{Name: "MBbloom--", Version: 4, OldestVersion: 1, NewestVersion: 4, Values: "Bloom filters"},
	family: &bloomFamily, save: saveBloom, load: loadBloom, members: bloomParting.members, journal: bloomJournal,
}

// In a file, a filter is its items, layers, options (from version 2 on) and expansion (from version 4 on). Each layer follows with its
// capacity, error rate, hashes, bits per item, bits, exponent, array and items.
func saveBloom(w datatype.Writer, m rdb.ModuleWriter, v *value) {
	d := description(v.header[descriptionAt:])
	m.Unsigned(d.items())
	m.Unsigned(uint64(d.layers()))
	m.Unsigned(uint64(d.options()))
	m.Unsigned(uint64(d.expansion()))
	for i, s := range d.spans() {
		l := d.layer(i)
		m.Unsigned(l.capacity())
		m.Double(l.errorRate())
		m.Unsigned(uint64(l.hashes()))
		m.Double(fields(l).float64(layerBitsPerItemAt))
		m.Unsigned(fields(l).uint64(layerBitsAt))
		m.Unsigned(uint64(l[layerExponentAt]))
		v.saveArray(w, m, s.offset, s.bytes)
		m.Unsigned(l.items())
	}
}

func loadBloom(m *rdb.ModuleReader, to *loader) (fields, error) {
	items, layers, options, expansion := m.Unsigned(), m.Unsigned(), uint64(0), uint64(2)
	if m.Version >= 2 {
		options = m.Unsigned()
	}
	if m.Version >= 4 {
		expansion = m.Unsigned()
	}
	if layers > bloomLayersMax || options|expansion > math.MaxUint32 {
		return nil, damaged(m, "options")
	}
	d := newDescription(int(layers), uint32(options), uint32(expansion))
	fields(d).setUint64(bloomItemsAt, items)
	for range layers {
		l := make(fields, layerSize)
		l.setUint64(layerCapacityAt, m.Unsigned())
		l.setFloat64(layerErrorAt, m.Double())
		l.setUint32(layerHashesAt, uint32(min(m.Unsigned(), math.MaxUint32)))
		l.setFloat64(layerBitsPerItemAt, m.Double())
		l.setUint64(layerBitsAt, m.Unsigned())
		l[layerExponentAt] = byte(min(m.Unsigned(), math.MaxUint8))
		bytes := m.OpenText()
		l.setUint64(layerBytesAt, uint64(bytes))
		if err := to.appendArray(m, bytes); err != nil {
			return nil, err
		}
		l.setUint64(layerItemsAt, m.Unsigned())
		d = append(d, l...)
	}
	if m.Err() != nil || !d.isValid() {
		return nil, damaged(m, "layers")
	}
	return d.blank().header, nil
}

// newDescription returns a description to which the layers have yet to be appended.
func newDescription(layers int, options, expansion uint32) description {
	d := make(fields, firstLayerAt, firstLayerAt+layers*layerSize)
	d.setUint32(bloomLayersAt, uint32(layers))
	d.setUint32(bloomOptionsAt, options)
	d.setUint32(bloomExpansionAt, expansion)
	return description(d)
}

// isValid reports whether any bytes are a description. The filter may still be too large.
func (d description) isValid() bool {
	if len(d) < firstLayerAt+layerSize || d.layers() > bloomLayersMax || d.options()&^bloomOptions != 0 ||
		uint64(len(d)) != firstLayerAt+layerSize*uint64(fields(d).uint32(bloomLayersAt)) {
		return false
	}
	var items uint64
	for i := range d.layers() {
		if !d.layer(i).isValid() {
			return false
		}
		items += d.layer(i).items()
	}
	return items == d.items()
}

func (l layer) isValid() bool {
	const bytesMax = 1 << 50 // so that no sum overflows
	bytes, bits := fields(l).uint64(layerBytesAt), fields(l).uint64(layerBitsAt)
	return bytes > 0 && bytes < bytesMax && bits == 8*bytes && l[layerExponentAt] < 64 && l.usedBits() <= bits &&
		l.errorRate() > 0 && l.errorRate() < 1 && l.items() <= math.MaxInt64 &&
		l.hashes() > 0 && l.hashes() <= hashesMax && float64(l.hashes()) == hashesFor(fields(l).float64(layerBitsPerItemAt))
}
