// Package tiering lets an engine have more data than memory: it is where the shards meet persist/backend.
//
//	shards ─► what has changed ─► one batch, with the log's position ─► backend      checkpoint.go
//	shards ─► large values ─► small batches, ahead of that one ─────► backend      ahead.go
//	shards ◄─ values ◄─────────────────────────────────────────────── backend      reader.go
//	shards ◄─ the directory, at a start ◄──────────────────────────── backend      load.go
//	                    keys of databases that were emptied go by and by            sweep.go
//	                    a cache evicts keys before each checkpoint                   cache.go
//
// The owner of the log is the Anchor of the checkpoints: it names the log position from which a start replays. While a
// new backend is being filled there is no such position, and a checkpoint only makes room in memory. Such a checkpoint
// leaves alone everything that the last anchored checkpoint has stored. A start finds the last anchored checkpoint, and
// treats what later ones wrote as garbage (checkpoint.go).
//
// Package shard decides which values are in memory, and when they are prefetched, loaded and demoted to stubs.
//
// Start with Store in store.go. format.go has the records.
package tiering
