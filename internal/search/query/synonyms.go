package query

import (
	"slices"

	"hyperkv/internal/search/lexicon"
	"hyperkv/internal/search/text"
)

// Synonyms are no part of an index's postings. A word of a query becomes the alternative of itself and of all words of its groups:
//
//	boy ─► Or( boy with its stem, one Word with the terms boy, child and kid )
//
// So the word itself ranks above its synonyms, which together count as one word.

// SynonymsMax bounds the words that groups put into one query.
const SynonymsMax = 1 << 14

// Synonyms are the groups of an index. The zero value has none. Immutable.
type Synonyms struct {
	// ByGroup has the pairs of a group and a word, as they are stored. ByWord has them the other way round, with normalized words.
	ByGroup, ByWord lexicon.Set
}

// Following returns the Synonyms of some groups. If those only add to the present ones, its time depends on the pages that differ.
func (s *Synonyms) Following(byGroup lexicon.Set) (*Synonyms, error) {
	added, hasOnlyGrown := byGroup.Since(s.ByGroup)
	if !hasOnlyGrown {
		return new(Synonyms).Following(byGroup)
	}
	for i, pair := range added {
		added[i] = lexicon.Pair{Key: []byte(text.Normalize(string(pair.Value))), Value: pair.Key}
	}
	byWord, err := s.ByWord.With(added)
	return &Synonyms{byGroup, byWord}, err
}

// SynonymsOf returns Synonyms under which a query reads as it did when it gave these Groups.
func SynonymsOf(groups [][]string) (*Synonyms, error) {
	var pairs []lexicon.Pair
	for _, group := range slices.DeleteFunc(slices.Clone(groups), func(group []string) bool { return len(group) == 0 }) {
		name := []byte(group[0])
		for _, word := range group[1:] {
			pairs = append(pairs, lexicon.Pair{Key: name, Value: []byte(word)})
		}
	}
	byGroup, err := lexicon.Set{}.With(pairs)
	if err != nil {
		return nil, err
	}
	return new(Synonyms).Following(byGroup)
}

// withSynonyms returns the condition for a piece of the query, with the synonyms of the piece if it has any. n may be nil.
func (p *parser) withSynonyms(n *Node, escaped []byte) *Node {
	if n == nil || p.Verbatim || p.Synonyms == nil || p.Synonyms.ByWord.Len() == 0 {
		return n
	}
	groups := p.Synonyms.ByWord.Values(text.AppendWord(nil, escaped))
	if groups == nil {
		return n
	}
	either, isSeen := p.node(Or, n), map[string]bool{}
	var terms []Term
	for _, group := range groups {
		either.Groups = append(either.Groups, string(group))
		for _, synonym := range p.wordsOfGroup(group) {
			if isSeen[synonym] {
				continue
			}
			isSeen[synonym] = true
			if words := wordsOf(text.Escape(synonym)); len(words) == 1 && words[0].kind == text.Plain {
				terms = append(terms, Term{Text: words[0].text})
			} else if phrase := p.phraseOf(words); phrase != nil {
				either.Children = append(either.Children, phrase)
			}
		}
	}
	if terms != nil {
		all := p.node(Word)
		all.Terms, all.Fields, either.Children = terms, p.fields, append(either.Children, all)
	}
	return either
}

// wordsOfGroup also notes the group in the query, and counts its words.
func (p *parser) wordsOfGroup(name []byte) []string {
	at, isNoted := p.groups[string(name)]
	if !isNoted {
		group := []string{string(name)}
		for _, word := range p.Synonyms.ByGroup.Values(name) {
			group = append(group, string(word))
		}
		if p.groups == nil {
			p.groups = map[string]int{}
		}
		at, p.query.Groups = len(p.query.Groups), append(p.query.Groups, group)
		p.groups[group[0]] = at
	}
	words := p.query.Groups[at][1:]
	if p.synonyms += len(words); p.synonyms > SynonymsMax {
		p.fail("ERR the words of the query have more than %d synonyms", SynonymsMax)
	}
	return words
}
