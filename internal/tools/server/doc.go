// Package server puts a HyperKV server together: the engine, what keeps its data, its
// sockets, its replication and its admin port do not know each other, and meet here only.
//
//	netio ─► eventLoop ─► engine.Loop ─► engine          commands of clients
//	            └──────► durable.Data                    when replies may leave
//	replication.Node ─► replicationHost ─► engine        what a primary sends
//	engine ─► replicator ─► replication.Node             REPLICAOF, PSYNC, INFO and their kin
//	admin ─► Server                                      metrics and health
//
// The package decides in which order the parts start and stop, and nothing else: what they
// do is theirs. It knows neither the command line nor signals; internal/tools/process does.
//
// Start with Start in server.go, then loop.go.
//
//	replication.go       what stands behind REPLICAOF, PSYNC, FAILOVER and INFO replication
//	replicationhost.go   what replication asks of the engine: snapshots, loading, applying
//	replicationstate.go  what of replication survives a restart
//	divergence.go        a replica that could not apply a write, across a restart
//	certificates.go      which TLS certificates are in force, and since when
//	overhead.go          the memory of the process beside the data
//
// That overhead counts towards max_memory, and is measured 20 times a second. A sudden rise counts only after a garbage
// collection has confirmed it, so that no key is evicted for garbage.
package server
