package cli

import (
	"io"
	"os"
	"unicode/utf8"
	_ "unsafe" // for go:linkname
)

// editorInput is the reader from which the line editor takes its keys. The library means this variable to be replaced, but
// keeps it in an internal package. TestPromptKeepsEveryCharacter fails if the library renames the variable.
//
//go:linkname editorInput github.com/reeflective/readline/internal/core.Stdin
var editorInput io.ReadCloser

// wholeRunes reads from a terminal, and ends no read inside a UTF-8 sequence: the line editor would drop that character.
type wholeRunes struct{ *os.File }

// Read needs room for more than utf8.UTFMax bytes.
func (r wholeRunes) Read(p []byte) (int, error) {
	n, err := r.File.Read(p[:len(p)-utf8.UTFMax])
	for err == nil && n < len(p) && endsInsideRune(p[:n]) {
		var more int
		more, err = r.File.Read(p[n : n+1])
		n += more
	}
	return n, err
}

func endsInsideRune(text []byte) bool {
	for i := len(text) - 1; i >= max(len(text)-utf8.UTFMax, 0); i-- {
		if utf8.RuneStart(text[i]) {
			return !utf8.FullRune(text[i:])
		}
	}
	return false
}
