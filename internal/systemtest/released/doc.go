// Package released runs the transcripts, Python tests and examples of earlier releases against today's code.
//
// The files come from git, so an edit of today's tests cannot hide a break. To save time, a file is left out if the
// next release has it unchanged, and so is a Python test that today's tree has unchanged.
//
// Start with differences_test.go, which lists each accepted difference with its reason. A listed Python test that
// passes is an error too.
package released
