// Package durable keeps an engine's data on disk: a write-ahead log (the AOF) of what its shards do, snapshots, and the
// recovery from both. It is where the engine meets persist/journal and persist/snapshot. The server in
// internal/tools/server and the library in engine/embedded each have one Data.
//
// Start with Data in data.go. recovery.go brings the data back at a start. saver.go decides when snapshots are taken,
// and switches the log on and off. basis.go chooses the snapshot that a start loads and the position from which the log
// is replayed, for "hyperkv check" as well. deleted.go replaces files that somebody deletes under the running server,
// and foreign.go leaves alone what somebody puts in their place. account.go keeps the log from filling the
// disk, and fulldisk.go has the last ways out of a full one. replaylimit.go keeps a replay into a storage backend within
// max_memory, and readerlimit.go that of a tool. redisfiles.go is the first start in the directory of a Redis.
// The tests are where there are programs to kill: see docs/testing.md.
//
// # A reply leaves when its write is durable
//
// The owner of a Data calls Commit before any reply leaves. In a server, netio does so through Loop.Commit, once for
// all replies that leave together (group commit). Commit writes every log that has records which a kill would lose,
// whichever loop ran the commands. If the policy demands an fsync, Commit returns a ticket for the next sync instead:
// the replies wait in the outbox of netio, and the event loop goes on.
//
// The server does not acknowledge what it cannot make durable. While the disk does not work, writes are refused, and a
// connection is closed if one of its pending replies is to a command that may have changed something (Session.promises
// in engine/session.go). All other replies leave.
//
// # Multi-shard units
//
// A unit that ran on several shards goes to the logs of all keys that its effects name, not only of the keys that it
// changes, because a replay of SUNIONSTORE reads the source keys again (recorder.go). Package journal says how the unit
// stays atomic.
//
// # Deleting files
//
// Deleting needs proof, and a missing file is no proof. The files of a storage backend are removed only if a mark in
// their own folder, or their content, shows that snapshots and logs replace them (engine/internal/storage/leftovers.go).
// Each folder is locked by itself, because it may be a symbolic link or a mount.
package durable
