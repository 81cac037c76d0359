package query

import (
	"slices"

	"hyperkv/internal/search/text"
)

// The text of a query is divided into words as that of a document is. So one token may give several conditions: l’hôtel has two
// words, and 東京都 is a phrase of two pairs.

// A word is normalized, as an index has it.
type word struct {
	text string
	kind text.Kind
	// begin and end are its place in the token.
	begin, end int
}

// wordsOf leaves out each text.Token.
func wordsOf(escaped []byte) (words []word) {
	var scratch []byte
	for s := text.Scan(escaped); ; {
		w, exists := s.Next()
		if !exists {
			return words
		}
		if scratch = text.AppendWord(scratch[:0], escaped[w.Begin:w.End]); len(scratch) > 0 && w.Kind != text.Token {
			words = append(words, word{string(scratch), w.Kind, w.Begin, w.End})
		}
	}
}

func (p *parser) word(t Term) *Node {
	n := p.node(Word)
	n.Terms, n.Fields = []Term{t}, p.fields
	return n
}

func (p *parser) exactWord(word string, isStemmed bool) *Node {
	if !p.KeepsStopWords && p.index.StopWords.Has([]byte(word)) {
		return nil
	}
	t := Term{Text: word}
	if isStemmed && !p.Verbatim && !p.NoStems && p.looksAtStems() {
		t.Stem = p.Language.QueryStem(word)
	}
	return p.word(t)
}

// looksAtStems reports false if all fields of the words at hand are NOSTEM.
func (p *parser) looksAtStems() bool {
	return p.fields == nil || slices.ContainsFunc(p.fields, func(field int) bool { return !p.index.Fields[field].NoStem })
}

// allWords is the condition that a document has each word, and each unspaced run as a phrase. match is Exact, or says at which ends
// the text is open.
func (p *parser) allWords(escaped []byte, match Match) *Node {
	var parts []*Node
	for words, at := wordsOf(escaped), 0; at < len(words); at++ {
		begin := at
		for words[at].kind == text.Pair {
			at++
		}
		open := matchOf(at == 0 && (match == Suffix || match == Infix), at == len(words)-1 && (match == Prefix || match == Infix))
		switch {
		case words[at].kind == text.RunEnd:
			parts = append(parts, p.phraseOf(words[begin:at+1]))
		case open != Exact:
			parts = append(parts, p.word(Term{Match: open, Text: words[at].text}))
		default:
			parts = append(parts, p.exactWord(words[at].text, match == Exact))
		}
		if last := &parts[len(parts)-1]; match == Exact {
			*last = p.withSynonyms(*last, escaped[words[begin].begin:words[at].end])
		}
	}
	if len(parts) > 1 && match == Exact { // such as T恤
		return p.withSynonyms(p.join(And, parts), escaped)
	}
	return p.join(And, parts)
}

// phraseOf lets an unspaced run at the end of the phrase go on in the document.
func (p *parser) phraseOf(words []word) *Node {
	var parts []*Node
	for i, w := range words {
		switch {
		case i < len(words)-1 || w.kind != text.RunEnd:
			parts = append(parts, p.exactWord(w.text, false))
		case i == 0 || words[i-1].kind != text.Pair:
			parts = append(parts, p.word(Term{Match: Prefix, Text: w.text}))
		}
	}
	n := p.join(And, parts)
	if n != nil && n.Kind == And {
		n.Slop, n.InOrder, n.IsPhrase = 0, true, true
	}
	return n
}

// plainWord is the condition for a token that is a word or a number.
func (p *parser) plainWord(t token) *Node { return p.allWords(text.Escape(unescape(t.text)), Exact) }

// patternWord is the condition for a token with stars, or a wildcard.
func (p *parser) patternWord(t token) *Node {
	term := p.pattern(t, true)
	if term.Match != Wildcard {
		if n := p.allWords(text.Escape(term.Text), term.Match); n != nil {
			return n
		}
	}
	term.Text = text.Normalize(term.Text)
	return p.word(term)
}

// paramWords is the condition for the value of a parameter: all its words.
func (p *parser) paramWords(value string) *Node {
	if value == "" {
		return p.emptyText()
	}
	return p.allWords([]byte(value), Exact)
}

func (p *parser) phrase(t token) *Node {
	if t.text != "" {
		return p.phraseOf(wordsOf([]byte(t.text)))
	} else if p.Dialect == 1 {
		p.failAt(t, "Syntax error")
	}
	return p.emptyText()
}
