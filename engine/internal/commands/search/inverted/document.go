package inverted

import (
	"bytes"
	"hash/maphash"

	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

// A Document is a copy of the values of one key that an index has fields for. The values are added in the order of their fields.
type Document struct {
	Language text.Language
	Score    float64
	// Payload is nil if the document has none.
	Payload []byte

	values []value
	bytes  []byte
}

// A value is a piece of Document.bytes.
type value struct{ field, begin, end int }

// Bytes is the size of the values.
func (d *Document) Bytes() int { return len(d.bytes) + len(d.Payload) }

// Add adds a text, tags with their separators, or the elements of a vector.
func (d *Document) Add(field int, content []byte) { d.added(field, append(d.bytes, content...)) }

// AddNumber adds a number, which is not NaN.
func (d *Document) AddNumber(field int, n float64) { d.added(field, appendFloat(d.bytes, n)) }

// AddPoint adds a valid point.
func (d *Document) AddPoint(field int, p schema.Point) {
	d.added(field, appendFloat(appendFloat(d.bytes, p.Longitude), p.Latitude))
}

func (d *Document) added(field int, grown []byte) {
	d.values, d.bytes = append(d.values, value{field, len(d.bytes), len(grown)}), grown
}

// Work is about how many words, tags and numbers the document has, without looking at them.
func (d *Document) Work(index *schema.Index) (steps int) {
	for _, v := range d.values {
		switch content := d.bytes[v.begin:v.end]; index.Fields[v.field].Type {
		case schema.Text:
			steps += 1 + len(content)/6
		case schema.Tag:
			steps += 1 + bytes.Count(content, []byte{index.Fields[v.field].Separator})
		default:
			steps += 1 + len(content)/1024
		}
	}
	return steps
}

// hashes returns one of all that the record is made of, and one of the texts alone.
func (d *Document) hashes(index *schema.Index) (all, texts uint64) {
	type link struct{ before, field, content uint64 }
	texts = uint64(d.Language)
	for _, v := range d.values {
		to := &all
		if index.Fields[v.field].Type == schema.Text {
			to = &texts
		}
		*to = maphash.Comparable(seed, link{*to, uint64(v.field), maphash.Bytes(seed, d.bytes[v.begin:v.end])})
	}
	all = maphash.Comparable(seed, link{all, numberOrder(d.Score), maphash.Bytes(seed, d.Payload)})
	return all ^ texts, texts
}
