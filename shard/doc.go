// Package shard owns one partition of the keyspace.
//
// A Shard is everything that only one goroutine at a time may touch: the keys of its databases, the order in which they
// expire, the clients that watch them, and the record of what was written. The right to touch a shard is its turn, a
// try-lock of one atomic word. An event loop that has commands for a shard takes the turn if the turn is free, and runs
// the commands inline. So a command does not hop to another thread, and the data needs no locks.
//
//	batch ──► turn free? ──► enter: drain the mailbox, run, exit, look again
//	               no    ──► mailbox: the holder of the turn will run the batch
//
// No goroutine waits for a turn while it holds one, so nothing can deadlock. Work that reached the mailbox first runs
// first. A Set is all shards of one process. The Set routes keys to shards, and orders the transactions that need
// several shards.
//
// Start with Enter and Exit in turn.go, the life of every batch. Then read turn_transaction.go; Call in call.go, which is
// all that a command handler sees; change.go, the only way in which a key changes; and change_observe.go, how others hear of a
// change.
//
// # Who runs a shard
//
// Each shard has a background goroutine, its keeper (turn_keeper.go). The keeper takes the turn like any other goroutine,
// for the work that no event loop should do: expiry, long commands such as KEYS and FLUSHALL, giving memory back, and
// the jobs that a loop has left in the mailbox after running drainMax of them. The keeper's own drains are bounded too, so a
// mailbox that never empties does not stop expiry and upkeep. With "shard_inline: no" the keeper runs everything, and the loops only post.
//
// The holder looks at the mailbox once more after it has freed the turn (Shard.leave). So a goroutine that posts a job
// either finds the turn free, or the holder finds the job. This second look keeps work from being stranded, and the
// deterministic scheduler in schedule_test.go tests it. Before a loop posts to a busy shard, the loop tries the turn
// again for about 2 µs, and holds no turn meanwhile (turn_bundle.go).
//
// # Multi-shard commands
//
// A multi-shard command runs at once if Set.EnterAll finds all its turns free and all their mailboxes empty. The
// mailboxes must be empty: draining one shard while holding another could run one half of a waiting transaction before
// the command and the other half after it, and the two shards would disagree on the order.
//
// Otherwise the command becomes a Transaction, which is pushed into all its mailboxes at one instant. Every shard
// therefore sees any two transactions in the same order, and transactions are strictly serializable. There are two kinds:
//
//   - A parallel transaction runs part by part, as each shard reaches it. An example is DBSIZE.
//   - An exclusive transaction keeps each shard until the last shard has arrived. EXEC, MSET and the other multi-shard
//     commands that name keys are exclusive, and so is KEYS: each reads the clock once for all shards.
//
// MGET, EXISTS and TOUCH are optimistic reads, which hold one shard at a time (turn_reader.go). A Reader notes a version
// counter with each value (turn_reader.go). If no counter has changed after the last read and no TTL has run out, all
// values were current at that instant. Otherwise the Reader reads the changed keys again. Flushes, SWAPDB and every
// parallel transaction, even one that only reads, change an epoch of the whole Set instead of the counters. After three
// failed validations, or at a shard that stays busy, the command takes all its turns like MSET. The command also does
// so in a cluster, with a storage backend, with CLIENT TRACKING or keymiss events, and for very large replies.
//
// # Pipelines
//
// The commands of a pipeline are no transaction, but have to keep their order across shards. A Bundle holds several turns
// for them while no other goroutine wants one (turn_bundle.go). A Chain takes them through the mailboxes of busy shards, one
// after the other (turn_chain.go).
//
// # How a key changes
//
// Shard.apply in change.go is the only caller of the keyspace's methods that change a key, whether a command, expiry,
// eviction or a replay wants the change. Whole databases are emptied and exchanged in change.go, and nowhere else.
//
// Both files announce a change to one ordered list of listeners before the change happens (change_listener.go): the storage
// backend, rollback, the observers, the change recorder of a site, the snapshot, and the staged copy of a Transfer.
// change_listener.go gives the reason for each rank. A change that has no active listener costs the test of one byte.
//
// Changes are grouped in units. A unit is one command, EXEC or script, or one slice of expiry. An Observer (change_observe.go)
// hears of a key twice per unit: before the first change, while the key has its old value, and again when the unit is
// over. WATCH (change_watch.go) and blocking commands are observers. An observer can also ask to hear of each member of a
// collection, with the member's old value (shard/object/details.go). Code outside this package that has to know of
// every change of a key is an Observer, added with Call.Observe. Keyspace events are collected while a unit runs, and
// are published under the same turn when the unit is recorded (change_event.go).
//
// A handler that returns an error has changed nothing, and Call.Execute asserts that. So no handler rolls anything
// back. Memory is therefore requested before the first change too: a command that may need much memory reserves it
// (memory_reserve.go), and a region for small objects is always at hand (shard/ds/reserve.go).
//
// A script can be rolled back although no command has an inverse (change_undo.go, which also has the limit on the memory for
// that). Between BeginUndo and EndUndo, a key's record is copied before its first change (shard/keyspace/undo.go), and
// so is each node and leaf of a large collection (shard/ds/undo.go). Memory that commands free is only released at the
// end. Undo puts every copy back in its place. A new command or type needs no code for rollback.
//
// # Effects
//
// The AOF, replicas and Raft get the effects of a command, not the request (change_effect.go; package internal/effect has the
// record and its encoding). A handler takes time and randomness only from its Call. A command that would not do the
// same again, because of a relative TTL, a condition or a float, names its outcome with Call.Effect. Every other
// command is recorded as it was sent. The journal stores the record, if there is a journal. The tests replay the record
// onto an empty keyspace and compare the result.
//
// # Expiry
//
// Expiry is exact, and nothing is sampled (change_expire.go). Each database orders its keys by deadline
// (shard/keyspace/deadlines.go). The keeper sleeps until the first deadline, and then deletes keys in slices of 0.2 ms.
// The fields of a hash and the members of a set expire in the same way (change_expire.go). A collection orders the deadlines
// of its members (shard/object/dictdeadlines.go), the collection's record holds the earliest, and the database orders
// its collections by that deadline.
//
// # The memory limit and eviction
//
// A writer makes room before a command or a unit that may need memory (Call.MakeRoom in memory_limit.go). Each shard publishes
// a threshold, a rank below which it has many keys. The writer evicts the worst keys of its own shard as long as no
// other shard has published a lower threshold. Otherwise the writer borrows the turn of that other shard, which means
// that it neither waits nor runs the mailbox, or else wakes that shard's keeper. Package evict makes ranks comparable
// across shards. Between two readings of the other shards, a writer evicts as many bytes as it adds, against the
// thresholds that it has cached (memory_limit.go). A Quota is a limit for some databases, which evicts only their keys (memory_quota.go).
// The limit, quotas and a cache on disk all reclaim by the loop in memory_reclaim.go. Package accounts has the shares of the limit.
//
// The limit is on resident memory, which has three parts (Set.Used in memory_footprint.go):
//
//   - The data is counted exactly.
//   - Fragmentation is compacted away as fast as eviction creates free slots (memory_reclaim.go). Counting the free slots
//     instead would evict more keys, and so create more free slots.
//   - Everything else is measured by the owner of the process (internal/tools/server/overhead.go).
//
// # Snapshots without a fork
//
// A cut is the dataset of one moment, read key by key while commands go on (snapshot.go). The cut begins in a transaction
// over all shards. From then on one bit in each record says whether the cut has taken the record
// (shard/keyspace/cut.go). A slice under the turn takes the next keys, and Shard.apply takes a key just before the key
// changes. So each key is taken once, as it was at the cut. A shard has one cut at a time.
//
// A large value is taken over many slices, by copy-on-write: a change saves only the leaves or pieces that it is about
// to touch (snapshot_large.go, shard/object/past.go, shard/keyspace/text.go). A database that is flushed meanwhile is kept
// for the cut, and freed afterwards. Package engine/snapshot drives the cut.
//
// # Moving a large collection
//
// RENAME, MOVE and COPY may take a large collection to another shard. Before the command runs, a Transfer builds a
// staged copy, the twin, at the destination (change_transfer.go). The Transfer works slice by slice under the turns of both
// shards, while commands go on changing the collection. The collection reports which nodes and leaves it changes, and
// only those are copied again (shard/object/twin.go). The command then links the twin to the new key. Without a twin
// the command has the same result but copies everything itself, as it must inside MULTI and in a replay.
//
// # More data than memory
//
// With a storage backend, a value that is only on disk has a stub in memory: a record with the key, type, deadline and
// size (shard/keyspace/stub.go). A look-up loads the value unless the look-up is Shallow. A walk over the keys shows
// the stub as it is. So a handler knows nothing of disks, but a handler that walks the keys must not read their values.
//
// Callers prefetch values from disk before they take a turn (disk_fetch.go). Prefetching only saves time: a command that
// meets a stub all the same reads the value under the turn, and so blocks the shard. Sessions prefetch for their
// pipelines, the links of a site for each frame, and a slot migration for each batch of keys.
//
// The backend stores a value under a number, and a value that changes gets a new number (disk.go). So a read from disk
// cannot be out of date, and the backend mostly appends. Only a value over 64 KiB keeps its number, and marks the
// leaves or pieces that change (shard/object/marks.go). A checkpoint thus costs only what has changed, and needs no
// copy-on-write view.
//
// Any stored value can be demoted to a stub, whatever its size (disk_demotion.go). Values over a sixteenth of the limit are
// fetched one at a time, into room that is made first, and only the one that was used last is spared from demotion
// (disk_oversize.go, disk_leasegate.go). The audit of a site reads only the beginning of a value, and loads nothing (disk_preview.go).
// A collection whose members expire is fetched when the first is due (disk_demotion.go).
//
// A large collection is paged: its nodes are in memory, and only some of its leaves (disk_paging.go). A command names the leaves of
// a hash, set or sorted set that it needs, or gets the whole value (disk_portion.go, disk_fetchleaves.go). Any other leaf is read under
// the turn (disk_pager.go), from a cache that reads ahead in lists and streams (disk_leafcache.go).
//
// # Active-active replication
//
// A site keeps its CRDT metadata, the ledger, in databases that no client can select (site_ledger.go). Package
// engine/merging writes the ledger. The Router of a site maps keys to shards by partition of 16 hash slots, not by
// Hash, because a partition has one version vector and must lie in one shard at every site.
//
// # Files
//
// The first word of a file's name is its group:
//
//	turn      who may touch a shard: the turn, the mailbox, the keeper, routing, and work over several shards
//	call      what a command's handler sees
//	change    the one way in which keys change, and all who hear of that
//	block     clients that wait for a key
//	memory    the limit, quotas and eviction
//	disk      values in a storage backend: checkpoints, demotion, fetching and paging
//	snapshot  the dataset of a moment
//	site      the ledger of a site
package shard
