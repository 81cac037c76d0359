package sketch

import (
	"math"
	"strconv"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/murmur"
	"hyperkv/internal/rdb"
	"hyperkv/shard/object"
)

// A countMin is a count-min sketch. An item has one cell in each row, and the least of those cells is its count or more.
//
//	header: width 4 │ depth 4 │ sum of all increments 8
//	body:   the rows, of 4 bytes for each cell
//
// Width and depth are also the shape, and its ID. A cell and the sum stay at their highest values.
type countMin struct{ value }

const (
	widthAt             = 0
	depthAt             = 4
	countMinSumAt       = 8
	countMinHeaderBytes = 16
	cellBytes           = 4

	// depthMax bounds the hashes of one item, also in a top-k list.
	depthMax = 1 << 16
)

var countMinType = declaration{
	id: object.CountMin, headerBytes: countMinHeaderBytes,
	module: &rdb.ModuleType{Name: "CMSk-TYPE", Values: "count-min sketches"},
	family: &countMinFamily, save: saveCountMin, load: loadCountMin, members: countMinParting.members,
}

// blankCountMin takes any positive sizes. Those of a body that is too large are not kept.
func blankCountMin(width, depth uint64) blank {
	header := make(fields, countMinHeaderBytes)
	header.setUint32(widthAt, uint32(width))
	header.setUint32(depthAt, uint32(depth))
	return blank{header, boundedProduct(width, depth, cellBytes)}
}

// width and depth are for a count-min sketch or a top-k list.
func (v *value) width() uint32 { return v.header.uint32(widthAt) }
func (v *value) depth() uint32 { return v.header.uint32(depthAt) }

// cellOf is the number of an item's cell in a row.
func (v *value) cellOf(item []byte, row uint32) int {
	return int(row*v.width() + murmur.Hash32(item, row)%v.width())
}

func (v *value) cells() int { return int(v.width() * v.depth()) }

func (s *countMin) sum() uint64            { return s.header.uint64(countMinSumAt) }
func (s *countMin) cell(number int) uint32 { return fields(s.body.From(number * cellBytes)).uint32(0) }

func (s *countMin) setCell(number int, count uint32) {
	if s.change(); s.observer != nil {
		s.announce(memberID{partKind, uint32(number)}, uint64(s.cell(number)))
	}
	fields(s.body.WritableFrom(number*cellBytes)).setUint32(0, count)
}

func (s *countMin) setSum(sum uint64) {
	if s.change(); s.observer != nil {
		s.announce(memberID{kind: totalKind}, s.sum())
	}
	s.header.setUint64(countMinSumAt, sum)
}

// add adds up to math.MaxInt64 to the count of an item, and returns the count. Adding 0 changes nothing.
func (s *countMin) add(item []byte, increment uint64) (count uint32) {
	count = math.MaxUint32
	for row := range s.depth() {
		number := s.cellOf(item, row)
		was := s.cell(number)
		is := uint32(min(uint64(was)+increment, math.MaxUint32))
		if count = min(count, is); is != was {
			s.setCell(number, is)
		}
	}
	if sum := min(s.sum()+increment, math.MaxInt64); sum != s.sum() {
		s.setSum(sum)
	}
	return count
}

// In a file, a sketch is its width, depth and sum, and the body.
func saveCountMin(w datatype.Writer, m rdb.ModuleWriter, v *value) {
	m.Unsigned(uint64(v.width()))
	m.Unsigned(uint64(v.depth()))
	m.Unsigned(v.header.uint64(countMinSumAt))
	v.saveArray(w, m, 0, v.cells()*cellBytes)
}

func loadCountMin(m *rdb.ModuleReader, to *loader) (fields, error) {
	width, depth, sum, bytes := m.Unsigned(), m.Unsigned(), m.Unsigned(), m.OpenText()
	b := blankCountMin(width, depth)
	if bytes == 0 || boundedProduct(uint64(bytes)) != b.bodyBytes || depth > depthMax {
		return nil, damaged(m, "sizes")
	}
	b.header.setUint64(countMinSumAt, min(sum, math.MaxInt64))
	return b.header, to.appendArray(m, bytes)
}

var countMinParting = parting{
	name: "countmin", tags: "LMN", write: "CMS.WRITE", part: counterKind("cell", math.MaxUint32),
	isShape: func(shape []byte) bool { return len(shape) == shapeIDBytes },
	shapeSize: func(id datatype.ShapeID) uint64 {
		return uint64(fields(id[:]).uint32(widthAt)) * uint64(fields(id[:]).uint32(depthAt))
	},
	view: func(v value) partedValue { return &countMin{v} },
	create: func(k *datatype.Merger, shape []byte) {
		decimal := func(at int) []byte { return strconv.AppendUint(nil, uint64(fields(shape).uint32(at)), 10) }
		k.Run([]byte(countMinByDimensions), decimal(widthAt), decimal(depthAt))
	},
}

// has reports whether the sketch can have a total or a part.
func (s *countMin) has(m memberID) bool {
	return m == memberID{kind: totalKind} || m.kind == partKind && int(m.number) < s.cells()
}

func (s *countMin) appendMember(dst []byte, m memberID) []byte {
	switch {
	case m.kind == shapeKind:
		return s.appendShapeID(dst)
	case !s.has(m):
		return dst
	case m.kind == totalKind:
		return appendCount(dst, s.sum())
	}
	return appendCount(dst, uint64(s.cell(int(m.number))))
}

func (s *countMin) members(yield func(memberID) bool) {
	more := yield(memberID{kind: totalKind})
	for number := 0; more && number < s.cells(); number++ {
		more = s.cell(number) == 0 || yield(memberID{partKind, uint32(number)})
	}
}
