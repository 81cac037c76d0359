package inverted

import (
	"encoding/binary"

	"hyperkv/internal/search/knn"
	"hyperkv/internal/search/schema"
)

// A Match is a document that matches, borrowed from its Part.
type Match struct {
	Shard    int
	Document uint32
	Score    float64

	layout *Layout
	part   *Part
	// The record is looked up, and divided into its columns, only when that is needed. Most matches are counted and no more.
	record   record
	columns  [][]byte
	isParsed bool
}

func (d *Match) openRecord() record {
	if d.record == nil {
		d.record = d.part.recordOf(d.Document)
	}
	return d.record
}

func (d *Match) column(number int) []byte {
	if !d.isParsed {
		d.openRecord().columns(d.layout, d.columns)
		d.isParsed = true
	}
	return d.columns[number]
}

// Key is borrowed too.
func (d *Match) Key() []byte { return d.openRecord().key() }

// Version differs between two records of one key if any indexed value does.
func (d *Match) Version() uint64 { return d.openRecord().hash() }

// Payload is nil if the document has none.
func (d *Match) Payload() []byte {
	if d.layout.payloadColumn < 0 {
		return nil
	}
	return d.column(d.layout.payloadColumn)
}

// KeepsValue reports whether Number or SortKey have the first value of a field, so that the key's value need not be read.
func (l *Layout) KeepsValue(field int) bool {
	return l.Fields[field].Type == schema.Numeric || l.sortColumns[field] >= 0
}

// Number returns the first number of a numeric field.
func (d *Match) Number(field int) (_ float64, exists bool) {
	if d.column(field) == nil {
		return 0, false
	}
	return floatAt(d.column(field)), true
}

// SortKey returns the first value of a sortable text or tag field, in lower case unless the field says otherwise. It is nil if
// the document lacks the field.
func (d *Match) SortKey(field int) []byte { return d.column(d.layout.sortColumns[field]) }

// AppendSlots appends the slots of the vectors of a field.
func (d *Match) AppendSlots(slots []knn.Slot, field int) []knn.Slot {
	for column := d.column(field); len(column) > 0; column = column[vectorBytes:] {
		slots = append(slots, knn.Slot(binary.LittleEndian.Uint32(column)))
	}
	return slots
}
