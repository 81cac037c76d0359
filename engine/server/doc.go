// Package server is the family of commands about the server itself: what it is
// doing, how it is set up, which commands it knows, and how to stop it.
//
// The family keeps one promise: asking costs the clients nothing. What INFO and
// its kin answer was published by the shards and loops at the end of their
// turns; nobody is waited for. Only commands that concern all shards at once
// (CONFIG RESETSTAT, MEMORY MALLOC-STATS, DEBUG SLEEP, DEBUG POPULATE, DEBUG DIGEST)
// take turns, and those that walk over keys, a slice at a time.
//
//	server.go       the table: all rows of the files below
//	info.go         INFO: which sections; section.go writes their lines
//	sections.go     the sections of Redis; hyperkv.go the one of HyperKV
//	process.go      what the operating system and the Go runtime say of the process
//	config.go       CONFIG
//	command.go      COMMAND; keyspec.go, docs.go: its larger replies
//	acl.go          ACL; acllog.go: ACL LOG; tenants.go: INFO tenants
//	memory.go       MEMORY
//	slowlog.go      SLOWLOG; commandlog.go: COMMANDLOG
//	meter.go        attributes commands to keys and slots, while somebody wants that
//	hotkeys.go      HOTKEYS; hottracker.go counts, in the tables of heavykeys.go
//	slotstats.go    CLUSTER SLOT-STATS
//	keysizes.go     INFO keysizes; keywalk.go walks a shard in slices
//	latency.go      LATENCY; histogram.go, graph.go: two of its replies
//	latencymonitor.go  notes what took long, from what is counted anyway
//	debug.go        DEBUG; protocol.go: DEBUG PROTOCOL, digest.go: DEBUG DIGEST
//	lifecycle.go    TIME, MONITOR
//	replication.go  REPLICAOF, PSYNC, FAILOVER, INFO replication; internal/tools/server/replication.go does the work
//	cluster.go      CLUSTER; its replies are in the files whose names begin alike
//	persistence.go  SAVE, BGSAVE, BGREWRITEAOF, LASTSAVE, SHUTDOWN
//	module.go       MODULE, as far as there is nothing to list
//	lolwut.go       LOLWUT
//	reference.go    the command reference of the documentation
package server
