// Package linking makes a server a site: it connects the Books of its shards with those of the other sites.
//
//	Site ─► a desk for each shard that leads ─► for each other site, links until it has all its partitions
//	                                            ◄═══ changes          reports ═══►
//	     ─► the port ─► a link for each desk that another site asks for
//
// Who wants changes connects, and says of which partitions. The other end answers with those that one of its shards
// has, and is asked again for the rest, at all its addresses. So sites need not have the same shards or nodes.
// Nothing leaves before what the shard has done is committed.
//
// Start with Site in site.go. desk.go is what goes on for a shard, link.go a connection, peers.go who counts,
// and duplicate.go who is refused because another server has its site_id.
package linking
