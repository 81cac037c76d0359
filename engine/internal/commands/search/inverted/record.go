package inverted

import (
	"encoding/binary"
	"math"
	"unsafe"

	"hyperkv/internal/search/schema"
	"hyperkv/shard/ds"
)

// Each object of a Part's arena begins with its kind, so that compaction finds who refers to it.
type objectKind uint8

const (
	leafObject objectKind = iota
	recordObject
	termObject
	blockObject
)

// A record is the forward record of a document, borrowed from the arena.
//
//	kind 1 │ flags 1 │ number 4 │ hash of all values 8 │ hash of the texts 8 │ columns 2 │ length, key │ column │ column │ …
//
// The columns are the score and the payload if the index has fields for them, and then one for each field, followed by one with its
// sort key if it is a sortable text or tag field. A record that is older than a field ends before its column. A column is the
// uvarint 0 if the document lacks the field, and otherwise 1 + its length, and:
//
//	TEXT     a uvarint for each word: firstTermCode + its term's number, or one of the codes below
//	TAG      the same for each tag
//	NUMERIC  8 bytes for each number
//	GEO      16 bytes for each point
//	VECTOR   slot 4 │ hash 8, for each vector
//
// The record of a key that waits on the backlog for its first indexing ends behind the key.
type record []byte

const (
	flagsAt, numberAt, hashAt, textHashAt, columnsAt, keyAt = 1, 2, 6, 14, 22, 24

	isIndexed = 1
	isQueued  = 2

	numberBytes, pointBytes, vectorBytes = 8, 16, 12
)

// The codes in the column of a text field.
const (
	// valueEndCode stands between two values.
	valueEndCode = iota
	// sharedPositionCode stands before a word that has the position of the next one, and adds nothing to the length.
	sharedPositionCode
	firstTermCode
)

func (p *Part) object(ref ds.Ref) []byte {
	return unsafe.Slice((*byte)(p.arena.At(ref)), p.arena.Room(ref))
}

// alloc rounds the size of an object up to its slot's, so that the object can be freed without being read.
func (p *Part) alloc(size int) ds.Ref {
	if size <= ds.SlotBytesMax {
		size = ds.SlotBytes(size)
	}
	return p.arena.Alloc(size)
}

func (p *Part) store(r record) ds.Ref {
	ref := p.alloc(len(r))
	copy(p.object(ref), r)
	return ref
}

func (p *Part) free(ref ds.Ref) { p.arena.Free(ref, p.arena.Room(ref)) }

// recordOf returns nil for a number that is not in use.
func (p *Part) recordOf(document uint32) record {
	if ref := p.documents.get(document); ref != 0 {
		return p.object(ref)
	}
	return nil
}

func appendRecordHead(dst []byte, flags byte, document uint32, hash, textHash uint64, columns int, key []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(append(dst, byte(recordObject), flags), document)
	dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, hash), textHash)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(columns))
	return append(binary.AppendUvarint(dst, uint64(len(key))), key...)
}

func (r record) has(flag byte) bool { return r != nil && r[flagsAt]&flag != 0 }
func (r record) hash() uint64       { return binary.LittleEndian.Uint64(r[hashAt:]) }
func (r record) textHash() uint64   { return binary.LittleEndian.Uint64(r[textHashAt:]) }

func (r record) key() []byte {
	length, at := uvarintAt(r, keyAt)
	return r[at : at+int(length)]
}

// columns fills a list with all columns of a layout. A column that the document lacks is nil.
func (r record) columns(l *Layout, into [][]byte) {
	if clear(into); !r.has(isIndexed) {
		return
	}
	length, at := uvarintAt(r, keyAt)
	at += int(length)
	for _, column := range l.stored[:binary.LittleEndian.Uint16(r[columnsAt:])] {
		if length, at = uvarintAt(r, at); length > 0 {
			into[column] = r[at : at+int(length)-1]
			at += int(length) - 1
		}
	}
}

func floatAt(column []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(column)) }

func appendFloat(dst []byte, n float64) []byte {
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(n))
}

func pointAt(column []byte) schema.Point {
	return schema.Point{Longitude: floatAt(column), Latitude: floatAt(column[numberBytes:])}
}

// numberOrder maps numbers to integers of the same order.
func numberOrder(n float64) uint64 {
	bits := math.Float64bits(n + 0) // adding 0 makes -0 a 0
	if bits>>63 == 1 {
		return ^bits
	}
	return bits | 1<<63
}

// Points are ordered by bands of latitude, each 1.7 km wide, and within a band by longitude.
const bandsPerDegree = 64

func bandOf(latitude float64) uint64 {
	return uint64((max(min(latitude, 90), -90) + 90) * bandsPerDegree)
}

func pointOrder(band uint64, longitude float64) uint64 {
	return band<<32 | uint64((max(min(longitude, 180), -180)+180)/360*math.MaxUint32)
}
