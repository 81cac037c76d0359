// Package effect has the record of a write, and its binary encoding.
//
//	                  ┌─► AOF (persist/journal)           a unit:  count │ effect …
//	shard ─► []Effect ┼─► Raft log (engine/replicated)    a batch: effect …
//	                  └─► replicas (cluster/replication)  RESP commands, as Redis sends them
//
//	effect:  database │ number of arguments │ (length │ argument) …       all numbers are varints
//
// A unit has a count, because it is one atomic write. A batch has none, so that batches can be joined by appending
// their bytes. Both formats are on users' disks and cannot change.
//
// Start with Effect in effect.go; codec.go has the encoding, and packed.go the form of a long unit in memory.
package effect
