package search

import (
	"math"
	"slices"

	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

// excerpts are the options HIGHLIGHT and SUMMARIZE. Each has nil for its fields if it is for all text fields.
type excerpts struct {
	highlights, summarizes   bool
	highlighted, summarized  []string
	open, closing, separator string
	passages, passageWords   int
}

// readOption reports false if the arguments do not begin with one of the two.
func (x *excerpts) readOption(a *schema.Args) bool {
	switch {
	case a.Is("HIGHLIGHT"):
		for x.highlights, x.open, x.closing = true, "<b>", "</b>"; ; {
			if a.Is("FIELDS") {
				x.highlighted = a.Counted()
			} else if a.Is("TAGS") {
				x.open, x.closing = a.Text(), a.Text()
			} else {
				return true
			}
		}
	case a.Is("SUMMARIZE"):
		for x.summarizes, x.passages, x.passageWords, x.separator = true, 3, 20, "... "; ; {
			switch {
			case a.Is("FIELDS"):
				x.summarized = a.Counted()
			case a.Is("FRAGS"):
				x.passages = a.Int(1, math.MaxInt32)
			case a.Is("LEN"):
				x.passageWords = a.Int(0, math.MaxInt32)
			case a.Is("SEPARATOR"):
				x.separator = a.Text()
			default:
				return true
			}
		}
	}
	return false
}

// check refuses what an index has turned off, as Redis does.
func (x *excerpts) check(r *run) {
	if (x.highlights || x.summarizes) && (slices.Contains(r.index.Options, "NOOFFSETS") || slices.Contains(r.index.Options, "NOHL")) {
		r.fail(schema.Errorf("Cannot use highlight/summarize because NOOFFSETS or NOHL was specified at index level"))
	}
}

// apply changes the text fields of a hit. The run holds no turn.
func (x *excerpts) apply(q *request, fields []aggregate.Property) {
	for i := 0; i < len(fields) && (x.highlights || x.summarizes); i++ {
		p := &fields[i]
		field := slices.IndexFunc(q.index.Fields, func(f schema.Field) bool {
			return f.Type == schema.Text && (f.Name == p.Name || f.Identifier == p.Name)
		})
		if field < 0 || p.Value.Kind != aggregate.String {
			continue
		}
		isAmong := func(names []string) bool {
			return names == nil || slices.Contains(names, p.Name) || slices.Contains(names, q.index.Fields[field].Name)
		}
		h := text.Highlighter{Wanted: wordsIn(q, field)}
		if x.highlights && isAmong(x.highlighted) {
			h.Open, h.Close = x.open, x.closing
		}
		if x.summarizes && isAmong(x.summarized) {
			h.Passages, h.PassageWords, h.Separator = x.passages, x.passageWords, x.separator
		}
		const bytesPerByte = 12 // for the positions of the words
		q.Charge(bytesPerByte * len(p.Value.Text))
		marked, fits := h.Apply(p.Value.Text, q.bytesLeft())
		if !fits {
			q.fail(errQueryMemory)
		}
		q.Charge(len(marked) - (bytesPerByte+1)*len(p.Value.Text))
		p.Value.Text = marked
	}
}

// wordsIn returns the test for the words that a query searches for in a field.
func wordsIn(q *request, field int) func(word []byte, kind text.Kind) bool {
	var terms []*query.Term
	q.query.Root.EachWord(func(n *query.Node) {
		for i := 0; i < len(n.Terms) && n.Searches(field); i++ {
			terms = append(terms, &n.Terms[i])
		}
	})
	language := q.options.Language
	if q.index.Fields[field].NoStem {
		language = text.Unstemmed
	}
	return func(word []byte, kind text.Kind) bool {
		q.Pause(50 + len(terms))
		stem := language.Stem(string(word))
		return slices.ContainsFunc(terms, func(t *query.Term) bool {
			fits, _ := t.Fits(word)
			return (fits || t.Stem == stem) && (kind != text.Token || t.SeesTokens())
		})
	}
}
