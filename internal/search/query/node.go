package query

import (
	"bytes"
	"slices"
	"strings"

	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

// A Query is a parsed query string. Immutable once its options are applied.
type Query struct {
	Root *Node
	// Nearest, if set, keeps only so many of Root's documents.
	Nearest *VectorClause
	// Vectors are Nearest and the clauses of all VectorRange nodes. Each has its position here as its Number.
	Vectors []*VectorClause
	// Groups has the groups of synonyms that the query uses, each with its name and then its words.
	Groups [][]string
}

// A Kind says what a Node matches.
type Kind uint8

// The kinds.
const (
	Nothing Kind = iota
	Everything
	And
	Or
	Not
	// Optional matches every document, and adds to the score of those that its child matches.
	Optional
	Word
	Tags
	NumericRange
	GeoRadius
	Missing
	VectorRange
)

// A Node is one condition of a query.
type Node struct {
	Kind     Kind
	Children []*Node
	// Weight multiplies the node's score.
	Weight float64

	// Slop, of And, is how many other words may stand between those of the children, or AnySlop. InOrder demands their order.
	Slop    int
	InOrder bool
	// IsPhrase marks an And that was written in quotes.
	IsPhrase bool
	// Groups marks an Or whose first child is a word of the query. The other children find the words of these groups of synonyms.
	Groups []string

	// Fields, of a Word, are the text fields in which it is searched; nil for all.
	Fields []int
	// Field is that of the other conditions.
	Field int
	// Terms has the alternatives for Tags. A Word has one term, unless it stands for synonyms.
	Terms []Term
	// Least and Most both belong to a NumericRange.
	Least, Most float64
	Center      schema.Point
	Meters      float64
	Vector      *VectorClause
}

// AnySlop is the Slop of words that may stand anywhere.
const AnySlop = -1

// A Match says how a Term is compared with a word or tag.
type Match uint8

// The ways to match.
const (
	Exact Match = iota
	Prefix
	Suffix
	Infix
	Wildcard
	Fuzzy
)

// A Term is a word, a tag, or a pattern of those. Its Text is in lower case, unless its field is case-sensitive.
type Term struct {
	Match Match
	Text  string
	// Stem is empty unless an exact word also finds the words that have this stem.
	Stem string
	// Edits and runes are those of a Fuzzy term.
	Edits int
	runes []rune
}

// Fits reports whether a word or tag is the term or fits its pattern. It does not look at stems. A wildcard may leave that
// undecided; see text.MatchWildcard.
func (t *Term) Fits(word []byte) (fits, isDecided bool) {
	switch n := len(t.Text); t.Match {
	case Exact:
		return string(word) == t.Text, true
	case Prefix:
		return len(word) >= n && string(word[:n]) == t.Text, true
	case Suffix:
		return len(word) >= n && string(word[len(word)-n:]) == t.Text, true
	case Infix:
		return bytes.Contains(word, []byte(t.Text)), true
	case Wildcard:
		return text.MatchWildcard(t.Text, word)
	}
	return text.WithinEdits(t.runes, word, t.Edits), true
}

// SeesTokens reports whether the term is also compared with each text.Token. Other terms were divided as a text is.
func (t *Term) SeesTokens() bool { return t.Match == Wildcard || t.Match == Fuzzy }

// Lead returns the bytes that every fitting word begins with.
func (t *Term) Lead() string {
	switch t.Match {
	case Exact, Prefix:
		return t.Text
	case Wildcard:
		if at := strings.IndexAny(t.Text, `*?\`); at >= 0 {
			return t.Text[:at]
		}
		return t.Text
	}
	return ""
}

// Searches reports whether a Word is searched for in a text field.
func (n *Node) Searches(field int) bool { return n.Fields == nil || slices.Contains(n.Fields, field) }

// EachWord visits the words that add to a document's score, which are those outside of Not.
func (n *Node) EachWord(visit func(*Node)) {
	if n.Kind == Word {
		visit(n)
	}
	for i := 0; n.Kind != Not && i < len(n.Children); i++ {
		n.Children[i].EachWord(visit)
	}
}

// A VectorClause is a search by the distance from a vector.
type VectorClause struct {
	Number int
	Field  int
	// Vector has the length and the element type of the field.
	Vector []byte
	// Name is what the distance is called in results; empty if it is not wanted.
	Name string
	// K and EF are those of Query.Nearest, Radius and Epsilon those of a VectorRange.
	K, EF           int
	Radius, Epsilon float64
	// ScansFilter demands that the distance of each document that matches is looked at.
	ScansFilter bool
}

// FieldsRead returns how many of the first fields of an index have all that the query looks at.
func (q *Query) FieldsRead(index *schema.Index) int {
	n := q.Root.lastField(index)
	if q.Nearest != nil {
		n = max(n, q.Nearest.Field)
	}
	return n + 1
}

// lastField returns -1 for a condition that looks at no field.
func (n *Node) lastField(index *schema.Index) int {
	last := -1
	switch n.Kind {
	case Word:
		for last = len(index.Fields) - 1; last >= 0 && (index.Fields[last].Type != schema.Text || !n.Searches(last)); {
			last--
		}
	case Tags, NumericRange, GeoRadius, Missing, VectorRange:
		last = n.Field
	}
	for _, child := range n.Children {
		last = max(last, child.lastField(index))
	}
	return last
}

// Restrict adds a condition to the query.
func (q *Query) Restrict(n *Node) {
	q.Root = &Node{Kind: And, Children: []*Node{q.Root, n}, Weight: 1, Slop: AnySlop}
}
