package inverted

import (
	"math"
	"sync/atomic"

	"hyperkv/internal/search/knn"
	"hyperkv/internal/search/schema"
)

// A Layout is what all Parts of an index share. Immutable, but for the vector indexes, which are safe for concurrent use.
type Layout struct {
	*schema.Index
	// Vectors has the vector index of each VECTOR field, and nil for the other fields.
	Vectors []*knn.Index
	// vectorUsers counts the layouts that share each vector index.
	vectorUsers []*atomic.Int32

	// The first columns are those of the fields. stored has all columns in the order of a record, to which new fields only append.
	stored []int
	// sortColumns has the column of each field's sort key, and scoreColumn and payloadColumn are those of the record. -1 is none.
	sortColumns                []int
	scoreColumn, payloadColumn int

	// textFields are the numbers of the text fields, and postingFields has each field's position there, or 0.
	textFields    []int
	postingFields []uint32
	// weights has that of each text field, rounded so that sums of them are exact. So the order of adding cannot change a score.
	weights []float64
}

// NewLayout makes the vector indexes of a definition. Close it after its Parts.
func NewLayout(definition *schema.Index) *Layout { return new(Layout).Extend(definition) }

// Extend is NewLayout for a definition that only adds fields to this layout's. The two share the vector indexes of the old fields,
// and a Part can Adopt the new layout. This layout must be open.
func (old *Layout) Extend(definition *schema.Index) *Layout {
	fields := len(definition.Fields)
	l := &Layout{Index: definition, Vectors: make([]*knn.Index, fields), vectorUsers: make([]*atomic.Int32, fields), postingFields: make([]uint32, fields)}
	copy(l.Vectors, old.Vectors)
	copy(l.vectorUsers, old.vectorUsers)
	next := fields
	column := func(isWanted bool) int {
		if !isWanted {
			return -1
		}
		l.stored, next = append(l.stored, next), next+1
		return next - 1
	}
	l.scoreColumn, l.payloadColumn = column(l.ScoreField != ""), column(l.PayloadField != "")
	for number, f := range definition.Fields {
		l.stored = append(l.stored, number)
		l.sortColumns = append(l.sortColumns, column(f.Sortable && (f.Type == schema.Text || f.Type == schema.Tag)))
		switch f.Type {
		case schema.Text:
			l.postingFields[number], l.textFields = uint32(len(l.textFields)), append(l.textFields, number)
		case schema.Vector:
			if l.Vectors[number] == nil {
				l.Vectors[number], l.vectorUsers[number] = knn.New(f.Vector), new(atomic.Int32)
			}
			l.vectorUsers[number].Add(1)
		}
	}
	l.roundWeights()
	return l
}

// weightBits is the precision of the highest weight. The other 16 bits of a float64 are for how often a word occurs.
const weightBits = 37

func (l *Layout) roundWeights() {
	highest := 0.0
	for _, field := range l.textFields {
		highest = max(highest, l.Fields[field].Weight)
	}
	_, exponent := math.Frexp(highest)
	l.weights = make([]float64, len(l.Fields))
	for _, field := range l.textFields {
		l.weights[field] = math.Ldexp(math.Ceil(math.Ldexp(l.Fields[field].Weight, weightBits-exponent)), exponent-weightBits)
	}
}

// Close gives back the memory of the vector indexes that no other layout shares.
func (l *Layout) Close() {
	for field, vectors := range l.Vectors {
		if vectors != nil && l.vectorUsers[field].Add(-1) == 0 {
			vectors.Close()
		}
	}
}
