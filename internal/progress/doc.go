// Package progress shows how far something long has come, how fast, and how much time is left:
// on a terminal in one line that changes, elsewhere in a line now and then. What ends soon shows
// nothing.
//
// The totals are estimates, which a step may learn late, raise, or pass. That is why this is not schollz/progressbar: version 3.19.1
// draws nothing more once a total is reached, even if the total then grows, shows 0% for a total that it learns halfway, and
// without a terminal writes carriage returns and no lines.
//
// Start with Meter.
package progress
