// Package journal is the write-ahead log (AOF) of a server. It keeps what all shards do, in one log per shard, and
// replays it.
//
//	RecordUnit ──► encode ──► the logs of its shards, and their staging files  under their turns
//	Commit ──► nothing, or Write, or a copy and a Sync, as the policy says     before a reply leaves
//	Open   ──► the cut rule ──► all logs side by side ──► Player               after any kind of end
//
// The journal knows nothing about commands, and shards are numbers to it. Start with
// Journal in journal.go; recording is in record.go, playing in play.go.
//
// position.go says from which position the logs are replayed, and cursor.go at which position a running replay is.
//
// # Units
//
// What is recorded at once is a unit: the effects of one command or transaction, or of an expiry. A unit of several
// shards has one record in the log of each shard. These records link to each other in a ring, so a unit needs no global
// sequence number. In a split unit each log has the effects of its own shard, and replays them without waiting. In a
// joint unit some effect spans shards: the first log has all effects, the others have a marker, and the logs wait there
// for each other (joint.go).
//
// # Recovery
//
// A replay gives a prefix of what was recorded, across all logs: it ends at the latest stored moment that every log
// reaches (prefix.go), and before any multi-shard unit that is not whole there (cuts.go). A first pass over the logs finds
// these ends. If that drops a unit, the files stay as they are, the ends are stored, and a new generation begins.
//
// A sequence number in each record would give the same order with less code. But all cores would then share one counter,
// and a reply would have to wait for the records of other shards that have taken earlier numbers.
//
// Logs lie in generations, each with its number of shards, and are replayed one generation after the other. A new
// generation begins when the number of shards changes, and when anything was lost. Nothing is ever added to the logs in
// which a loss was seen, so a record that was left out once is always left out.
//
// A generation that an older version has written keeps the rules of that version (rules.go). Older versions wrote the
// whole unit to each log, and meeting.go replays their generations.
//
// # Syncs
//
// Under Always, a reply waits for the next sync (Commit in journal.go). One fsync of the commit log makes all logs
// durable, because the commit log has copies of their ends (commitlog.go). A replay begins by giving each log back what
// it has lost of those copies. While the medium is quick, a busy event loop does the sync itself (rounds.go). A sync
// through io_uring would not save the wake-up, because the kernel hands that sync to another thread. upkeep.go has the
// sync of each second.
//
// # Point-in-time recovery
//
// Another process may follow a journal, as an archive of backups does. Its Hold keeps the log from being dropped.
// Records have no timestamps, so while there is a Hold, a goroutine notes the last record of every log at each second,
// without taking a turn (times.go). Tail reads only the records before such a Time, and so never meets a record that is
// being written. A Rebuilder makes a journal of those records again, and a restore ends the logs at a Time. The path of
// a write knows nothing of this.
package journal
