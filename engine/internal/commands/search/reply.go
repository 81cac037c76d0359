package search

import (
	"hyperkv/internal/search/aggregate"
	"hyperkv/resp"
)

func (q *searchRequest) reply(w *resp.Writer, page []*hit, total int) {
	if w.Proto >= 3 {
		replyResults(w, len(page), total, func(i int) { q.replyMap(w, page[i]) })
		return
	}
	header, elements := w.Deferred(), 1
	w.Int(int64(total))
	for _, h := range page {
		w.BulkString(h.key)
		if elements++; q.withScores {
			w.BulkString(formatScore(h.score))
			elements++
		}
		if q.withPayloads {
			replyPayload(w, h.payload)
			elements++
		}
		if q.withSortKeys {
			replySortKey(w, h.sortKey)
			elements++
		}
		if !q.noContent {
			replyProperties(w, h.fields)
			elements++
		}
	}
	w.SetArray(header, elements)
}

// replyResults writes the map that FT.SEARCH and FT.AGGREGATE answer in RESP3.
func replyResults(w *resp.Writer, count, total int, result func(i int)) {
	w.Map(5)
	w.Simple("attributes")
	w.Array(0)
	w.Simple("format")
	w.Simple("STRING")
	w.Simple("results")
	w.Array(count)
	for i := range count {
		result(i)
	}
	w.Simple("total_results")
	w.Int(int64(total))
	w.Simple("warning")
	w.Array(0)
}

func (q *searchRequest) replyMap(w *resp.Writer, h *hit) {
	m := beginMap(w)
	m.field("id").BulkString(h.key)
	if q.withScores {
		m.field("score").Double(h.score)
	}
	if q.withPayloads {
		replyPayload(m.field("payload"), h.payload)
	}
	if q.withSortKeys {
		replySortKey(m.field("sortkey"), h.sortKey)
	}
	if !q.noContent {
		replyProperties(m.field("extra_attributes"), h.fields)
	}
	m.field("values").Array(0)
	m.end()
}

func replyPayload(w *resp.Writer, payload []byte) {
	if payload == nil {
		w.Null()
	} else {
		w.Bulk(payload)
	}
}

func replySortKey(w *resp.Writer, v aggregate.Value) {
	switch v.Kind {
	case aggregate.Number:
		w.BulkString("#" + formatScore(v.Number))
	case aggregate.String:
		w.BulkString("$" + v.Text)
	default:
		w.Null()
	}
}

func replyProperties(w *resp.Writer, properties []aggregate.Property) {
	w.Map(len(properties))
	for _, p := range properties {
		w.BulkString(p.Name)
		p.Value.Reply(w)
	}
}

// A replyMap is a map whose length is known at its end.
type replyMap struct {
	w              *resp.Writer
	header, fields int
}

func beginMap(w *resp.Writer) *replyMap { return &replyMap{w: w, header: w.Deferred()} }

func (m *replyMap) field(name string) *resp.Writer {
	m.fields++
	m.w.Simple(name)
	return m.w
}

func (m *replyMap) end() { m.w.SetMap(m.header, m.fields) }
