// Package merging is the core of active-active replication: it makes the shards of several sites converge on the same
// data. It has a Book, the CRDT state, for each shard. It also has the two ends of each link between a shard here and a
// shard of another site. The ends exchange bytes, and package linking carries them.
//
//	command ─► Book, as the shard's Scribe ─► ledger, in the same record      record.go
//	                └─► names of what has changed ─► Outlet                   roll.go
//	Outlet.Gather ─► those places as they are now ═══► Inlet.Take             outlet.go, inlet.go
//	                     join with the ledger ─► ordinary commands            merge.go, show.go
//	                     deadlines that meet later writes are lifted          expiry.go
//	Outlet.Hear ◄═══ Inlet.Report: what it has seen ─► Book.Advance ─► Sweep  settle.go, sweep.go
//	Book.Audit ─► digests ─► a difference at equal vectors is healed          audit.go
//	Needs of both ends ─► values are read from disk without the turn          fetch.go
//
// Everything is owned by the shard's turn, and no method takes long unless a single value is large. What a
// method returns for another site may leave once all that the shard has done so far is committed.
//
// Start with Book in book.go, then key.go, which reads data and ledger. Package ledger has the rules. notes.go and
// record.go say what a command leaves in the ledger, and sweep.go and shard/ledger/horizon.go when tombstones are
// garbage-collected. A live value keeps its dot, which is packed once it is stable (pack.go).
//
// # The ledger is keys too
//
// The CRDT metadata, called the ledger, lies in databases that no client can select, under the names of the keys that
// it describes (shard/site_ledger.go). Its changes are ordinary effects in the record of their command. So the AOF,
// snapshots, Raft, rollback and the memory limit treat the ledger like any data, and commands that only read know
// nothing of sites. The data has the value. The ledger has only the value's dot, unless writes conflict or add to a
// counter.
//
// # Sites send state, not operations
//
// Each link has a dirty set, the roll, of the keys and members that have changed. A message has everything that its
// receiver lacks of one partition. So there is no backlog to run out of, no message waits for another, a hot key is
// sent once per batch, and any site can pass on what it has of a third site. The price is a tombstone for each removal
// until the removal is causally stable. A collection that is removed as a whole leaves one tombstone (clear.go).
// In a cache, a key that was never sent leaves none (unsent.go), and a backlog evicts little (catchup.go).
//
// Nothing of a link is stored: a new link, or one whose roll is over its bound, searches the ledger for what the other site has not seen
// (unlisted.go, search.go). A site that lacks collected tombstones, as a new site does, is sent whole partitions (takewhole.go, rejoin.go).
// A large load travels in ranges of keys and members (steps.go, pieces.go). conversion.go has the rules for the keys that a server had
// before it was a site, and settled.go for values whose dots an earlier release has dropped. With a storage backend, each end prefetches
// the values that a frame needs (fetch.go, paged.go). Under max_memory, rolls are bounded (linkmemory.go), and whole partitions
// are searched in waves (waves.go). A value that the backend cannot read is fetched from a peer (unreadable.go).
// A site whose disk or memory is full takes only changes that add nothing (full.go).
//
// # A merge runs ordinary commands
//
// A merge joins the received state with the ledger, and then changes the data by ordinary commands (show.go). Each
// type declares its members and those commands in datatype.Members. Only XADD has a special case for merges: it can
// insert an entry before the last. A SET that conflicts with nothing needs no join (direct.go).
//
// A consumer group is sent with its acknowledgements, and delivers the other entries wherever they arrive (acks.go, late.go).
// A JSON document merges by path (document.go). A Bloom filter, a top-k list and a t-digest merge by a journal of
// additions, which each site applies to its own value (journal.go). Each type is kept from the sites that cannot read it (levels.go).
//
// What the data cannot show becomes a change of the merging site, so the ledger hides nothing (merge.go). When sites
// have given a key different types, the content of the losing type is removed. A key that has expired elsewhere, but
// has a longer TTL here, is written again.
//
// Expiry is a change too, so a wrong expiry would be replicated, and all sites would agree on it. A merge therefore
// lifts a deadline that meets a write dated at or after the deadline (expiry.go). A separate oracle checks which writes
// a deadline may remove (expiryoracle_test.go). An expiry that comes early by the receiver's clock is undone (skew.go),
// and so is one by a deadline that another site has replaced (staledeadline.go).
package merging
