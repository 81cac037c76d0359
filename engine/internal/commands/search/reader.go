package search

import (
	"fmt"
	"math"
	"strings"

	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/commands/json/jsonpath"
	"hyperkv/internal/json/packed"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/knn"
	"hyperkv/internal/search/schema"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A reader has one hash or JSON document open, under its shard's turn. What it returns is borrowed until its next use.
type reader struct {
	onJSON  bool
	home    shard.Collection
	limits  object.Limits
	hash    object.HashView
	json    document.Document
	search  jsonpath.Search
	digits  [24]byte
	scratch []byte
}

// open hides the fields whose time has come. A stub is loaded while the shard waits. Unless there is an error, close has to follow.
func (r *reader) open(s *shard.Shard, x *index, e keyspace.Entry, now int64) (err error) {
	if r.home, err = s.OpenStored(x.database, e); err != nil {
		return err
	}
	if r.onJSON = x.OnJSON; r.onJSON {
		r.json.Open(&r.home)
		r.search.Begin(&r.json, true)
	} else {
		r.limits = s.Set().Limits()
		r.hash.Open(&r.home, &r.limits, now)
	}
	return nil
}

// scratchBytesKept bounds what a reader keeps for the next document.
const scratchBytesKept = 256 << 10

func (r *reader) close() {
	if r.onJSON {
		r.search.End()
		r.json.Close()
	}
	if r.home, r.hash = (shard.Collection{}), (object.HashView{}); cap(r.scratch) > scratchBytesKept {
		r.scratch = nil
	}
}

func (r *reader) field(s *source) (content []byte, exists bool) {
	element, _, exists := r.hash.Get(s.field)
	return element.Bytes(r.digits[:]), exists
}

func (r *reader) matches(s *source) ([]jsonpath.Match, error) {
	if s.path == nil {
		return nil, nil
	}
	return r.search.Find(s.path)
}

// value returns a copy of the first value at a source. With asArray it returns all values of a JSON document, as one JSON array.
// A text of more than bytesMax is errQueryMemory.
func (r *reader) value(s *source, asArray bool, bytesMax int) (aggregate.Value, error) {
	if !r.onJSON {
		content, exists := r.field(s)
		if !exists {
			return aggregate.Value{}, nil
		} else if len(content) > bytesMax {
			return aggregate.Value{}, errQueryMemory
		}
		v := aggregate.StringOf(string(content))
		if s.isNumeric {
			if n, ok := schema.ParseNumber(v.Text); ok {
				v.Kind, v.Number = aggregate.Number, n
			}
		}
		return v, nil
	}
	found, err := r.matches(s)
	if err != nil {
		return aggregate.Value{}, schema.Errorf("ERR %s", err)
	} else if len(found) == 0 {
		return aggregate.Value{}, nil
	}
	printer := document.Printer{Text: r.scratch[:0], BytesMax: max(bytesMax, 1)}
	switch v := found[0].Value; {
	case asArray:
		printer.Begin(packed.Array)
		for i := 0; i < len(found) && !printer.Overflowed(); i++ {
			printer.Item(i)
			printer.Value(&r.json, found[i].Value)
		}
		printer.End(packed.Array, len(found))
	case v.Kind() == packed.Null:
		return aggregate.Value{Kind: aggregate.Null}, nil
	case v.Kind() == packed.Boolean && v.Bool():
		return aggregate.NumberOf(1), nil
	case v.Kind() == packed.Boolean:
		return aggregate.NumberOf(0), nil
	case v.IsNumber():
		return aggregate.Value{Kind: aggregate.Number, Number: v.Float(), Text: strings.TrimSuffix(string(v.AppendNumberText(r.digits[:0])), ".0")}, nil
	case v.Kind() == packed.String && len(v.Text()) <= bytesMax:
		return aggregate.StringOf(string(v.Text())), nil
	default:
		printer.Value(&r.json, v)
	}
	if r.scratch = printer.Text; printer.Overflowed() {
		return aggregate.Value{}, errQueryMemory
	}
	return aggregate.StringOf(string(printer.Text)), nil
}

// eachVector visits the vectors of a field, in the field's element type. It stops at the first that is none.
func (r *reader) eachVector(s *source, f *schema.Field, visit func(vector []byte)) error {
	check := func(vector []byte) error {
		if len(vector) != f.VectorBytes() {
			return fmt.Errorf("the vector has %d bytes instead of %d", len(vector), f.VectorBytes())
		}
		visit(vector)
		return nil
	}
	if !r.onJSON {
		if content, exists := r.field(s); exists {
			return check(content)
		}
		return nil
	}
	found, err := r.matches(s)
	for i := 0; i < len(found) && err == nil; i++ {
		err = r.eachArray(found[i].Value, f, true, check)
	}
	return err
}

// eachArray visits an array of numbers as a vector, or with mayNest each array of an array.
func (r *reader) eachArray(v packed.Value, f *schema.Field, mayNest bool, visit func(vector []byte) error) error {
	if v.Kind() == packed.Null {
		return nil
	} else if v.Kind() != packed.Array {
		return errJSONType(v, f)
	}
	if blob := v.Float32s(); f.Element == knn.Float32 && len(blob) == f.VectorBytes() {
		return visit(blob)
	}
	r.scratch = r.scratch[:0]
	for items := r.json.Children(v, 0); items.More(); {
		switch _, element := items.Next(); {
		case element.IsNumber() && r.json.Len(v) == f.Vector.Dim:
			if r.scratch, mayNest = f.Element.AppendNumber(r.scratch, element.Float()), false; f.Element == knn.Float32 {
				r.scratch = items.TakeFloat32s(r.scratch)
			}
		case element.IsNumber():
			return fmt.Errorf("the vector has %d elements instead of %d", r.json.Len(v), f.Vector.Dim)
		case !mayNest:
			return errJSONType(element, f)
		default:
			if err := r.eachArray(element, f, false, visit); err != nil {
				return err
			}
		}
	}
	if mayNest {
		return nil
	}
	return visit(r.scratch)
}

func errJSONType(v packed.Value, f *schema.Field) error {
	return fmt.Errorf("a value of the JSON type %s cannot be indexed as %s", v.Kind(), f.Type)
}

// distance returns the least distance between a vector and those of a field.
func (r *reader) distance(s *source, f *schema.Field, from []byte) (least float64, exists bool) {
	least = math.Inf(1)
	_ = r.eachVector(s, f, func(vector []byte) { // a document with a wrong vector is not indexed
		least, exists = min(least, knn.Distance(f.Vector.Metric, f.Element, from, vector)), true
	})
	return least, exists
}

// eachField visits the fields of a hash until visit returns false.
func (r *reader) eachField(visit func(name, content []byte) bool) {
	var nameDigits [24]byte
	r.hash.Each(func(name, content object.Element, _ int64) bool {
		return visit(name.Bytes(nameDigits[:]), content.Bytes(r.digits[:]))
	})
}

// hasExpired reports whether the value is a hash whose fields have all expired.
func (r *reader) hasExpired() (isEmpty bool) {
	if isEmpty = !r.onJSON && r.hash.Expired(); isEmpty {
		r.eachField(func(_, _ []byte) bool { isEmpty = false; return false })
	}
	return isEmpty
}
