// Package packed is the binary form of JSON values, and the parser that produces it. It knows no keys and no arena.
//
// A value is a tag byte and its content. Counts and lengths are uvarints, and numbers are little-endian.
//
//	00–7f   a string of so many bytes
//	80–bf   the integers 0 to 63
//	c0–cf   a float with 0 to 15 decimals: its digits, as a varint
//	d0–d7   a signed integer of 1 to 8 bytes
//	e0–e2   null, false, true
//	e3      an integer above the signed range, 8 bytes
//	e4      a longer string: length │ bytes
//	e5–e7   a float: float32, the shortest decimal of a float32, float64
//	f0      an array:  count │ length │ value …
//	f1      an object: count │ length │ name, value …
//	f2–f4   an array of floats without their tags e5, e6 or e7: count │ 4 or 8 bytes …
//	f5, f6  a reference to an array or object that package document keeps elsewhere: its number
//
//	{"a":[7,2.5]}   f1 01 08 │ 01 61 │ f0 02 03 │ 87 │ c1 32
//
// Strings are valid UTF-8, floats are finite, and the names of an object are unique and in the order of their insertion.
// One value may have several forms, so equal bytes imply equal values, but not the reverse.
//
// This is a format on disk: storage backends keep these bytes. A tag may be added, and none may change.
//
// Start with Value in value.go, then read build.go. parse.go reads JSON text, and steps.go a long one.
package packed
