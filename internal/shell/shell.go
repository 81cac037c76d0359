package shell

import (
	"slices"
	"strings"
	"unicode"
)

// Quote returns word as a shell reads it back: unchanged if that is safe, and otherwise in single quotes.
func Quote(word string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-./:,=@%+", r)
	}
	if word != "" && !strings.ContainsFunc(word, special) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// Join returns the command line that has these words.
func Join(words ...string) string {
	words = slices.Clone(words)
	for i, word := range words {
		words[i] = Quote(word)
	}
	return strings.Join(words, " ")
}

// More returns words to put behind a command line, each with a space before it.
func More(words ...string) string {
	if len(words) == 0 {
		return ""
	}
	return " " + Join(words...)
}

// Path returns a path that no command takes for a flag.
func Path(path string) string {
	if strings.HasPrefix(path, "-") {
		return "./" + path
	}
	return path
}
