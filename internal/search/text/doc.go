// Package text turns the texts of documents and queries into words, and compares words.
//
//	"Running, fast-ish!" ─► Next ─► Running │ fast │ ish ─► AppendWord ─► running │ fast │ ish ─► Language.Stem ─► run │ fast │ ish
//
// A word ends at white space, at a control character, and at ASCII punctuation other than the underscore. A backslash makes the
// next character part of the word. Words are compared in lower case. A text need not be valid UTF-8: other bytes stay as they are.
//
// Start with Next in words.go. language.go has stemming and stop words, pattern.go wildcards and edit distances, and
// highlight.go the marking of words in a reply.
package text
