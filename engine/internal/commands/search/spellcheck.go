package search

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/search/lexicon"
	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
	"hyperkv/resp"
)

// FT.SPELLCHECK takes three steps. In a cluster, each node takes the first two for its own shards.
//
//  1. Each word of the query is looked up in all shards. A word that any document has is spelled right.
//  2. Each other word is resolved as a fuzzy word would be, which finds the similar words of the index.
//  3. The dictionaries excuse words, and add suggestions.

// distanceMax is Redis' bound of DISTANCE.
const distanceMax = 4

// A spellRequest is FT.SPELLCHECK with its arguments. Owned by its run.
type spellRequest struct {
	request
	distance int
	// included and excluded are the names of dictionaries.
	included, excluded []string
	// words are the query's plain words, in their order.
	words []*query.Node
}

// A spelling is what an index has of a text that is a word of the query, or similar to one.
type spelling struct {
	word      int // the position in spellRequest.words
	text      string
	documents int64
	// isInFields reports whether a document has the text in a field in which the word is searched for.
	isInFields bool
}

func passSpelling(w *wire, s *spelling) {
	passNumber(w, &s.word)
	passText(w, &s.text)
	passNumber(w, &s.documents)
	passFlag(w, &s.isInFields)
}

// spellings are sums over shards, by their texts.
type spellings map[string]spelling

// spellingsOf has the spellings of each word of the query.
type spellingsOf []spellings

func (all spellingsOf) add(r *run, s spelling) {
	if all[s.word] == nil {
		all[s.word] = spellings{}
	}
	old, exists := all[s.word][s.text]
	if !exists {
		r.Charge(2*propertyBytes + 2*len(s.text))
	}
	s.documents, s.isInFields = s.documents+old.documents, s.isInFields || old.isInFields
	all[s.word][s.text] = s
}

// newSpellCheck passes over unknown arguments, as Redis does: go-redis sends words behind the name of a dictionary.
func (r *run) newSpellCheck(args []string) *spellRequest {
	q, a := &spellRequest{request: r.newRequest(args[0]), distance: 1}, &schema.Args{Rest: args[1:]}
	for q.options.Verbatim = true; a.More(); {
		switch {
		case a.Is("DISTANCE"):
			if !a.More() {
				r.fail(schema.Errorf("DISTANCE arg is given but no DISTANCE comes after"))
			}
			if q.distance, _ = strconv.Atoi(a.Text()); q.distance < 1 || q.distance > distanceMax {
				r.fail(schema.Errorf("bad distance given, distance must be a natural number between 1 to %d", distanceMax))
			}
		case a.Is("TERMS"):
			q.readTerms(a)
		case a.Peek(0, "DIALECT"), a.Peek(0, "PARAMS"), a.Peek(0, "TIMEOUT"):
			q.readOption(a)
		default:
			a.Text()
		}
	}
	if q.parse(a); r.assignment != nil {
		r.assignment.limit(r) // again, behind TIMEOUT
	}
	q.collectWords(q.query.Root)
	return q
}

func (q *spellRequest) readTerms(a *schema.Args) {
	switch {
	case len(a.Rest) < 2:
		a.Fail(schema.Errorf("TERM arg is given but no TERM params comes after"))
	case a.Is("INCLUDE"):
		q.included = append(q.included, a.Text())
	case a.Is("EXCLUDE"):
		q.excluded = append(q.excluded, a.Text())
	default:
		a.Fail(schema.Errorf("bad format, exclude/include operation was not given"))
	}
}

// collectWords leaves out patterns, and the pairs of unspaced text, which are no words.
func (q *spellRequest) collectWords(n *query.Node) {
	if n.Kind == query.Word && n.Terms[0].Match == query.Exact {
		s := text.Scan([]byte(n.Terms[0].Text))
		if first, exists := s.Next(); exists && first.Kind == text.Plain {
			q.words = append(q.words, n)
		}
	}
	for _, child := range n.Children {
		q.collectWords(child)
	}
}

// similarTo returns the term that fits the suggestions for a word. A word that is too long for that has none but itself.
func (q *spellRequest) similarTo(word int) query.Term {
	own := q.words[word].Terms[0]
	if utf8.RuneCountInString(own.Text) > text.FuzzyRunesMax {
		return own
	}
	return query.FuzzyTerm(own.Text, q.distance)
}

// lookInIndex is steps 1 and 2. It also returns the number of documents.
func (q *spellRequest) lookInIndex() (found []spelling, documents int) {
	all := make(spellingsOf, len(q.words))
	documents = q.resolve(all, func(word int) *query.Node { return &query.Node{Kind: query.Word, Terms: q.words[word].Terms} })
	if slices.ContainsFunc(all, func(s spellings) bool { return s == nil }) {
		q.index.queries.Add(-1) // the two steps are one query
		q.resolve(all, func(word int) *query.Node {
			if all[word] != nil {
				return nil
			}
			return &query.Node{Kind: query.Word, Terms: []query.Term{q.similarTo(word)}, Fields: q.words[word].Fields}
		})
	}
	for _, some := range all {
		found = slices.AppendSeq(found, maps.Values(some))
	}
	return found, documents
}

