package replicated

import (
	"bytes"
	"hash/fnv"
	"maps"
	"net/url"
	"slices"
	"strings"

	"hyperkv/internal/effect"
	"hyperkv/internal/rdb"
	"hyperkv/internal/search/lexicon"
)

// definitions are the libraries and indexes of a topology, as a stream gives them to followers. Immutable.
type definitions struct {
	libraries map[string][]byte    // sources by name
	indexes   map[string]rdb.Index // by indexKey
	digest    uint64
}

func isDefinition(key string) bool {
	return strings.HasPrefix(key, kindLibrary) || strings.HasPrefix(key, kindIndex)
}

func definitionsOf(shared entries) (*definitions, error) {
	all, sum := &definitions{libraries: map[string][]byte{}, indexes: map[string]rdb.Index{}}, fnv.New64a()
	for _, key := range slices.Sorted(maps.Keys(shared)) {
		if !isDefinition(key) || shared[key] == nil {
			continue
		}
		_, _ = sum.Write(slices.Concat([]byte(key), []byte{0}, shared[key], []byte{0})) // it cannot fail
		if escaped, is := strings.CutPrefix(key, kindLibrary); is {
			name, err := url.PathUnescape(escaped)
			if err != nil {
				return nil, err
			}
			all.libraries[name] = shared[key]
		}
	}
	state, err := shared.keyless()
	for _, x := range state.Indexes {
		all.indexes[indexKey(x)] = x
	}
	all.digest = sum.Sum64()
	return all, err
}

func commandIn(database int, words ...string) effect.Effect {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return effect.Effect{Database: database, Args: args}
}

// commandsTo returns the commands that make other definitions of these. Removals come first, since a function or an alias may
// have gone to another owner. No command deletes documents: the groups' logs have those deletions.
func (from *definitions) commandsTo(to *definitions) []effect.Effect {
	var removals, additions []effect.Effect
	for name, source := range from.libraries {
		if !bytes.Equal(source, to.libraries[name]) {
			removals = append(removals, commandIn(0, "FUNCTION", "DELETE", name))
		}
	}
	for name, source := range to.libraries {
		if !bytes.Equal(source, from.libraries[name]) {
			additions = append(additions, commandIn(0, "FUNCTION", "LOAD", "REPLACE", string(source)))
		}
	}
	for key, old := range from.indexes {
		x, stays := to.indexes[key]
		switch _, hasOnlyGrown := x.Words.Since(old.Words); {
		case old.IsDictionary():
			removals = append(removals, wordsToDelete(old, x.Words)...)
		case !stays || !hasOnlyGrown || len(x.Args) < len(old.Args) || !slices.Equal(x.Args[:len(old.Args)], old.Args) || !addsFields(old, x):
			removals = append(removals, commandIn(old.Database, "FT.DROPINDEX", old.Name))
			if stays {
				additions = append(additions, commandsOf(x)...)
			}
			continue
		}
		for _, alias := range old.Aliases {
			if !slices.Contains(x.Aliases, alias) {
				removals = append(removals, commandIn(old.Database, "FT.ALIASDEL", alias))
			}
		}
		if stays {
			additions = append(additions, extensions(old, x)...)
		}
	}
	for key, x := range to.indexes {
		if _, had := from.indexes[key]; !had {
			additions = append(additions, commandsOf(x)...)
		}
	}
	return append(removals, additions...)
}

// addsFields reports whether the further arguments of an index, if any, are those of FT.ALTER, and no options of its last field.
func addsFields(old, x rdb.Index) bool {
	more := x.Args[len(old.Args):]
	return len(more) == 0 || len(more) > 3 && strings.EqualFold(more[1], "AS")
}

func commandsOf(x rdb.Index) (commands []effect.Effect) {
	for _, args := range x.Commands() {
		commands = append(commands, effect.Effect{Database: x.Database, Args: args})
	}
	return commands
}

// extensions returns the commands that add the fields, aliases and words that a definition has gained.
func extensions(old, x rdb.Index) (commands []effect.Effect) {
	if more := x.Args[len(old.Args):]; len(more) > 0 {
		commands = append(commands, commandIn(x.Database, slices.Concat([]string{"FT.ALTER", x.Name, "SCHEMA", "ADD"}, more)...))
	}
	x.Aliases = slices.DeleteFunc(slices.Clone(x.Aliases), func(alias string) bool { return slices.Contains(old.Aliases, alias) })
	if x.Words = x.Words.Without(slices.Collect(old.Words.All())); x.IsDictionary() {
		return commandsOf(x)
	}
	return append(commands, commandsOf(x)[1:]...) // without FT.CREATE
}

func wordsToDelete(dictionary rdb.Index, staying lexicon.Set) []effect.Effect {
	dictionary.Words = dictionary.Words.Without(slices.Collect(staying.All()))
	commands := commandsOf(dictionary)
	for _, c := range commands {
		c.Args[0] = []byte("FT.DICTDEL")
	}
	return commands
}

// afterFlush returns the commands that make the indexes of a database again, or of all: a follower's flush drops them, whereas the
// cluster drops them by a change of its topology, or not at all.
func (all *definitions) afterFlush(database int, everywhere bool) (commands []effect.Effect) {
	for _, x := range all.indexes {
		if everywhere || x.Database == database {
			commands = append(commands, commandsOf(x)...)
		}
	}
	return commands
}
