package suggest

import (
	"math"
	"slices"
	"unicode/utf8"

	"hyperkv/internal/search/ranking"
)

// A span is the items from one rank up to another.
type span struct{ from, to int }

// A candidate is an item or a block, with its relevance or that of its best item.
type candidate struct {
	span
	relevance float32
	hasTypo   bool
}

// compareCandidates puts the more relevant first, and equals in the order of their folded texts.
func compareCandidates(a, b candidate) int {
	switch {
	case a.relevance < b.relevance:
		return 1
	case a.relevance > b.relevance:
		return -1
	}
	return a.from - b.from
}

func offer(best *ranking.Top[candidate], c candidate) {
	if best.Admits(c) {
		best.Add(c)
	}
}

// A search looks for the best completions of one prefix.
type search struct {
	*Dictionary
	prefixBytes           int
	bestItems, bestBlocks *ranking.Top[candidate]
}

const (
	// wholeScore takes the place of the score of a suggestion that is the folded prefix itself.
	wholeScore = math.MaxInt32
	// typoFactor is e⁻².
	typoFactor = 0.1353352832366127
)

// relevance is Redis' formula, with its roundings. Redis too compares the characters of the text with the bytes of the prefix.
func (s *search) relevance(length uint8, score float32, hasTypo bool) float32 {
	if hasTypo {
		score = float32(float64(score) * typoFactor)
	}
	rest := int(length) - s.prefixBytes
	return float32(float64(score) / math.Sqrt(float64(1+max(rest, -rest))))
}

// complete returns the best completions of a prefix, in order.
func (d *Dictionary) complete(q *query) []candidate {
	s := search{d, len(q.prefix), ranking.New(q.max, compareCandidates), ranking.New(q.max, compareCandidates)}
	folded := appendFolded(make([]byte, 0, prefixBytesMax), q.prefix)
	exact := d.spanOf(folded, nil, nil)
	longer := exact
	if exact.from < exact.to {
		if key, value := d.items.At(exact.from); len(key) == len(folded)+1 {
			longer.from++
			offer(s.bestItems, candidate{span: span{from: exact.from}, relevance: s.relevance(weight(value).length(), wholeScore, false)})
		}
	}
	s.visit(longer, false)
	if q.fuzzy {
		done := 0
		for _, t := range d.findTypos(folded) { // which overlap each other and the exact span
			from := max(t.from, done)
			s.visit(span{from, min(t.to, exact.from)}, true)
			s.visit(span{max(from, exact.to), t.to}, true)
			done = max(done, t.to)
		}
	}
	for _, block := range s.bestBlocks.Sorted() {
		if s.bestItems.Admits(block) {
			s.scan(block.span, block.hasTypo)
		}
	}
	return s.bestItems.Sorted()
}

// spanOf returns the items whose folded texts begin with three parts.
func (d *Dictionary) spanOf(first, second, third []byte) (s span) {
	d.key = append(append(append(d.key[:0], first...), second...), third...)
	s.from, _, _ = d.items.Find(d.key)
	d.key = append(d.key, 0xff) // which UTF-8 never has
	s.to, _, _ = d.items.Find(d.key)
	return s
}

// findTypos returns the spans of all beginnings that are one edit away from a folded prefix, ordered by their first ranks.
func (d *Dictionary) findTypos(folded []byte) (typos []span) {
	add := func(first, second, third []byte) {
		if t := d.spanOf(first, second, third); t.from < t.to {
			typos = append(typos, t)
		}
	}
	for at, size := 0, 0; at < len(folded); at += size {
		_, size = utf8.DecodeRune(folded[at:])
		before, behind := folded[:at], folded[at+size:]
		if add(before, nil, behind); len(behind) == 0 { // without the last character, the span has all other edits of that one
			break
		}
		for rest := d.spanOf(before, nil, nil); rest.from < rest.to; { // each character that follows before in some text
			key, _ := d.items.At(rest.from)
			r, n := utf8.DecodeRune(key[at:])
			other := key[at : at+n]
			if r == 0 { // the text ends here, and what follows in the key is not folded
				rest.from, _, _ = d.items.Find(append(append(d.key[:0], before...), 1))
				continue
			}
			add(before, other, behind)
			add(before, other, folded[at:])
			rest.from = d.spanOf(before, other, nil).to
		}
	}
	slices.SortFunc(typos, func(a, b span) int { return a.from - b.from })
	return typos
}

// visit offers the blocks that lie wholly in a span, and the other items of the span.
func (s *search) visit(all span, hasTypo bool) {
	if all.from >= all.to {
		return
	}
	c, offset := s.blocks.AtRank(all.from)
	for block := (span{to: all.from - offset}); block.to < all.to; c.Next() {
		if block = (span{block.to, block.to + c.Count()}); block.from < all.from || block.to > all.to {
			s.scan(span{max(block.from, all.from), min(block.to, all.to)}, hasTypo)
			continue
		}
		best := float32(math.Inf(-1))
		for w := weight(s.blocks.Leaf(c.Leaf())); len(w) > 0; w = w[weightBytes:] {
			best = max(best, s.relevance(w.length(), w.score(), hasTypo))
		}
		offer(s.bestBlocks, candidate{block, best, hasTypo})
	}
}

func (s *search) scan(some span, hasTypo bool) {
	s.items.Each(some.from, some.to, func(rank int, _, value []byte) {
		offer(s.bestItems, candidate{span: span{from: rank}, relevance: s.relevance(weight(value).length(), weight(value).score(), hasTypo)})
	})
}