// resolve adds the words of the index that fit a condition for each word of the query. A condition may be nil.
func (q *spellRequest) resolve(into spellingsOf, conditionFor func(word int) *query.Node) (documents int) {
	root, wordOf := &query.Node{Kind: query.Or}, map[*query.Node]int{}
	for word := range q.words {
		if n := conditionFor(word); n != nil {
			root.Children, wordOf[n] = append(root.Children, n), word
		}
	}
	f := q.newFinder(&query.Query{Root: root}, inverted.Unscored, nil)
	for at := range q.shards {
		f.on(at).EachWord(func(n *query.Node, word string, documents int, isInFields bool) {
			into.add(q.run, spelling{wordOf[n], word, int64(documents), isInFields})
		})
	}
	q.leave()
	return int(f.search.Statistics.Documents)
}

// spellings returns what the server or the cluster has of each word, and the number of documents.
func (q *spellRequest) spellings(args []string) (all spellingsOf, documents int) {
	var reports []*report
	if q.gathering != nil {
		reports = q.gather(errand{kind: spellingErrand, args: q.errandArgs(args)})
	} else {
		reports = []*report{{}}
		reports[0].spellings, reports[0].total = q.lookInIndex()
	}
	all = make(spellingsOf, len(q.words))
	for _, p := range reports {
		documents += p.total
		for _, s := range p.spellings {
			if q.Pause(10); s.word >= len(all) {
				q.fail(errMalformed)
			}
			all.add(q.run, s)
		}
	}
	return all, documents
}

func (q *spellRequest) dictionaries(names []string) (all []lexicon.Set) {
	catalog := q.server.catalog.Load()
	for _, name := range names {
		words := catalog.dictionary(q.database, name)
		if all = append(all, words); words.Len() == 0 {
			q.fail(schema.Errorf("Dict does not exist: %.128s", name))
		}
	}
	return all
}

// fitting returns the words of some dictionaries that fit a term in any case.
func (q *spellRequest) fitting(dictionaries []lexicon.Set, t query.Term) (found []string) {
	var lower []byte
	for _, words := range dictionaries {
		for word := range words.All() {
			lower = text.AppendLower(lower[:0], word.Key)
			if fits, _ := t.Fits(lower); fits {
				q.Charge(propertyBytes + len(word.Key))
				found = append(found, string(word.Key))
			}
			q.Pause(10 + len(lower))
		}
	}
	return found
}

// FT.SPELLCHECK index query [DISTANCE distance] [TERMS INCLUDE|EXCLUDE dictionary ...] [option ...]
func spellCheck(r *run, args []string, w *resp.Writer) {
	q := r.newSpellCheck(args)
	included, excluded := q.dictionaries(q.included), q.dictionaries(q.excluded)
	all, documents := q.spellings(args)
	if w.Proto >= 3 {
		w.Map(1)
		w.Simple("results")
	}
	header, answered, isAnswered := w.Deferred(), 0, map[string]bool{}
	for word, found := range all {
		own := q.words[word].Terms[0]
		if _, isRight := found[own.Text]; isRight || w.Proto >= 3 && isAnswered[own.Text] || q.fitting(excluded, own) != nil {
			continue
		}
		for _, similar := range q.fitting(included, q.similarTo(word)) {
			if _, isInIndex := all[word][text.Lower(similar)]; !isInIndex {
				all.add(r, spelling{word: word, text: similar, isInFields: true})
			}
		}
		q.replySuggestions(w, own.Text, all[word], documents)
		answered, isAnswered[own.Text] = answered+1, true
	}
	if w.Proto >= 3 {
		w.SetMap(header, answered)
	} else {
		w.SetArray(header, answered)
	}
}

// replySuggestions has the most frequent suggestion first. Its score is the share of the documents that have it.
func (q *spellRequest) replySuggestions(w *resp.Writer, word string, found spellings, documents int) {
	suggestions := slices.DeleteFunc(slices.Collect(maps.Values(found)), func(s spelling) bool { return !s.isInFields })
	slices.SortFunc(suggestions, func(a, b spelling) int {
		q.Pause(2)
		return cmp.Or(cmp.Compare(b.documents, a.documents), strings.Compare(a.text, b.text))
	})
	if w.Proto < 3 {
		w.Array(3)
		w.Simple("TERM")
	}
	w.BulkString(word)
	w.Array(len(suggestions))
	for _, s := range suggestions {
		score := min(float64(s.documents)/float64(max(documents, 1)), 1) // a word counts again in a field with another stemmer
		if w.Proto >= 3 {
			w.Map(1)
			w.BulkString(s.text)
			w.Double(score)
		} else {
			w.Array(2)
			w.Double(score)
			w.BulkString(s.text)
		}
	}
}
