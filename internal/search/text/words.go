package text

import (
	"unicode"
	"unicode/utf8"
)

// separators has the bytes that end a word. Immutable.
var separators = func() (table [256]bool) {
	for c := range byte(utf8.RuneSelf) {
		isAlphanumeric := '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
		table[c] = !isAlphanumeric && c != '_' && c != '\\'
	}
	return table
}()

// IsSeparator reports whether a byte ends a word.
func IsSeparator(c byte) bool { return separators[c] }

// Next returns where the first word of a text begins and ends. Both are len(text) if the text has no word.
func Next[T string | []byte](text T) (begin, end int) {
	for begin < len(text) && separators[text[begin]] {
		begin++
	}
	for end = begin; end < len(text) && !separators[text[end]]; end++ {
		if text[end] == '\\' && end+1 < len(text) {
			end++
		}
	}
	return begin, end
}

// AppendWord appends a word as an index has it: in lower case, and without the backslashes that escape.
func AppendWord(dst, word []byte) []byte {
	for len(word) > 0 {
		if word[0] == '\\' {
			if word = word[1:]; len(word) == 0 {
				break
			}
		}
		var size int
		dst, size = appendLowerRune(dst, word)
		word = word[size:]
	}
	return dst
}

// AppendLower appends a text in lower case.
func AppendLower(dst, text []byte) []byte {
	for len(text) > 0 {
		var size int
		dst, size = appendLowerRune(dst, text)
		text = text[size:]
	}
	return dst
}

// Lower returns a text in lower case. Unlike strings.ToLower, it keeps bytes that are not UTF-8.
func Lower(text string) string { return string(AppendLower(nil, []byte(text))) }

// appendLowerRune maps the final sigma to the ordinary one, so that a Greek word in capitals equals the word in lower case.
func appendLowerRune(dst, text []byte) (_ []byte, size int) {
	c := text[0]
	if c < utf8.RuneSelf {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		return append(dst, c), 1
	}
	switch r, size := utf8.DecodeRune(text); {
	case size == 1:
		return append(dst, c), 1
	case r == 'ς':
		return utf8.AppendRune(dst, 'σ'), size
	default:
		return utf8.AppendRune(dst, unicode.ToLower(r)), size
	}
}

// Words returns the words of a text as an index has them.
func Words(text string) (words []string) {
	for len(text) > 0 {
		begin, end := Next(text)
		if word := AppendWord(nil, []byte(text[begin:end])); len(word) > 0 {
			words = append(words, string(word))
		}
		text = text[end:]
	}
	return words
}
