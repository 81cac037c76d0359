// Package wal is the log of one shard: what it did, record by record, in files that
// survive the process and, once synced, the machine.
//
//	Append (under the shard's turn) ──► buffer ──► Write ──► segment file ──► Sync ──► medium
//	              │                      memory     kernel: survives kill -9     survives power loss
//	              └──► staging file, if the log has one: mapped, survives kill -9 too
//
// A Log never delays who appends: Append copies into memory. Whoever is about to tell a client that something was done
// first calls Write, or Sync, according to the promise that was made; many appends share one of either (group commit).
//
// With a staging file, a record survives a kill before the shard's turn is released (staging.go). Append copies the
// record into the mapped staging file, and the holder of the turn writes the segment when that file is full. A record
// that Kept covers needs no Write. So a commit has nothing to write as a rule, and its cost does not grow with the
// number of shards. The alternatives cost more: one write per round would make readers wait for other event loops, and
// mapped segments take a page fault per 4 KiB after each sync.
//
// The log is a sequence of records with consecutive numbers (LSN), from 1. It lies in
// segments, files that are reserved before they are used, named for the first record
// they hold. A new segment is begun when the one before is full; the next Sync is of both.
//
// After a crash what was not synced may be anything, and end in any segment. What was synced is known from
// marks: a record that says up to where the log was durable when it was written. A bad
// record behind the last mark is the torn end of what nobody was promised; it is cut.
// One before it is damage, and Open refuses with the place. Stale bytes cannot pass
// for records: files are zero before they are used, and what is cut is zeroed. A file
// whose length no crash leaves is damaged too (truncated.go).
//
// Records carry a group, so that several Raft groups can share a log and its syncs;
// what index and term are is the business of their payloads, and a suffix is
// truncated by a record that says so. They read single records again, by their Place.
//
// Start with Log in log.go; the format is in record.go; Open is in open.go.
package wal
