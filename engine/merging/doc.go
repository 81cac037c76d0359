// Package merging makes the shards of several sites end with the same data. It has a Book for each shard, and two
// ends for each link between a shard here and one there. What these say to each other is bytes, and somebody else
// carries them.
//
//	command ─► Book, as the shard's Scribe ─► ledger, in the same record      record.go
//	                └─► names of what has changed ─► Outlet                   roll.go
//	Outlet.Gather ─► those places as they are now ═══► Inlet.Take             outlet.go, inlet.go
//	                     join with the ledger ─► ordinary commands            merge.go, show.go
//	                     deadlines that meet later writes are lifted          expiry.go
//	Outlet.Hear ◄═══ Inlet.Report: what it has seen ─► Book.Advance ─► Sweep  settle.go
//	Book.Audit ─► digests ─► a difference at equal vectors is healed          audit.go
//	Needs of both ends ─► values are read from disk without the turn          fetch.go
//
// A message has, of one partition, all that its receiver lacks, so it never waits for another. Nothing of a link is
// stored: a new one searches the ledger for what the other site has not seen. A site that lacks what is settled, as
// a new one does, is sent whole partitions.
//
// Everything is owned by the shard's turn, and no method takes long unless a single partition has much to say. What a
// method returns for another site may leave once all that the shard has done so far is committed.
//
// Start with Book in book.go, then key.go, which reads data and ledger. Package ledger has the rules.
package merging
