// Package replication speaks Redis' replication protocol, as a primary and as a
// replica.
//
//	effects ─► buffer of each shard ─► merge ─► Feed ─► Replica ─► connection    of each replica
//	                                             ▲
//	                   stream of the primary ─► link ─► Host, in batches         while there is one
//
// The Feed is one stream of bytes: commands, in an order in which they could have been
// run one after the other. Its positions count bytes; a name, the history, says whose
// they are. What was fed last is kept as the backlog, so that a replica that was away
// for a moment goes on where it was. A replica's own Feed is the stream of its primary,
// byte for byte: its replicas could be the primary's as well.
//
// A new replica is sent a snapshot of one moment and the stream from there. While
// nobody ever asked for that, the Feed is off, and an effect costs one atomic load.
//
// The package knows no engine and no sockets. A Host is the server whose dataset is
// replicated, a Link the connection of a replica.
//
// Start with Node in node.go; then feed.go, merge.go, replica.go and snapshot.go for what a
// primary does; link.go, stream.go and report.go for what a
// replica does; divergence.go for a replica that cannot apply a write; historyposition.go for how a history outlives a restart, and drain.go for
// how a primary stops. collector.go and clusternotes.go have what differs for the stream of a cluster.
//
// # One stream from many shards
//
// While there is a backlog, the holder of a shard's turn encodes the effects that the AOF gets into the shard's own
// buffer, with a timestamp of the monotonic clock. A merge appends all buffers to the Feed in the order of their
// timestamps, so a write that was acknowledged before another write began comes first. Whoever needs a replication
// offset merges first. While writes are rare, each writer merges its own entry; under load a timer merges (merge.go).
// While the stream is followed, FLUSHALL and FLUSHDB take effect on all shards at one moment (shard.Set.SetUndivided).
//
// # Applying the stream
//
// A replica applies a batch as one transaction, with a worker per core: see engine/apply_batch.go. The replica passes
// the bytes on to its own Feed before the turns are released, so that a snapshot and an offset always fit together.
//
// Package internal/tools/server keeps the history and a divergence across a restart.
package replication
