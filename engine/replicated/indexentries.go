package replicated

import (
	"errors"
	"net/url"
	"strconv"
	"strings"

	"hyperkv/engine"
	"hyperkv/engine/internal/indexes"
	"hyperkv/engine/internal/keyless"
	"hyperkv/internal/rdb"
	"hyperkv/internal/search/lexicon"
)

// The definition of a search index or of a dictionary has several entries, so that a command sends only the words that it changes:
//
//	index/0:books      the record of an index of database 0, without its words
//	index/0=slang      the same of a dictionary
//	index/0:books#17   page 17 of the words
const pageMark = "#" // which an escaped name does not have

func indexKey(x rdb.Index) string {
	mark := ":"
	if x.IsDictionary() {
		mark = "="
	}
	return kindIndex + url.PathEscape(strconv.Itoa(x.Database)+mark+x.Name)
}

func (all entries) putIndex(x rdb.Index) {
	key := indexKey(x)
	for number, page := range x.Words.Pages() {
		all[key+pageMark+strconv.Itoa(number)] = page
	}
	x.Words = lexicon.Set{}
	all[key] = x.Record()
}

// indexEntries are some entries of one definition, by what follows its indexKey. So the record has the empty key.
type indexEntries entries

// byIndex returns the entries of definitions, by indexKey.
func (all entries) byIndex() map[string]indexEntries {
	byIndex := map[string]indexEntries{}
	for key, value := range all {
		if own, _, _ := strings.Cut(key, pageMark); strings.HasPrefix(key, kindIndex) {
			if byIndex[own] == nil {
				byIndex[own] = indexEntries{}
			}
			byIndex[own][key[len(own):]] = value
		}
	}
	return byIndex
}

// appliedTo returns a definition with the entries in the place of its own.
func (some indexEntries) appliedTo(x rdb.Index) (_ rdb.Index, err error) {
	words, pages := x.Words, map[int][]byte{}
	for suffix, value := range some {
		if suffix == "" {
			x, err = rdb.ParseIndex(value)
		} else {
			var number int
			number, err = strconv.Atoi(suffix[len(pageMark):])
			pages[number] = value
		}
		if err != nil {
			return x, err
		}
	}
	x.Words, err = words.WithPages(pages)
	return x, err
}

// writeIndexes gives an engine each definition that has changed, in one step, and notes the entries that the engine has refused.
func (changes entries) writeIndexes(e *engine.Engine, refused map[string]error) {
	byIndex, has := changes.byIndex(), map[string]rdb.Index{}
	if len(byIndex) == 0 {
		return
	}
	for _, x := range indexes.All(e.Shards) {
		has[indexKey(x)] = x
	}
	for key, some := range byIndex {
		x, exists := has[key]
		var err error
		switch record, hasRecord := some[""]; {
		case hasRecord && record == nil && exists:
			indexes.Of(e.Shards).Remove(func(x rdb.Index) bool { return indexKey(x) == key })
		case hasRecord && record == nil:
		case !hasRecord && !exists:
			err = errors.New("the definition that the words belong to is missing")
		default:
			if x, err = some.appliedTo(x); err == nil {
				err = keyless.AddIndex(e, x)
			}
		}
		for suffix := range some {
			if err != nil {
				refused[key+suffix] = err
			}
		}
	}
}
