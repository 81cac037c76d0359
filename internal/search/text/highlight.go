package text

import (
	"cmp"
	"slices"
	"strings"
)

// A Highlighter marks the words of a text that a query has searched for, and cuts the text down to the passages around them.
type Highlighter struct {
	// Wanted reports whether the query has searched for a word, which is given as an index has it.
	Wanted func(word []byte, kind Kind) bool
	// Open and Close stand around each such word.
	Open, Close string
	// Passages is how many passages are kept, 0 for the whole text. Each has about PassageWords, and Separator behind it.
	Passages, PassageWords int
	Separator              string
}

// A span is a word of a text by its bytes, or a passage by its words.
type span struct{ begin, end, wanted int }

// Apply returns the text with its marks. It reports false if the result would be longer than bytesMax.
func (h *Highlighter) Apply(text string, bytesMax int) (string, bool) {
	words := h.spans([]byte(text))
	var out strings.Builder
	mark := func(from, to int, some []span) {
		for i := 0; i < len(some); i++ {
			if w := some[i]; w.wanted > 0 && out.Len() <= bytesMax {
				for ; i+1 < len(some) && some[i+1].wanted > 0 && some[i+1].begin == w.end; i++ {
					w.end = some[i+1].end
				}
				for _, piece := range [...]string{text[from:w.begin], h.Open, text[w.begin:w.end], h.Close} {
					out.WriteString(piece)
				}
				from = w.end
			}
		}
		out.WriteString(text[from:to])
	}
	if h.Passages == 0 || len(words) == 0 {
		mark(0, len(text), words)
		return out.String(), out.Len() <= bytesMax
	}
	for _, p := range h.passages(words) {
		if out.Len() > bytesMax {
			break
		}
		if mark(words[p.begin].begin, words[p.end-1].end, words[p.begin:p.end]); p.wanted > 0 || p.end < len(words) {
			out.WriteString(h.Separator)
		}
	}
	return out.String(), out.Len() <= bytesMax
}

// spans returns the words of a text. Each character of an unspaced run is a span, so no two spans overlap.
func (h *Highlighter) spans(text []byte) (spans []span) {
	var word []byte
	wantedEnd := 0 // of the last word that is wanted
	for s := Scan(text); ; {
		w, exists := s.Next()
		if !exists {
			return spans
		}
		own := span{begin: w.Begin, end: w.End}
		if w.Kind == Pair {
			own.end = unspacedEnd(text, w.Begin)
		}
		for _, end := range slices.Compact([]int{own.end, w.End}) { // a single character of a query is a prefix, and fits the pair too
			if word = AppendWord(word[:0], text[w.Begin:end]); len(word) > 0 && h.Wanted(word, w.Kind) {
				wantedEnd = max(wantedEnd, end)
				break
			}
		}
		if own.end <= wantedEnd {
			own.wanted = 1
		}
		if w.Kind != Token && len(word) > 0 {
			spans = append(spans, own)
		}
	}
}

// passages returns those with the most wanted words, the best first. A text without such words gives its beginning.
func (h *Highlighter) passages(words []span) (all []span) {
	for at, free := 0, 0; at < len(words); at++ {
		if words[at].wanted == 0 {
			continue
		}
		p := span{begin: max(at-h.PassageWords/2, free)}
		p.end = min(at+1+h.PassageWords/2, len(words))
		for _, w := range words[at:p.end] {
			p.wanted += w.wanted
		}
		all, at, free = append(all, p), p.end-1, p.end
	}
	if all == nil {
		return []span{{end: min(len(words), max(h.PassageWords, 1))}}
	}
	slices.SortStableFunc(all, func(a, b span) int { return cmp.Compare(b.wanted, a.wanted) })
	return all[:min(len(all), h.Passages)]
}
