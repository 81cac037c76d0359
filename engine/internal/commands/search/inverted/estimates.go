package inverted

import "hyperkv/internal/search/query"

// EachEstimate visits each condition of the query, with the number of documents by which the matcher chooses where to begin.
func (m *Matcher) EachEstimate(visit func(n *query.Node, documents int)) {
	var descend func(c *condition)
	descend = func(c *condition) {
		m.search.pacer.Pause(10 + len(c.children))
		visit(c.Node, min(m.estimate(c), m.part.indexed))
		for _, child := range c.children {
			descend(child)
		}
	}
	descend(m.search.root)
}
