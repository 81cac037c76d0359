// Package group keeps a State the same on several nodes, by Raft. The leader changes its state at once,
// the effects are what the log holds, and a reply waits until a majority has them.
//
//	command ─► Leadership.Record ─► proposer ─► Raft ─► applier ─► State.Apply, on every replica
//	reply   ◄─ Leadership.Outcome ◄─────────────────────────┘
//
// A leadership begins with an entry, its opening, and numbers its batches from there. A replica takes a
// committed batch only if it is the next one of the last opening; any other is void, on all replicas
// alike. A state that still holds batches which were not taken when an opening arrives is ahead: their
// replies are never sent, and it is loaded again from its snapshot and the log.
//
// hashicorp/raft elects, replicates and changes members. Applying, snapshots, leases and who may vote are
// decided around it, and none of its futures is waited for: they may never end, and their success does not
// say that a batch was taken.
//
// Start with State in state.go and Leadership in leadership.go, which are what a user sees; then record.go,
// applier.go and proposer.go. What leaves is in transport.go, what arrives in receive.go.
package group
