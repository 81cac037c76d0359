package query

import (
	"fmt"
	"strings"

	"hyperkv/internal/search/schema"
)

// Explain returns the tree of a query as FT.EXPLAIN shows it.
func (q *Query) Explain(index *schema.Index) string {
	e := explainer{index: index}
	v := q.Nearest
	if v == nil {
		e.node(q.Root)
		return e.String()
	}
	nearest := fmt.Sprintf("{K=%d nearest vectors in vector index associated with field @%s, yields distance as `%s`}", v.K, index.Fields[v.Field].Name, v.Name)
	if q.Root.Kind == Everything {
		return "VECTOR " + nearest + "\n"
	}
	e.block("VECTOR {", func() { e.node(q.Root) }, "} => "+nearest)
	return e.String()
}

type explainer struct {
	strings.Builder
	index *schema.Index
	depth int
}

func (e *explainer) line(format string, args ...any) {
	fmt.Fprintf(e, "%*s%s\n", 2*e.depth, "", fmt.Sprintf(format, args...))
}

func (e *explainer) block(open string, inside func(), closing string) {
	e.line("%s", open)
	e.depth++
	inside()
	e.depth--
	e.line("%s", closing)
}

func (e *explainer) node(n *Node) {
	children := func() {
		for _, child := range n.Children {
			e.node(child)
		}
	}
	name := func() string { return e.index.Fields[n.Field].Name }
	switch n.Kind {
	case Nothing:
		e.line("<empty>")
	case Everything:
		e.line("<WILDCARD>")
	case And:
		if n.IsPhrase {
			e.block("EXACT {", children, "}")
		} else if n.Slop != AnySlop || n.InOrder {
			e.block("INTERSECT {", children, fmt.Sprintf("} => { $slop: %d; $inorder: %t; }", n.Slop, n.InOrder))
		} else {
			e.block("INTERSECT {", children, "}")
		}
	case Or:
		if n.Groups != nil {
			e.expanded(n.Children[0], n.Groups)
		} else {
			e.block("UNION {", children, "}")
		}
	case Not:
		e.block("NOT{", children, "}")
	case Optional:
		e.block("OPTIONAL{", children, "}")
	case Word:
		e.word(n, nil)
	case Tags:
		e.block("TAG:@"+name()+" {", func() {
			for i := range n.Terms {
				e.line("%s", n.Terms[i].Explain())
			}
		}, "}")
	case NumericRange:
		e.line("NUMERIC {%f <= @%s <= %f}", n.Least, name(), n.Most)
	case GeoRadius:
		e.line("GEO %s:{%f,%f --> %f m}", name(), n.Center.Longitude, n.Center.Latitude, n.Meters)
	case Missing:
		e.line("ISMISSING{%s}", name())
	case VectorRange:
		e.line("VECTOR {Vectors that are within %g distance radius in vector index associated with field @%s}", n.Vector.Radius, name())
	}
}

// expanded shows synonyms by the names of their groups, as Redis does.
func (e *explainer) expanded(n *Node, groups []string) {
	if n.Kind == Word {
		e.word(n, groups)
		return
	}
	e.block("UNION {", func() {
		e.node(n)
		e.groups("", groups)
	}, "}")
}

func (e *explainer) groups(in string, names []string) {
	for _, name := range names {
		e.line("%s~%s(expanded)", in, name)
	}
}

func (e *explainer) word(n *Node, groups []string) {
	var names []string
	for _, field := range n.Fields {
		names = append(names, e.index.Fields[field].Name)
	}
	in, t := "", &n.Terms[0]
	if n.Fields != nil {
		in = "@" + strings.Join(names, "|") + ":"
	}
	if t.Stem == "" && groups == nil {
		e.line("%s%s", in, t.Explain())
		return
	}
	e.block(in+"UNION {", func() {
		e.line("%s%s", in, t.Explain())
		if e.groups(in, groups); t.Stem == "" {
			return
		}
		if e.line("%s+%s(expanded)", in, t.Stem); t.Stem != t.Text {
			e.line("%s%s(expanded)", in, t.Stem)
		}
	}, "}")
}

// Explain returns a term as FT.EXPLAIN shows it.
func (t *Term) Explain() string {
	return fmt.Sprintf([...]string{Exact: "%s", Prefix: "PREFIX{%s*}", Suffix: "SUFFIX{*%s}", Infix: "INFIX{*%s*}", Wildcard: "WILDCARD{%s}", Fuzzy: "FUZZY{%s}"}[t.Match], t.Text)
}
