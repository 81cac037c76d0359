// Package tiering lets an engine have more data than memory: it is where the shards meet persist/backend.
//
//	shards ─► what has changed ─► one batch, with the log's position ─► backend      checkpoint.go
//	shards ◄─ values ◄─────────────────────────────────────────────── backend      reader.go
//	shards ◄─ the directory, at a start ◄──────────────────────────── backend      load.go
//	                    keys of databases that were emptied go by and by            sweep.go
//
// Whoever keeps the log is the Anchor of the checkpoints. While there is none they only make room, and a start finds
// the last that had one. What is in memory, and when it is loaded and demoted, is the business of package shard.
//
// Start with Store in store.go. format.go has the records.
package tiering
