package search

import (
	"cmp"
	"strings"

	"hyperkv/internal/clock"
	"hyperkv/internal/search/query"
	"hyperkv/resp"
)

// The reply of FT.PROFILE has the names of Redis 8.4. What Redis calls a shard is a node here, with all its shards.

func millisOf(nanos int64) float64 { return float64(nanos) / 1e6 }

func (p *profile) reply(w *resp.Writer, isHybrid bool) {
	onlyGathers := p.finder == nil
	if !onlyGathers {
		p.noteNode(p.texts())
	}
	w.Map(2)
	w.Simple("Shards")
	w.Array(len(p.nodes))
	for _, node := range p.nodes {
		if !isHybrid {
			w.Raw([]byte(node.sides[0]))
			continue
		}
		m := beginMap(w)
		if node.id != "" {
			m.field("Shard ID").BulkString(node.id)
		}
		for side, text := range node.sides {
			if text != "" {
				m.field(sideNames[side]).Raw([]byte(text))
			}
		}
		m.end()
	}
	if w.Simple("Coordinator"); onlyGathers {
		p.replyOwn(w, "")
	} else {
		w.Map(0)
	}
}

// replyOwn writes what this node has measured.
func (p *profile) replyOwn(w *resp.Writer, nodeID string) {
	m := beginMap(w)
	if nodeID != "" {
		m.field("Shard ID").BulkString(nodeID)
	}
	m.field("Total profile time").Double(millisOf(clock.Monotonic() - p.began))
	if p.parsingNanos > 0 || p.finder != nil {
		m.field("Parsing time").Double(millisOf(p.parsingNanos))
	}
	if p.finder != nil {
		m.field("Pipeline creation time").Double(millisOf(p.preparingNanos))
	}
	m.field("Warning").BulkStrings("None")
	if p.finder != nil {
		p.replyQuery(m.field("Iterators profile"))
	}
	m.field("Result processors profile").Array(len(p.steps))
	for _, step := range p.steps { // RedisInsight reads these by their positions
		s := beginMap(w)
		s.field("Type").BulkString(step.Name)
		s.field("Time").Double(millisOf(step.Nanos))
		s.field("Results processed").Int(int64(step.Rows))
		s.end()
	}
	m.end()
}

func (p *profile) replyQuery(w *resp.Writer) {
	f, m := p.finder, beginMap(w)
	estimates := map[*query.Node]int{}
	for at := range f.shards {
		f.on(at).EachEstimate(func(n *query.Node, documents int) { estimates[n] += documents })
	}
	f.leave()
	found := int64(p.steps[0].Rows)
	if f.query.Nearest == nil {
		p.describe(m, f.query.Root, estimates)
		m.field("Number of reading operations").Int(found)
		p.replyChildren(m, f.query.Root, estimates)
	} else {
		m.field("Type").BulkString("VECTOR")
		if m.field("Number of reading operations").Int(found); f.query.Root.Kind != query.Everything {
			p.replyCondition(m.field("Child iterator"), f.query.Root, estimates)
		}
	}
	m.end()
}

var conditionNames = [...]string{
	query.Nothing: "EMPTY", query.Everything: "WILDCARD", query.And: "INTERSECT", query.Or: "UNION", query.Not: "NOT", query.Optional: "OPTIONAL",
	query.Word: "TEXT", query.Tags: "TAG", query.NumericRange: "NUMERIC", query.GeoRadius: "GEO", query.Missing: "MISSING", query.VectorRange: "VECTOR",
}

// tagsShownMax bounds the tags that the profile of one condition names.
const tagsShownMax = 16

func (p *profile) describe(m *replyMap, n *query.Node, estimates map[*query.Node]int) {
	m.field("Type").BulkString(conditionNames[n.Kind])
	var terms []string
	for i := range min(len(n.Terms), tagsShownMax) {
		terms = append(terms, n.Terms[i].Explain())
	}
	switch {
	case len(n.Terms) > tagsShownMax:
		terms = append(terms, "...")
	case n.Kind == query.NumericRange:
		terms = []string{formatScore(n.Least) + " - " + formatScore(n.Most)}
	}
	if terms != nil {
		m.field("Term").BulkString(cmp.Or(strings.Join(terms, " | "), `""`))
	}
	m.field("Estimated number of matches").Int(int64(estimates[n]))
}

func (p *profile) replyCondition(w *resp.Writer, n *query.Node, estimates map[*query.Node]int) {
	m := beginMap(w)
	p.describe(m, n, estimates)
	p.replyChildren(m, n, estimates)
	m.end()
}

func (p *profile) replyChildren(m *replyMap, n *query.Node, estimates map[*query.Node]int) {
	switch {
	case n.Kind == query.Not || n.Kind == query.Optional:
		p.replyCondition(m.field("Child iterator"), n.Children[0], estimates)
	case n.Kind == query.Or && p.isLimited:
		m.field("Number of child iterators").Int(int64(len(n.Children)))
	case len(n.Children) > 0:
		m.field("Child iterators").Array(len(n.Children))
		for _, child := range n.Children {
			p.replyCondition(m.w, child, estimates)
		}
	}
}
