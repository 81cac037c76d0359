// Package linking makes a server a site of active-active replication: it connects the CRDT state (merging.Book) of each
// shard with that of the other sites. The replicator of one shard is called a desk.
//
//	Site ─► a desk for each shard that leads ─► for each other site, links until it has all its partitions
//	                                            ◄═══ changes          reports ═══►
//	     ─► the port ─► a link for each desk that another site asks for
//
// Who wants changes connects, and says of which partitions. The other end answers with those that one of its shards
// has, and is asked again for the rest, at all its addresses. So sites need not have the same shards or nodes.
// Nothing leaves before what the shard has done is committed.
//
// Start with Site in site.go. desk.go is the replicator of a shard, and link.go one connection. peers.go says which
// sites count, when a site is left behind, and how it names its feature level. duplicate.go refuses a server because another
// server has its site_id. longframes.go and transfers.go keep large and whole partitions within max_memory.
package linking
