package text

import (
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// separators has the ASCII bytes that end a word. Immutable.
var separators = func() (table [256]bool) {
	for c := range byte(utf8.RuneSelf) {
		isAlphanumeric := '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
		table[c] = !isAlphanumeric && c != '_' && c != '\\'
	}
	return table
}()

// IsSeparator reports whether a byte is an ASCII character that ends a word.
func IsSeparator(c byte) bool { return separators[c] }

// AppendWord appends a word as an index has it: normalized, and without the backslashes that escape.
func AppendWord(dst, word []byte) []byte {
	begin, bits := len(dst), byte(0)
	for at := 0; at < len(word); at++ {
		if word[at] == '\\' {
			if at++; at == len(word) {
				break
			}
		}
		dst, bits = append(dst, lowerASCII(word[at])), bits|word[at]
	}
	if bits < utf8.RuneSelf {
		return dst
	}
	return normalized(dst, begin)
}

// Normalize returns a word or a pattern in the form in which words are compared: NFKC, in lower case, and without invisible
// characters such as the soft hyphen.
func Normalize(word string) string { return string(normalized([]byte(word), 0)) }

// The soft hyphen is the only invisible character below invisibleMin.
const softHyphen, invisibleMin = 0xad, 0x600

// normalized is Normalize in place, for the bytes from a position on.
func normalized(text []byte, begin int) []byte {
	end := begin
	for at := begin; at < len(text); {
		r, size := utf8.DecodeRune(text[at:])
		if size == 1 || r != softHyphen && (r < invisibleMin || !unicode.In(r, unicode.Cf, unicode.Variation_Selector)) {
			end += copy(text[end:], text[at:at+size])
		}
		at += size
	}
	text = AppendLower(text[:end], norm.NFKC.Bytes(text[begin:end]))
	return append(text[:begin], text[end:]...)
}

// Escape returns the text of a query's word as a document would have to write it, with a backslash before each ASCII sign.
func Escape(word string) []byte {
	escaped := make([]byte, 0, len(word))
	for _, c := range []byte(word) {
		if separators[c] || c == '\\' {
			escaped = append(escaped, '\\')
		}
		escaped = append(escaped, c)
	}
	return escaped
}

func lowerASCII(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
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
		return append(dst, lowerASCII(c)), 1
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
