// Package keyspace is one numbered database of one shard: its keys, their
// values, and the order in which they expire.
//
// A DB is three structures over memory outside the Go heap (package ds), which
// refer to each other by four-byte references:
//
//	hash ──► index ──► record ◄── deadlines
//	         bucket    key, value   order of the volatile keys
//
// Only the index and the deadlines refer to a record, and a record contains
// its key, so records can be moved, and sparse memory given back (Compact).
// There is no Go pointer and no heap object per key. Each step is bounded: no
// insert, delete or expiry does more than a few hundred entries' work.
//
// Nothing here knows about commands, time or randomness: deadlines are numbers
// handed in, and so are access words and seeds (the one secret of crowd.go never
// shows). A DB belongs to its shard's turn; it has no locks.
//
// DESIGN.md beside this file draws the layouts and gives the measurements.
// Start with Find in db.go, then put.go.
//
//	record.go, bucket.go  the layout of a key and of the index; package object lays out collections
//	deadlines.go          the order in which keys expire
//	expiry.go             how a key changes its place in that, and comes due
//	scan.go               the cursor of SCAN within one database
//	cut.go                the bit of each record that says whether a snapshot has taken it
//	text.go               a copy-on-write view of a long string, for a snapshot
//	undo.go               copies of records, so that a script can be rolled back
//	stub.go               the record of a value that is only on disk
package keyspace
