// Package text turns the texts of documents and queries into words, and compares words.
//
//	"Running, fast—ish!" ─► Scanner ─► Running │ fast │ ish ─► AppendWord ─► running │ fast │ ish ─► Language.Stem ─► run │ fast │ ish
//
// A word ends at white space, at a control character, and at punctuation other than the underscore. A backslash makes the next
// ASCII character part of the word. A symbol beyond ASCII, such as € or an emoji, is a word by itself. Chinese, Japanese and Korean
// text is divided into overlapping pairs of characters, which needs no dictionary. Words are compared in Unicode's form NFKC and in
// lower case. A text need not be valid UTF-8: other bytes stay as they are.
//
// Start with Scanner in scanner.go, then read words.go. language.go has stemming and stop words, pattern.go wildcards and edit
// distances, and highlight.go the marking of words in a reply.
package text
