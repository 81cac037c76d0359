package text

import (
	"cmp"
	"slices"
	"strings"
)

// A Highlighter marks the words of a text that a query has searched for, and cuts the text down to the passages around them.
type Highlighter struct {
	// Wanted reports whether the query has searched for a word, which is given as an index has it.
	Wanted func(word []byte) bool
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
	var words []span
	var word []byte
	for at := 0; at < len(text); {
		begin, end := Next(text[at:])
		w := span{begin: at + begin, end: at + end}
		if word = AppendWord(word[:0], []byte(text[w.begin:w.end])); len(word) > 0 {
			if h.Wanted(word) {
				w.wanted = 1
			}
			words = append(words, w)
		}
		at = w.end
	}
	var out strings.Builder
	mark := func(from, to int, some []span) {
		for _, w := range some {
			if w.wanted > 0 && out.Len() <= bytesMax {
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
