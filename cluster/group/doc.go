// Package group keeps a State the same on several nodes, by Raft. Together with cluster/peer and persist/raftlog it
// replicates any State, and the three packages do not import each other.
//
// The leader runs a command at once, the effects of the command are the Raft log, and the reply waits until a majority
// has them. So handlers, scripts, expiry and eviction need not be deterministic. Each reply has a Ticket for the last
// batch that it may have seen.
//
//	command ─► Leadership.Record ─► proposer ─► Raft ─► applier ─► State.Apply, on every replica
//	reply   ◄─ Leadership.Outcome ◄─────────────────────────┘
//
// A leadership begins with an entry, its opening, and numbers its batches from there. A replica takes a
// committed batch only if it is the next one of the last opening; any other is void, on all replicas
// alike. A state that still holds batches which were not taken when an opening arrives is ahead: their
// replies are never sent, and it is loaded again from its snapshot and the log.
//
// Start with State in state.go and Leadership in leadership.go, which are what a user sees; then record.go,
// applier.go and proposer.go. What leaves is in transport.go, what arrives in receive.go.
//
// An entry and a request cost much more than their bytes. gathering.go makes entries fuller, and deferral.go requests.
//
// reader.go gives the taken batches to somebody who is no replica, and hold.go makes one cut through several groups.
//
// # What hashicorp/raft does
//
// hashicorp/raft elects, replicates and changes members, and does nothing else. Applying, snapshots, leases and the
// right to vote are decided around it. Its state machine only notes the commit index, and a goroutine of the replica
// applies entries from the log. None of its futures is waited for: they may never end, and their success does not say
// that a batch was taken.
//
// Snapshots are taken and fetched beside the library (snapshot.go, offer.go). A leader cuts its snapshot while writes
// go on, and the snapshot counts once its last batch is taken. A State that outlives its process starts from a bookmark
// instead (bookmark.go).
//
// All requests pass transport.go and receive.go, which hold the guards that the library lacks. Those guards rest on the
// behaviour of v1.7.3, and so do the pace of heartbeats in proposer.go, the timer in election.go and the longer requests of
// deferral.go. Read the five files before you upgrade the library.
//
// # Replicas that may have forgotten
//
// Where entries are acknowledged before their fsync, a loss of power can erase acknowledged entries. After such a loss
// a replica does not vote freely: it first asks the leader, or else all voters, how far the log went (admission.go). A
// killed process has forgotten nothing, and the boot ID of the machine tells the two cases apart
// (persist/raftlog/boot.go).
//
// A replica that is created anew is another Raft member (members.go). Its ID has the name of the node, the number of
// the node's data directory, and the epoch of the topology at which the replica was added. Old entries and lagging
// replicas still count the earlier member, whose promises the new one cannot keep.
//
// A group whose majority is gone for good can be forced to go on from one replica (force.go).
package group
