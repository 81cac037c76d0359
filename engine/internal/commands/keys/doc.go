// Package keys is the family of commands about keys, whatever they hold: whether
// they are there, how they are called, in which database they are, how long they
// live, and how to find them.
//
// The family keeps one promise: a value never changes on its way. Renaming,
// copying and moving take the value, its encoding and its deadline along, all
// through transfer.go; and what DUMP has written, here or in a Redis, RESTORE
// makes the same value of.
//
//	keys.go      the table, and the commands about named keys
//	expire.go    deadlines
//	scan.go      finding keys: KEYS, SCAN, RANDOMKEY; clusterscan.go: those of a whole cluster
//	space.go     whole databases: DBSIZE, FLUSHDB, FLUSHALL, SWAPDB
//	object.go    what a value is made of: OBJECT, MEMORY USAGE, DEBUG OBJECT
//	transfer.go  a value on its way to another key; a large collection is copied ahead of
//	             the command, by engine/loop_transfer.go and shard/change_transfer.go
//	dump.go      DUMP and RESTORE; package engine/internal/values has the format
//	migrate.go   MIGRATE: what it is asked for; departure.go: a key on its way to another server;
//	             internal/tools/migrate/peers.go: the connections
//	option.go    words and numbers among the arguments
package keys
