package schema

import (
	"reflect"
	"strings"
	"testing"
)

// A definition is stored as its arguments, so those must give the same index again, whatever FT.ALTER has added.
func FuzzDefinition(f *testing.F) {
	f.Add("ON JSON PREFIX 2 a b LANGUAGE german STOPWORDS 0 SCHEMA $.t AS t TEXT WEIGHT 2 SORTABLE", "unf TAG SEPARATOR ;")
	f.Add("SCHEMA v VECTOR HNSW 8 TYPE INT8 DIM 2 DISTANCE_METRIC IP M 4 t TEXT", "weight GEO")
	f.Fuzz(func(t *testing.T, create, alter string) {
		x, err := Parse(strings.Fields(create))
		if err != nil {
			return
		}
		altered, err := x.WithFields(strings.Fields(alter))
		if err == nil && (len(altered.Fields) <= len(x.Fields) || !reflect.DeepEqual(altered.Fields[:len(x.Fields)], x.Fields)) {
			t.Errorf("%+v has become %+v", x.Fields, altered.Fields)
		}
	})
}
