package text

import (
	"strings"

	"hyperkv/internal/search/stem"
)

// A Language chooses a Snowball stemmer. Its number is never stored.
type Language uint8

// Unstemmed is the Language of words that have no stems, and English the default of an index.
const (
	Unstemmed Language = iota
	English
	// Chinese has the English stemmer, for its Latin words. The Scanner divides Chinese text in any language.
	Chinese = Language(1 + len(stem.Languages))
)

// languages is Unstemmed, then stem.Languages, which begins with English, and then Chinese.
var languages = func() (table [2 + len(stem.Languages)]struct {
	name string
	stem func(word string) string
}) {
	for i, l := range stem.Languages {
		table[1+i].name, table[1+i].stem = l.Name, l.Stem
	}
	table[Chinese].name, table[Chinese].stem = "chinese", table[English].stem
	return table
}()

// LanguageNamed returns the language of a name in any case.
func LanguageNamed(name string) (_ Language, known bool) {
	for l := English; int(l) < len(languages); l++ {
		if strings.EqualFold(languages[l].name, name) {
			return l, true
		}
	}
	return Unstemmed, false
}

// String returns the language's name in English.
func (l Language) String() string { return languages[l].name }

// Shorter words of a document are not stemmed, as in Redis. Longer ones are no words of a language, and would take a stemmer long.
const stemmedBytesMin, stemmedBytesMax = 4, 128

// Stem returns the stem of a word in lower case, which may be the word itself.
func (l Language) Stem(word string) string {
	if len(word) < stemmedBytesMin {
		return word
	}
	return l.QueryStem(word)
}

// QueryStem is Stem for a word of a query, which is stemmed however short it is: "dry" finds "dried".
func (l Language) QueryStem(word string) string {
	if l == Unstemmed || len(word) > stemmedBytesMax {
		return word
	}
	return languages[l].stem(word)
}

// StopWords are words that are neither indexed nor searched for. Immutable.
type StopWords struct {
	words    map[string]bool
	bytesMax int
	// short spares most words the map. It has 0 where no stop word belongs, the code of the only one that does, or else severalWords.
	short *[256]uint64
}

const shortBytesMax, severalWords = 7, 1

// shortCode returns a word of up to shortBytesMax as a number above severalWords, and its place in StopWords.short.
func shortCode(word []byte) (code uint64, place uint8) {
	code = 2
	for _, c := range word {
		code = code<<8 | uint64(c)
	}
	return code, uint8(code * 0x9e3779b97f4a7c15 >> 56)
}

// DefaultStopWords are those of an index that names none.
var DefaultStopWords = NewStopWords(strings.Fields(
	"a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with"))

// NewStopWords takes words in any case.
func NewStopWords(words []string) StopWords {
	s := StopWords{words: make(map[string]bool, len(words)), short: new([256]uint64)}
	for _, word := range words {
		word = Normalize(word)
		s.words[word], s.bytesMax = true, max(s.bytesMax, len(word))
		if code, place := shortCode([]byte(word)); s.short[place] == 0 && len(word) <= shortBytesMax {
			s.short[place] = code
		} else {
			s.short[place] = severalWords
		}
	}
	return s
}

// Has reports whether a word in lower case is a stop word.
func (s *StopWords) Has(word []byte) bool {
	if len(word) > s.bytesMax || s.short == nil {
		return false
	} else if code, place := shortCode(word); len(word) <= shortBytesMax && s.short[place] != severalWords {
		return s.short[place] == code
	}
	return s.words[string(word)]
}
