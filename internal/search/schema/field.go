package schema

import (
	"math"
	"slices"
	"strings"

	"hyperkv/internal/search/knn"
)

// A Type says how a field is indexed.
type Type uint8

// The types, in the order of their names.
const (
	Text Type = iota
	Tag
	Numeric
	Geo
	Vector
)

var typeNames = [...]string{"TEXT", "TAG", "NUMERIC", "GEO", "VECTOR"}

func (t Type) String() string { return typeNames[t] }

// The names of knn.Element and knn.Metric, by their numbers. Immutable.
var (
	ElementNames = []string{knn.Float32: "FLOAT32", knn.Float64: "FLOAT64", knn.Float16: "FLOAT16", knn.BFloat16: "BFLOAT16", knn.Int8: "INT8", knn.Uint8: "UINT8"}
	MetricNames  = []string{knn.L2: "L2", knn.IP: "IP", knn.Cosine: "COSINE"}
)

// Limits of a vector field.
const (
	DimensionsMax = 32768
	linksMax      = 512
	// EFMax bounds the width of a walk through a graph.
	EFMax = 1 << 20
)

// A Field is one part of the documents that is indexed.
type Field struct {
	// Identifier is the field of a hash or a JSON path, and Name what queries call it.
	Identifier, Name string
	Type             Type

	Sortable, Unnormalized, NoIndex, IndexEmpty, IndexMissing, SuffixTrie bool

	// Of a text.
	Weight float64
	NoStem bool
	// Of tags. Separator is 0 for none.
	Separator     byte
	CaseSensitive bool
	// Of a vector.
	Vector    knn.Options
	Element   knn.Element
	EFRuntime int
	Epsilon   float64
}

// VectorBytes is the length of one vector of the field.
func (f *Field) VectorBytes() int { return f.Vector.Dim * f.Element.Bytes() }

// DistanceName is what a query calls the distance from the field unless it says otherwise.
func (f *Field) DistanceName() string { return "__" + f.Name + "_score" }

func (x *Index) parseField(a *Args) {
	f := Field{Identifier: a.Text(), Weight: 1}
	if f.Name = f.Identifier; a.Is("AS") {
		f.Name = a.Text()
	}
	switch {
	case !a.More():
		a.Fail(Errorf("Field `%.64s` does not have a type", f.Name))
	case a.Is("TEXT"):
		f.Type = Text
	case a.Is("TAG"):
		if f.Type = Tag; !x.OnJSON {
			f.Separator = ','
		}
	case a.Is("NUMERIC"):
		f.Type = Numeric
	case a.Is("GEO"):
		f.Type = Geo
	case a.Is("VECTOR"):
		f.Type = Vector
		f.parseVector(a)
	case a.Is("GEOSHAPE"):
		a.Fail(Unsupported("the field type GEOSHAPE"))
	default:
		a.Fail(Errorf("Invalid field type for field `%.64s`", f.Name))
	}
	for a.More() && !a.Peek(1, "AS") && f.parseOption(a) {
	}
	switch {
	case x.Field(f.Name) >= 0:
		a.Fail(Errorf("Duplicate field in schema - %.64s", f.Name))
	case len(x.Fields) == FieldsMax:
		a.Fail(Errorf("Schema is limited to %d fields", FieldsMax))
	case f.NoIndex && f.IndexMissing:
		a.Fail(Errorf("'Field `%.64s` cannot be defined with both `NOINDEX` and `INDEXMISSING` '", f.Name))
	}
	x.byName[f.Name], x.Fields = len(x.Fields), append(x.Fields, f)
}

// parseOption reports false if the next argument begins another field.
func (f *Field) parseOption(a *Args) bool {
	isText, isTag := f.Type == Text, f.Type == Tag
	switch {
	case isText && !a.Peek(1, "NUMERIC") && a.Is("WEIGHT"): // documents often have a weight of their own
		f.Weight = a.Float(0, math.MaxFloat32)
	case isText && a.Is("NOSTEM"):
		f.NoStem = true
	case isText && a.Is("PHONETIC"):
		a.Fail(Unsupported("PHONETIC"))
	case isTag && a.Is("SEPARATOR"):
		if separator := a.Text(); len(separator) == 1 {
			f.Separator = separator[0]
		} else {
			a.Fail(Errorf("Tag separator must be a single character. Got `%.64s`", separator))
		}
	case isTag && a.Is("CASESENSITIVE"):
		f.CaseSensitive = true
	case (isText || isTag) && a.Is("WITHSUFFIXTRIE"):
		f.SuffixTrie = true
	case (isText || isTag) && a.Is("INDEXEMPTY"):
		f.IndexEmpty = true
	case a.Is("INDEXMISSING"):
		f.IndexMissing = true
	case f.Type != Vector && a.Is("SORTABLE"):
		f.Sortable, f.Unnormalized = true, a.Is("UNF")
	case a.Is("NOINDEX"):
		f.NoIndex = true
	default:
		return false
	}
	return true
}

func (f *Field) parseVector(outer *Args) {
	switch {
	case outer.Is("HNSW"):
		f.Vector = knn.Options{Graph: true, M: 16, EFConstruction: 200}
		f.EFRuntime, f.Epsilon = 10, 0.01
	case outer.Is("FLAT"):
	case outer.Is("SVS-VAMANA"):
		outer.Fail(Unsupported("the vector algorithm SVS-VAMANA"))
	default:
		outer.Fail(Errorf("Bad arguments for vector similarity algorithm: expected FLAT or HNSW"))
	}
	a := &Args{Rest: outer.Counted()}
	element, metric, isGraph := -1, -1, f.Vector.Graph
	for a.More() {
		switch {
		case a.Is("TYPE"):
			element = a.oneOf(ElementNames)
		case a.Is("DISTANCE_METRIC"):
			metric = a.oneOf(MetricNames)
		case a.Is("DIM"):
			f.Vector.Dim = a.Int(1, DimensionsMax)
		case a.Is("INITIAL_CAP"), a.Is("BLOCK_SIZE"): // memory is taken as vectors arrive
			a.Int(0, math.MaxInt32)
		case isGraph && a.Is("M"):
			f.Vector.M = a.Int(2, linksMax)
		case isGraph && a.Is("EF_CONSTRUCTION"):
			f.Vector.EFConstruction = a.Int(1, 4096)
		case isGraph && a.Is("EF_RUNTIME"):
			f.EFRuntime = a.Int(1, EFMax)
		case isGraph && a.Is("EPSILON"):
			f.Epsilon = a.Float(0, math.MaxFloat32)
		default:
			a.Fail(Errorf("Bad arguments for vector similarity index: unknown parameter `%.64s`", a.Rest[0]))
		}
	}
	if element < 0 || metric < 0 || f.Vector.Dim == 0 {
		a.Fail(Errorf("Missing mandatory parameter: cannot create a vector field without TYPE, DIM and DISTANCE_METRIC"))
	}
	if a.Err != nil {
		outer.Fail(a.Err)
		return
	}
	f.Element, f.Vector.Metric = knn.Element(element), knn.Metric(metric)
}

func (a *Args) oneOf(names []string) int {
	number := slices.Index(names, strings.ToUpper(a.Text()))
	if number < 0 {
		a.Bad("expected one of " + strings.Join(names, ", "))
	}
	return number
}
