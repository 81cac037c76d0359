package query

import (
	"math"
	"strings"

	"hyperkv/internal/search/knn"
	"hyperkv/internal/search/schema"
)

const (
	// NeighborsMax bounds the K of KNN, and vectorsMax the vector clauses of one query.
	NeighborsMax = 1_000_000
	vectorsMax   = 16
)

// nearest reads [KNN k @field $vector option value ... AS name] and its attributes.
func (p *parser) nearest() {
	if p.expect('['); !strings.EqualFold(p.token.text, "KNN") {
		p.failAt(p.token, "Syntax error")
	}
	p.advance()
	k := p.value()
	v := p.vectorClause(p.expect(tokenField))
	v.K, v.Name = p.whole("k", k, 0, NeighborsMax), p.index.Fields[v.Field].DistanceName()
	p.query.Nearest = v
	for !p.take(']') {
		name := strings.ToLower(p.expect(tokenWord).text)
		if name == "as" {
			name = "yield_distance_as"
		}
		if !p.setVectorOption(v, name, p.value()) {
			p.fail("Error parsing vector similarity parameters: Invalid option %.64s", name)
		}
	}
	if p.take(tokenArrow) {
		p.attributes(func(name, value string) bool { return p.setVectorOption(v, name, value) })
	}
}

// vectorRange reads VECTOR_RANGE radius $vector].
func (p *parser) vectorRange(name token) *Node {
	if p.Dialect == 1 {
		p.failAt(p.token, "Syntax error: VECTOR_RANGE needs DIALECT 2,")
	}
	p.advance()
	radius := p.number()
	if radius < 0 {
		p.fail("Error parsing vector similarity query: negative radius (%g) was given in a range query", radius)
	}
	v := p.vectorClause(name)
	p.expect(']')
	n := p.node(VectorRange)
	n.Field, n.Vector, v.Radius = v.Field, v, radius
	return n
}

// vectorClause reads the parameter that has the vector.
func (p *parser) vectorClause(name token) *VectorClause {
	field := p.field(name, schema.Vector)
	f := &p.index.Fields[field]
	v := &VectorClause{Number: len(p.query.Vectors), Field: field, EF: f.EFRuntime, Epsilon: f.Epsilon}
	switch v.Vector = []byte(p.param(p.expect(tokenParam))); {
	case len(v.Vector) != f.VectorBytes():
		p.fail("Error parsing vector similarity query: query vector blob size (%d) does not match index's expected size (%d).", len(v.Vector), f.VectorBytes())
	case !knn.IsFinite(f.Element, v.Vector):
		p.fail("Error parsing vector similarity query: the query vector has a NaN or an infinity")
	case v.Number == vectorsMax:
		p.fail("ERR a query is limited to %d vectors", vectorsMax)
	}
	p.query.Vectors = append(p.query.Vectors, v)
	return v
}

func (p *parser) setVectorOption(v *VectorClause, name, value string) (known bool) {
	switch name {
	case "yield_distance_as":
		v.Name = value
	case "ef_runtime":
		v.EF = p.whole(name, value, 1, schema.EFMax)
	case "epsilon":
		v.Epsilon = p.bounded(name, value, 0, math.MaxFloat32)
	case "hybrid_policy":
		if v.ScansFilter = strings.EqualFold(value, "ADHOC_BF"); !v.ScansFilter && !strings.EqualFold(value, "BATCHES") {
			p.fail("Error parsing vector similarity parameters: invalid hybrid policy was given")
		}
	case "batch_size", "shard_k_ratio": // these only tune how Redis gets to the result
		p.bounded(name, value, 0, math.MaxInt32)
	default:
		return false
	}
	return true
}

func (p *parser) whole(name, value string, least, most float64) int {
	n, ok := schema.ParseNumber(value)
	if !ok || n != math.Trunc(n) || n < least || n > most {
		p.fail("Invalid value (%.64s) for `%s`: expected an integer from %.0f to %.0f", value, name, least, most)
	}
	return int(n)
}

func (p *parser) checkDistanceNames() {
	for i, v := range p.query.Vectors {
		if p.index.Field(v.Name) >= 0 && v.Name != "" {
			p.fail("Property `%.64s` already exists in schema", v.Name)
		}
		for _, earlier := range p.query.Vectors[:i] {
			if earlier.Name == v.Name && v.Name != "" {
				p.fail("Property `%.64s` specified more than once", v.Name)
			}
		}
	}
}
