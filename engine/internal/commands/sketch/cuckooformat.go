package sketch

import (
	"math"
	"math/bits"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/shard/object"
)

var cuckooType = declaration{
	id: object.Cuckoo, headerBytes: cuckooHeaderBytes,
	module: &rdb.ModuleType{Name: "MBbloomCF", Version: 4, OldestVersion: 4, NewestVersion: 4, Values: "cuckoo filters"},
	family: &cuckooFamily, save: saveCuckoo, load: loadCuckoo, members: mergesWhole("cuckoo", 'K'),
}

// In a file, a filter is these fields of its header, and then the buckets and the array of each layer.
var (
	savedWideFields   = [...]int{cuckooLayersAt, cuckooBucketsAt, cuckooItemsAt, cuckooDeletionsAt}
	savedNarrowFields = [...]int{cuckooBucketSizeAt, cuckooIterationsAt, cuckooExpansionAt}
)

func saveCuckoo(w datatype.Writer, m rdb.ModuleWriter, v *value) {
	for _, at := range savedWideFields {
		m.Unsigned(v.header.uint64(at))
	}
	for _, at := range savedNarrowFields {
		m.Unsigned(uint64(v.header.uint16(at)))
	}
	h := cuckooHeader(v.header)
	for _, s := range h.appendLayers(nil, h.layers()) {
		m.Unsigned(uint64(s.bytes / h.bucketSize()))
		v.saveArray(w, m, s.offset, s.bytes)
	}
}

func loadCuckoo(m *rdb.ModuleReader, to *loader) (fields, error) {
	header, fit := make(fields, cuckooHeaderBytes), true
	for _, at := range savedWideFields {
		header.setUint64(at, m.Unsigned())
	}
	for _, at := range savedNarrowFields {
		n := m.Unsigned()
		header.setUint16(at, uint16(n))
		fit = fit && n <= math.MaxUint16
	}
	h := cuckooHeader(header)
	if !fit || !h.isValid() {
		return nil, damaged(m, "sizes")
	}
	if h.bodyBytes(h.layers()) > bodyBytesMax {
		return nil, m.Oversize()
	}
	for _, s := range h.appendLayers(nil, h.layers()) {
		buckets, bytes := m.Unsigned(), m.OpenText()
		if buckets != uint64(s.bytes/h.bucketSize()) || bytes != s.bytes {
			return nil, damaged(m, "layers")
		}
		if err := to.appendArray(m, bytes); err != nil {
			return nil, err
		}
	}
	return header, nil
}

// isValid reports whether cuckooHeaderBytes of any content are a header. The filter may still be too large.
func (h cuckooHeader) isValid() bool {
	layers := fields(h).uint64(cuckooLayersAt)
	return layers >= 1 && layers <= cuckooLayersMax && bits.OnesCount64(fields(h).uint64(cuckooBucketsAt)) == 1 &&
		h.bucketSize() >= 1 && h.bucketSize() <= bucketSizeMax && fields(h).uint16(cuckooIterationsAt) >= 1 &&
		(bits.OnesCount64(h.expansion()) == 1 || h.expansion() == 0 && layers == 1)
}

func (h cuckooHeader) blank() blank { return blank{fields(h), h.bodyBytes(h.layers())} }
