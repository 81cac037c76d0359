// Package ledger is the CRDT metadata of active-active replication: what a site records about who wrote each value,
// and how two such records are joined. The package knows no shards, no commands and no sockets.
//
// A Place is a multi-value register for one thing that can change by itself: a string, a deadline, or a member of a
// collection. A change has a unique ID, its Dot, and leaves a Write or a counter's Run with that dot. A site's version
// Vector says which dots the site has seen, so a site that has seen a dot and does not have it has replaced it.
//
// Sites send each other the current state of places, not operations. So the data bounds what waits for a site that is
// away, and any site can pass on what it has of a third site. A removal leaves a tombstone. When a place is behind the
// Horizon, it is causally stable, and all but the dots of the value that it shows is garbage-collected (trim.go).
// Package crdt says why it is not enough that all sites have seen a dot.
//
// Each start of a site writes in another Span of dots, because the site may have lost
// changes that it had already sent. So a site that starts need not wait for the others, and its lost changes come back
// like the changes of any other writer.
//
// The rules are those of package crdt. That package has whole values in the Go heap, and sites that never forget a
// change of their own. Here each place is joined by itself in borrowed memory, and a Writer may have lost its last
// changes.
//
// Start with Place in place.go. vector.go and horizon.go say which site has seen what; encoding.go has the bytes.
package ledger
