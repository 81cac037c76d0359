// Package ledger is what a site notes about changes that other sites may not have seen, and how two such notes
// are joined. It knows no shards, no commands and no sockets.
//
// What can be changed by itself is a Place: a string, a deadline, a member of a collection. A change has a Dot, and
// leaves a Write or a Run with that dot. A site's Vector says which dots it has seen, so a site that has seen a dot
// and does not have it has replaced it. Sites send each other places as they are now, and not the changes: what
// waits for a site that is away is bounded by the data, and any site can pass on what it has of a third.
//
// When a place is behind the Horizon, it is no more than what it shows, and its note goes.
//
// The rules are those of package crdt. That one has whole values in the Go heap, and sites that never forget a
// change of their own. Here a place is joined by itself in borrowed memory, and a Writer may have lost its last
// changes.
//
// Start with Place in place.go. dot.go and horizon.go say who has seen what; encoding.go has the bytes.
package ledger
