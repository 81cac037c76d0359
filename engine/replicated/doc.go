// Package replicated keeps the data of an engine in a cluster, as package durable does on a single server.
//
//	shard ─► effects ─► lead ─► group ─► state.Apply ─► the same shard of each follower
//	                     └────► tickets of the replies
//
// A Dataset is the engine.Cluster of its engine and the node.Host of its node. Each group has a state, which
// begins and ends the tenures in which commands run.
//
// Start with Dataset in dataset.go and state in state.go. Settings, users and libraries are shared in sharing.go and
// entries.go, and loaded scripts in scripts.go.
//
// # Serving epochs
//
// Commands run inside a serving epoch, an engine.Tenure, so no command checks its role under the shard's turn. A
// session enters the tenure of a group before a command goes to its shards, and leaves when its commands have run. Any
// change of a group's role or slots first ends the tenure, and waits until all sessions have left (state.go,
// engine/cluster.go).
//
// A group's own log has a fence, which keeps the group from serving slots by a topology that is too old (state.go).
//
// Keyspace events and the messages of transactions wait until their batch is committed (lead.go). The invalidations of
// CLIENT TRACKING leave at once, because an early invalidation does no harm.
//
// # Slot migration
//
// Slots move key by key, not as a snapshot: a shard has only one cut at a time, and its snapshots must go on during a
// long migration. An observer notes which keys change while they are copied, and those keys are sent again
// (departure.go, arrival.go).
//
// # Recovery
//
// After the loss of a majority, the logs and the topology may end at different moments. So recovered groups have no tenure
// until their leaders have said which slots they have keys of (recovery.go), and have saved and deleted the keys of other
// groups' slots (strays.go).
//
// # Import and backup
//
// Data of other servers enters through the leaders, with receipts in the groups' logs, so that a batch that was not
// answered can be sent again (intake.go, receipt.go). inheritance.go brings in the data of a single server. A backup
// holds the shards of all leaders at once for its cut (backup.go).
//
// A group without a leader is salvaged from one replica, whose log is replayed in a scratch engine (salvagecopy.go):
// by a partial backup on a running node (backuppartial.go), or from the files of a stopped node (salvage.go).
//
// # Followers of the cluster
//
// The node that a server follows is its collector (streamer.go). It reads the committed batches of all groups (streampull.go), and merges
// them (stream.go), with the libraries and indexes of the topology (streamdefinitions.go), a cursor from which any node can go on
// (streamcursor.go), and a mark for each second (streammark.go).
//
// # Storage backends
//
// A node's checkpoint waits for no majority, so a group without a majority keeps no other group from making room in
// memory. The checkpoint has a bookmark of each group: the group's log position and, for a leader, the last batch that
// it has run. A start goes on from the bookmark, and loads the snapshot only if the log shows that this batch was not
// committed (backend.go, cluster/group/bookmark.go). A batch whose values do not fit into memory together is applied in
// runs, and its group has no bookmark meanwhile (heavybatch.go).
//
// Large collections are paged as on a single server, but none may outgrow memory. So snapshots and slot migrations still read
// whole values, and an audit leaves paged ones out.
//
// # A cluster that is a site
//
// A group's log says whether the group has a ledger, the CRDT metadata of active-active replication. The leader records
// there what the topology says (site.go). The ledger of migrating slots is written by the shard that serves them, and
// no shard expires or evicts a key whose ledger it does not write.
package replicated
