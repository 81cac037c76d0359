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
)

// languages is Unstemmed, and then stem.Languages, which begins with English.
var languages = func() (table [1 + len(stem.Languages)]struct {
	name string
	stem func(word string) string
}) {
	for i, l := range stem.Languages {
		table[1+i].name, table[1+i].stem = l.Name, l.Stem
	}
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
	// filter has a bit for the ends and the length of each word, which spares most other words the map.
	filter [16]uint64
}

func stopBit[T string | []byte](word T) uint {
	return (uint(word[0])*37 + uint(word[len(word)-1])*5 + uint(len(word))*131) % (16 * 64)
}

// DefaultStopWords are those of an index that names none.
var DefaultStopWords = NewStopWords(strings.Fields(
	"a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with"))

// NewStopWords takes words in any case.
func NewStopWords(words []string) StopWords {
	s := StopWords{words: make(map[string]bool, len(words))}
	for _, word := range words {
		word = Normalize(word)
		if s.words[word], s.bytesMax = true, max(s.bytesMax, len(word)); word != "" {
			s.filter[stopBit(word)/64] |= 1 << (stopBit(word) % 64)
		}
	}
	return s
}

// Has reports whether a word in lower case is a stop word.
func (s *StopWords) Has(word []byte) bool {
	return len(word) <= s.bytesMax && (len(word) == 0 || s.filter[stopBit(word)/64]>>(stopBit(word)%64)&1 != 0) && s.words[string(word)]
}
