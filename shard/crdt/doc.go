// Package crdt has data types that several sites change at once, and that are the same everywhere once all have
// heard of all changes. It does no I/O and reads no clock.
//
//	Replica.Change ─► Delta ──► Replica.Apply    each change, behind those that it has seen
//	Replica.State ──► State ──► Replica.Merge    everything, in any order
//	Replica.Report ─► Report ─► Replica.Hear     how far a site is, so that Replica.Settle can forget
//
// Each change has a Dot, and what it adds bears that dot. A site's Vector says which dots it has seen. So nothing
// that is removed leaves a tombstone: a site that has seen a dot and does not have it has removed it.
//
// Values are immutable, and their zero value is empty. A method that takes an Event returns a change: a value of
// the same type that has only what is new, and says which parts it replaces. One Merge per type serves for changes
// and for whole states, so the two cannot disagree.
//
// Dots are needed only until no change can come any more that has not seen them. Then they become the dot Settled,
// and a value is no more than what it shows (horizon.go).
//
// Start with Value in value.go and Replica in replica.go. siblings.go is the merge that most types are made of, and
// key.go puts them together as the types of Redis. Package crdttest has the laws that a new type must keep.
package crdt
