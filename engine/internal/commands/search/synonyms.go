package search

import (
	"bytes"
	"slices"

	"hyperkv/engine"
	"hyperkv/internal/search/lexicon"
	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
	"hyperkv/resp"
	"hyperkv/shard"
)

// synonymCommands change only the definition of an index. A query expands its words (query/synonyms.go), so no document is indexed
// again.
var synonymCommands = []engine.Command{{
	Name: "FT.SYNUPDATE", Arity: -4, Run: forgiving(synonymUpdate), Scope: engine.ScopeAll, Flags: defines | engine.DenyOOM, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "Adds words to a group of synonyms.",
	Since:   "1.2.0", Complexity: "O(N) with the number of words", Syntax: "index:string group [SKIPINITIALSCAN] word [word ...]",
}, {
	Name: "FT.SYNDUMP", Arity: 2, Start: reading(synonymDump).start, Run: reading(synonymDump).inUnit, Scope: engine.ScopeAll, Flags: queries, Databases: selected,
	InCluster: reading(synonymDump).inCluster,
	Summary:   "Returns each word that has synonyms, with its groups.",
	Since:     "1.2.0", Complexity: "O(N log N) with the number of words", Syntax: "index:string",
}}

// groupWordsMax bounds the words of a group, so that a query can have several groups.
const groupWordsMax = query.SynonymsMax / 4

var errLargeGroup = schema.Errorf("ERR a group of synonyms is limited to %d words", groupWordsMax)

// FT.SYNUPDATE index group [SKIPINITIALSCAN] word [word ...]
//
// The option changes nothing.
func synonymUpdate(c *shard.Call) error {
	group, words := c.Args[2], c.Args[3:]
	if resp.WordIs(words[0], "SKIPINITIALSCAN") {
		words = words[1:]
	}
	return define(c, func(all *catalog, by *caller) error {
		at, err := own(all, by, c.Args[1])
		if err != nil {
			return err
		} else if by.session != nil && len(words) > groupWordsMax {
			return errLargeGroup
		} else if err := checkWords(by, c.Args[2:]); err != nil {
			return err
		}
		pairs := make([]lexicon.Pair, len(words))
		for i, word := range words {
			pairs[i] = lexicon.Pair{Key: group, Value: []byte(text.Normalize(string(word)))}
			if err := checkWords(by, [][]byte{pairs[i].Value}); err != nil { // an export has this form
				return err
			}
		}
		x := all.indexes[at]
		byGroup, err := grown(c, x.name, all.definitions[at].Words, pairs)
		if err != nil {
			return err
		} else if by.session != nil && len(byGroup.Values(group)) > groupWordsMax {
			return errLargeGroup
		}
		synonyms, err := x.lineage.synonyms.Load().Following(byGroup)
		if err != nil {
			return schema.Errorf("ERR %v", err)
		}
		x.lineage.synonyms.Store(synonyms)
		all.put(x, all.definitions[at].Aliases)
		return nil
	})
}

// FT.SYNDUMP index
func synonymDump(r *run, _ []string, w *resp.Writer) {
	byWord := r.synonyms().ByWord
	const pairBytes = 48
	r.Charge(pairBytes*byWord.Len() + byWord.MemoryBytes())
	pairs := slices.AppendSeq(make([]lexicon.Pair, 0, byWord.Len()), byWord.All())
	slices.SortFunc(pairs, func(a, b lexicon.Pair) int {
		r.Pause(2)
		return a.Compare(b)
	})
	header, words := w.Deferred(), 0
	for ; len(pairs) > 0; words++ {
		groups := 1
		for groups < len(pairs) && bytes.Equal(pairs[groups].Key, pairs[0].Key) {
			groups++
		}
		w.Bulk(pairs[0].Key)
		w.Array(groups)
		for _, pair := range pairs[:groups] {
			w.Bulk(pair.Value)
		}
		pairs = pairs[groups:]
		r.Pause(5 * groups)
	}
	w.SetMap(header, words)
}

// synonyms returns those of the index, or of the errand.
func (r *run) synonyms() *query.Synonyms {
	if r.assignment == nil {
		return r.index.lineage.synonyms.Load()
	}
	synonyms, err := query.SynonymsOf(r.assignment.groups)
	r.check(err)
	return synonyms
}

// readExpander takes the name of the one expansion that a query is to have.
func (q *request) readExpander(a *schema.Args) {
	switch {
	case a.Is("SYNONYM"):
		q.options.NoStems = true
	case a.Is("SBSTEM"):
		q.options.Synonyms = nil
	case !a.Is("DEFAULT"):
		a.Fail(schema.Unsupported("another EXPANDER than SYNONYM, SBSTEM and DEFAULT"))
	}
}
