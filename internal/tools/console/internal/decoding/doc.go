// Package decoding turns a stored value into text for the console: gzip, JSON and MessagePack.
//
//	value ──► gunzip, if asked for ──► JSON or MessagePack, indented ──► window ──► one Page
//
// Any client may have written the value, so size, depth and time are bounded. The text can be many times longer than the
// value. The text is therefore never held whole: a window keeps the page that was asked for, and counts the other bytes.
//
// Start with Decode in decode.go.
package decoding
