package search

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/json/packed"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/knn"
	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

var (
	errFiltered = errors.New("the index's filter leaves the document out, or all its fields have expired")
	errTooLong  = errors.New("the indexed values of the document are longer than 32 MiB")
)

// documentBytesMax bounds the indexed values of one document, which are copied under the turn.
const documentBytesMax = 32 << 20

// extract copies what an index has fields for. The error says why the document stays out of the index. Values of more than
// bytesMax are errTooLong.
func (r *reader) extract(x *index, all *sources, key []byte, into *inverted.Document, bytesMax int) error {
	if r.hasExpired() {
		return errFiltered
	} else if err := r.filter(x, all, key, bytesMax); err != nil {
		return err
	}
	for number := range x.Fields {
		e := extraction{into: into, number: number, field: &x.Fields[number], bytesMax: bytesMax}
		if err := e.from(r, &all.fields[number]); err == errTooLong {
			return err
		} else if err != nil {
			return fmt.Errorf("%.64s: %w", e.field.Name, err)
		}
	}
	optional := func(s *source) (v aggregate.Value) {
		if s != nil {
			v, _ = r.value(s, false, documentBytesMax) // a value that cannot be had counts as missing
		}
		return v
	}
	if language, known := text.LanguageNamed(optional(all.language).Text); known {
		into.Language = language
	}
	if score, isNumber := optional(all.score).AsNumber(); isNumber && !math.IsInf(score, 0) {
		into.Score = score
	}
	if payload := optional(all.payload); !payload.IsAbsent() {
		into.Payload = []byte(payload.String())
	}
	return nil
}

// filter returns nil if the index has no FILTER, or the document passes it.
func (r *reader) filter(x *index, all *sources, key []byte, bytesMax int) error {
	if x.filter == nil {
		return nil
	}
	values, left := make([]aggregate.Value, len(all.filter)), bytesMax
	for i := range values {
		var err error
		if x.filter.Properties[i] == aggregate.KeyProperty {
			values[i] = aggregate.StringOf(string(key))
		} else if values[i], err = r.value(&all.filter[i], false, left); err == errQueryMemory { // any other counts as missing
			return errTooLong
		}
		left -= len(values[i].Text)
	}
	switch holds, isTooLong := x.filter.Holds(values, bytesMax); {
	case isTooLong:
		return errTooLong
	case !holds:
		return errFiltered
	}
	return nil
}

// An extraction copies the values of one field.
type extraction struct {
	into     *inverted.Document
	number   int
	field    *schema.Field
	bytesMax int
}

func (e *extraction) from(r *reader, s *source) (err error) {
	switch {
	case e.field.Type == schema.Vector:
		wrong := r.eachVector(s, e.field, func(vector []byte) { err = cmp.Or(err, e.add(vector)) })
		return cmp.Or(wrong, err)
	case !r.onJSON:
		if content, exists := r.field(s); exists {
			return e.add(content)
		}
		return nil
	}
	found, err := r.matches(s)
	for i := 0; i < len(found) && err == nil; i++ {
		if found[i].Value.Kind() != packed.Array {
			err = e.addScalar(found[i].Value)
			continue
		}
		for items := r.json.Children(found[i].Value, 0); items.More() && err == nil; {
			_, element := items.Next()
			err = e.addScalar(element)
		}
	}
	return err
}

func (e *extraction) addScalar(v packed.Value) error {
	switch t := e.field.Type; {
	case v.Kind() == packed.Null:
		return nil
	case v.Kind() == packed.String && t != schema.Numeric:
		return e.add(v.Text())
	case v.Kind() == packed.Boolean && t == schema.Tag:
		return e.add(strconv.AppendBool(nil, v.Bool()))
	case !v.IsNumber() || t != schema.Numeric:
		return errJSONType(v, e.field)
	case e.into.Bytes() > e.bytesMax:
		return errTooLong
	}
	e.into.AddNumber(e.number, v.Float())
	return nil
}

// numberBytesMax bounds the text of a number or a point.
const numberBytesMax = 1024

func (e *extraction) add(content []byte) error {
	if e.into.Bytes()+len(content) > e.bytesMax {
		return errTooLong
	}
	switch short := content[:min(len(content), numberBytesMax)]; e.field.Type {
	case schema.Numeric:
		n, ok := schema.ParseNumber(string(short))
		if !ok || len(content) > len(short) {
			return fmt.Errorf("%.64q is not a number", short)
		}
		e.into.AddNumber(e.number, n)
	case schema.Geo:
		p, ok := schema.ParsePoint(string(short))
		if !ok || len(content) > len(short) {
			return fmt.Errorf("%.64q is not a longitude and a latitude", short)
		}
		e.into.AddPoint(e.number, p)
	default:
		if e.field.Type == schema.Vector && !knn.IsFinite(e.field.Element, content) {
			return errors.New("the vector has a NaN or an infinity")
		}
		e.into.Add(e.number, content)
	}
	return nil
}
