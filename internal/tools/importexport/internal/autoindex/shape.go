package autoindex

import (
	"strings"
	"unicode"
	"unicode/utf8"

	searchtext "hyperkv/internal/search/text"
)

const (
	// Without spaces, a value is taken for several words from so many Chinese, Japanese or Korean characters on, or from so many
	// letters of undividedScripts. Most names of people, places and categories are shorter.
	proseCharactersMin = 9
	proseLettersMin    = 20
	// shapeBytesMax is how much of a value is looked at. A longer value is text anyway.
	shapeBytesMax = 2 * tagBytesMax
)

// undividedScripts have no spaces between words, and search does not divide them.
var undividedScripts = []*unicode.RangeTable{unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar}

// A shape is what a value shows of being prose, in any script.
type shape struct {
	// width counts the characters: those of Chinese, Japanese and Korean twice, and marks not at all.
	width int
	// hasWords reports whether the value has several words, and isUndivided whether search cannot tell those apart.
	hasWords, isUndivided bool
	// firstPair is the first word that search makes of Chinese, Japanese or Korean characters.
	firstPair string
}

func shapeOf(value string) (s shape) {
	value = value[:min(len(value), shapeBytesMax)]
	s.hasWords = strings.ContainsFunc(strings.TrimSpace(value), unicode.IsSpace)
	if s.width = utf8.RuneCountInString(value); s.width == len(value) {
		return s
	}
	characters, letters := 0, 0
	for _, r := range value {
		if unicode.IsMark(r) {
			s.width--
		} else if unicode.IsLetter(r) && unicode.In(r, undividedScripts...) {
			letters++
		}
	}
	scanner := searchtext.Scan([]byte(value))
	for w, exists := scanner.Next(); exists; w, exists = scanner.Next() {
		if w.Kind == searchtext.Pair || w.Kind == searchtext.RunEnd {
			characters++
		}
		if w.Kind == searchtext.Pair && s.firstPair == "" {
			s.firstPair = value[w.Begin:w.End]
		}
	}
	s.width += characters
	if !strings.Contains(value, "://") { // a link stays an identifier
		s.isUndivided = letters >= proseLettersMin
		s.hasWords = s.hasWords || s.isUndivided || characters >= proseCharactersMin || characters > 0 && strings.ContainsAny(value, "。、，；！？")
	}
	return s
}
