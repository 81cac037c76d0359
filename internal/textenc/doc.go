// Package textenc turns the bytes of a user's file into UTF-8. It guesses nothing: a file is in the encoding of its byte order mark,
// else in the encoding that the user has named, else in UTF-8. The mark is dropped.
//
// Start with NewReader.
package textenc
