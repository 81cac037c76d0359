package search

import (
	"bytes"
	"errors"
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/search/lexicon"
	"hyperkv/internal/search/schema"
	"hyperkv/resp"
	"hyperkv/shard"
)

// spellingCommands are FT.SPELLCHECK and those of its dictionaries. A dictionary is no key: it is a definition of a database, beside
// those of the indexes, and exists while it has a word.
var spellingCommands = []engine.Command{{
	Name: "FT.DICTADD", Arity: -3, Run: forgiving(dictionaryAdd), Scope: engine.ScopeAll, Flags: defines | engine.DenyOOM, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "Adds words to a dictionary for FT.SPELLCHECK.",
	Since:   "1.4.0", Complexity: "O(N log N) with the number of words", Syntax: "dictionary word [word ...]",
}, {
	Name: "FT.DICTDEL", Arity: -3, Run: dictionaryDelete, Scope: engine.ScopeAll, Flags: defines, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "Removes words from a dictionary.",
	Since:   "1.4.0", Complexity: "O(N log N) with the number of words", Syntax: "dictionary word [word ...]",
}, {
	Name: "FT.DICTDUMP", Arity: 2, Start: startDictionaryDump, Session: dictionaryDump, Flags: engine.Read, Databases: selected,
	Summary: "Returns the words of a dictionary.",
	Since:   "1.4.0", Complexity: "O(N log N) with the size of the dictionary", Syntax: "dictionary",
}, {
	Name: "FT.SPELLCHECK", Arity: -3, Start: reading(spellCheck).start, Run: reading(spellCheck).inUnit, Scope: engine.ScopeAll, Flags: queries, Databases: selected,
	InCluster: reading(spellCheck).inCluster,
	Summary:   "Suggests other words for those of a query that an index lacks.",
	Since:     "1.4.0", Complexity: "O(N) with the words of the index and of the dictionaries, for each word that the index lacks",
	Syntax: "index:string query [DISTANCE distance:integer] [terms(TERMS inclusion(INCLUDE | EXCLUDE) dictionary) ...] " + commonSyntax,
}}

// dictionariesMax bounds the dictionaries of one database.
const dictionariesMax = 1000

// dictionary returns no words if there is no such dictionary.
func (c *catalog) dictionary(database int, name string) (words lexicon.Set) {
	if at, exists := positionIn(c.dictionaries, database, name); exists {
		words = c.dictionaries[at].Words
	}
	return words
}

func (c *catalog) putDictionary(database int, name string, words lexicon.Set) {
	at, exists := positionIn(c.dictionaries, database, name)
	if exists {
		c.dictionaries = slices.Delete(c.dictionaries, at, at+1)
	}
	if words.Len() > 0 {
		c.dictionaries = slices.Insert(c.dictionaries, at, indexes.Definition{Database: database, Name: name, Words: words})
	}
}

func pairsOf(words [][]byte) []lexicon.Pair {
	pairs := make([]lexicon.Pair, len(words))
	for i, word := range words {
		pairs[i].Key = word
	}
	return pairs
}

// FT.DICTADD dictionary word [word ...]
func dictionaryAdd(c *shard.Call) error {
	name, by, all := string(c.Args[1]), callerOf(c), serverOf(c.Set()).catalog.Load()
	first, _ := positionIn(all.dictionaries, by.database, "")
	end, _ := positionIn(all.dictionaries, by.database+1, "")
	if by.session != nil && all.dictionary(by.database, name).Len() == 0 {
		if name == "" || len(name) > schema.NameBytesMax {
			return schema.Errorf("ERR the name of a dictionary has 1 to %d bytes", schema.NameBytesMax)
		} else if end-first >= dictionariesMax {
			return schema.Errorf("ERR a database is limited to %d dictionaries", dictionariesMax)
		}
	}
	if err := checkWords(by, c.Args[2:]); err != nil {
		return err
	}
	return editDictionary(c, func(words lexicon.Set) (lexicon.Set, error) { return grown(c, name, words, pairsOf(c.Args[2:])) })
}

// FT.DICTDEL dictionary word [word ...]
func dictionaryDelete(c *shard.Call) error {
	return editDictionary(c, func(words lexicon.Set) (lexicon.Set, error) { return words.Without(pairsOf(c.Args[2:])), nil })
}

// editDictionary replies how many words have come or gone. A command that changes nothing records nothing, so the log of a server
// without dictionaries stays one that older versions read.
func editDictionary(c *shard.Call, edit func(lexicon.Set) (lexicon.Set, error)) error {
	name, changed := string(c.Args[1]), 0
	err := defineSilently(c, func(all *catalog, by *caller) error {
		old := all.dictionary(by.database, name)
		words, err := edit(old)
		if err != nil {
			return err
		} else if changed = max(words.Len()-old.Len(), old.Len()-words.Len()); changed == 0 {
			return errUnchanged
		}
		all.putDictionary(by.database, name, words)
		return nil
	})
	if err != nil && err != errUnchanged {
		return err
	}
	return c.Reply.Int(int64(changed))
}

var errUnchanged = errors.New("the catalog stays as it is")

// FT.DICTDUMP dictionary
func dictionaryDump(c *engine.Context) error {
	return replyDictionary(c.Reply, dictionaryOf(c.Session, c.Args[1]))
}

// startDictionaryDump sorts the words off the event loop.
func startDictionaryDump(s *engine.Session, c *engine.Command, args [][]byte) bool {
	words := dictionaryOf(s, args[1])
	engine.Query(s, c, args, func(w *resp.Writer) error { return replyDictionary(w, words) })
	return true
}

func dictionaryOf(s *engine.Session, name []byte) lexicon.Set {
	return serverOf(s.Engine().Shards).catalog.Load().dictionary(s.DB(), string(name))
}

func replyDictionary(w *resp.Writer, words lexicon.Set) error {
	sorted := make([][]byte, 0, words.Len())
	for word := range words.All() {
		sorted = append(sorted, word.Key)
	}
	slices.SortFunc(sorted, bytes.Compare)
	w.Set(len(sorted))
	for _, word := range sorted {
		w.Bulk(word)
	}
	return nil
}
