// Package progress shows how far something long has come, how fast, and how much time is left:
// on a terminal in one line that changes, elsewhere in a line now and then. What ends soon shows
// nothing.
//
// Start with Meter.
package progress
