package stem

import (
	"strings"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/tamil"
	"github.com/blevesearch/snowballstem/turkish"
)

// A Language is a stemmer and its name in English. Safe for concurrent use.
type Language struct {
	Name string
	stem func(word string) string
}

// Languages has English first, and then the other languages by name. Immutable.
var Languages = [...]Language{
	{"english", stemEnglish},
	{"arabic", library(arabic.Stem).stem},
	{"danish", stemDanish},
	{"dutch", library(dutch.Stem).stem},
	{"finnish", stemFinnish},
	{"french", stemFrench},
	{"german", library(german.Stem).stem},
	{"hungarian", library(hungarian.Stem).stem},
	{"irish", library(irish.Stem).stem},
	{"italian", library(italian.Stem).stem},
	{"norwegian", library(norwegian.Stem).stem},
	{"portuguese", library(portuguese.Stem).stem},
	{"romanian", library(romanian.Stem).stem},
	{"russian", stemRussian},
	{"spanish", library(spanish.Stem).stem},
	{"swedish", library(swedish.Stem).stem},
	{"tamil", library(tamil.Stem).stem},
	{"turkish", library(turkish.Stem).stem},
}

// Stem returns the stem of a word in lower case, which need not be valid UTF-8. The stem may share the word's bytes.
// A word that consists only of suffixes is its own stem.
func (l Language) Stem(word string) string {
	if stem := l.stem(word); stem != "" {
		return stem
	}
	return word
}

// A library is one stemmer of snowballstem.
type library func(*snowballstem.Env) bool

func (l library) stem(word string) (stem string) {
	defer func() { // the library indexes a word as if it were valid UTF-8 of the language's alphabet
		if recover() != nil {
			stem = word
		}
	}()
	env := snowballstem.NewEnv(word)
	l(env)
	return env.Current()
}

// stemRussian reads ё as е, because Russian is written with and without the dots.
func stemRussian(word string) string {
	return library(russian.Stem).stem(strings.ReplaceAll(word, "ё", "е"))
}

// stemDanish undoubles only consonants, where the library also undoubles digits and foreign letters. The library only
// ever shortens a Danish word, and every suffix begins with a letter from a to z. So any other character that follows
// the stem in the word was lost to undoubling.
func stemDanish(word string) string {
	stem := library(danish.Stem).stem(word)
	if rest, ok := strings.CutPrefix(word, stem); ok {
		if r, size := utf8.DecodeRuneInString(rest); r < 'a' || r > 'z' {
			return word[:len(stem)+size]
		}
	}
	return stem
}
