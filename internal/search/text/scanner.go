package text

import (
	"unicode"
	"unicode/utf8"
)

// A Word is a piece of a text, before AppendWord has normalized it.
type Word struct {
	Begin, End int
	Kind       Kind
}

// A Kind says how a Word was cut out. A run of Chinese, Japanese or Korean characters gives one word for each character:
//
//	東京都 ─► 東京都 (Token) │ 東京 (Pair) │ 京都 (Pair) │ 都 (RunEnd)
//
// So any two or more characters are a phrase of pairs, and any single character begins a word.
type Kind uint8

// The kinds.
const (
	Plain Kind = iota
	Pair
	RunEnd
	// A Token is all that lies between two ASCII separators, if that is not just one word. It is for fuzzy words and wildcards, which
	// cannot be divided. It comes before its first word, and shares that word's position.
	Token
)

// A Scanner yields the words of a text. The zero Scanner has none.
type Scanner struct {
	text []byte
	at   int
	// tokenEnd is the end of the last Token.
	tokenEnd int
}

// Scan begins at the start of a text, which the Scanner borrows.
func Scan(text []byte) Scanner { return Scanner{text: text} }

// IsDone reports whether Next has reached the end of the text.
func (s *Scanner) IsDone() bool { return s.at == len(s.text) }

// Next reports false at the end of the text.
func (s *Scanner) Next() (_ Word, exists bool) {
	for text, tokenBegin := s.text, s.at; s.at < len(text); {
		if separators[text[s.at]] {
			s.at++
			tokenBegin = s.at
			continue
		}
		w := Word{Begin: s.at}
		if end := plainEnd(text, w.Begin); w.Begin == tokenBegin && end > w.Begin && (end == len(text) || separators[text[end]]) {
			s.at = end
			return Word{w.Begin, end, Plain}, true
		}
		switch class, size := classAt(text, w.Begin); class {
		case letter:
			s.at = lettersEnd(text, w.Begin)
			w.End = s.at
		case symbol:
			s.at = marksEnd(text, w.Begin+size)
			w.End = s.at
		case unspaced:
			s.at = marksEnd(text, w.Begin+size)
			if w.End, w.Kind = unspacedEnd(text, s.at), RunEnd; w.End > s.at {
				w.Kind = Pair
			}
		default:
			s.at += size
			continue
		}
		if w.Begin < s.tokenEnd || w.Begin == tokenBegin && (w.End == len(text) || separators[text[w.End]]) {
			return w, true
		}
		s.at, s.tokenEnd = w.Begin, tokenEnd(text, w.End)
		return Word{tokenBegin, s.tokenEnd, Token}, true
	}
	return Word{}, false
}

// plainEnd passes over ASCII letters and digits, of which most words consist.
func plainEnd(text []byte, at int) int {
	for at < len(text) && isPlain[text[at]] {
		at++
	}
	return at
}

// isPlain is immutable.
var isPlain = func() (table [256]bool) {
	for c := range byte(utf8.RuneSelf) {
		table[c] = !separators[c] && c != '\\'
	}
	return table
}()

func tokenEnd(text []byte, at int) int {
	for ; at < len(text) && !separators[text[at]]; at++ {
		if text[at] == '\\' && at+1 < len(text) {
			at++
		}
	}
	return at
}

// A class is the role of a character in a text.
type class uint8

const (
	separator class = iota
	letter
	// A mark belongs to the character before it: an accent, a soft hyphen, or the vowel of a decomposed Korean syllable.
	mark
	symbol
	// unspaced characters are those of Chinese, Japanese and Korean.
	unspaced
)

const zeroWidthSpace, prolongedSound, halfwidthProlongedSound = 0x200b, 0x30fc, 0xff70

// classAt takes a byte that is not UTF-8 for a letter.
func classAt(text []byte, at int) (_ class, size int) {
	if separators[text[at]] {
		return separator, 1
	}
	switch r, size := utf8.DecodeRune(text[at:]); {
	case size == 1:
		return letter, 1
	case 0x1160 <= r && r <= 0x11ff, r == 0xff9e, r == 0xff9f: // Korean vowels and final consonants; halfwidth voicing marks
		return mark, size
	case r >= 0x1100 && (unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul) || r == prolongedSound || r == halfwidthProlongedSound):
		return unspaced, size
	case unicode.IsLetter(r):
		return letter, size
	case r == zeroWidthSpace, unicode.In(r, unicode.P, unicode.Z, unicode.Cc):
		return separator, size
	case unicode.In(r, unicode.M, unicode.Cf):
		return mark, size
	case unicode.IsSymbol(r):
		return symbol, size
	default:
		return letter, size
	}
}

func lettersEnd(text []byte, at int) int {
	for at < len(text) {
		switch c := text[at]; {
		case separators[c]:
			return at
		case c == '\\' && at+1 < len(text) && text[at+1] < utf8.RuneSelf:
			at += 2
		case c < utf8.RuneSelf:
			at++
		default:
			class, size := classAt(text, at)
			if class != letter && class != mark {
				return at
			}
			at += size
		}
	}
	return at
}

func marksEnd(text []byte, at int) int {
	for at < len(text) {
		class, size := classAt(text, at)
		if class != mark {
			break
		}
		at += size
	}
	return at
}

// unspacedEnd returns the end of the unspaced character at a position, with its marks, or the position if another stands there.
func unspacedEnd(text []byte, at int) int {
	if at < len(text) {
		if class, size := classAt(text, at); class == unspaced {
			return marksEnd(text, at+size)
		}
	}
	return at
}
