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
// Deltas are delivered in causal order: a delta is applied after every change that it has seen. A delta that arrives
// early waits, or is overtaken by a state. That is why one version vector can say what a site has seen, and why a delta
// needs no list of what it removes.
//
// Values are immutable, and their zero value is empty. A method that takes an Event returns a change: a value of the
// same type that has only what is new, and says which parts it replaces. One Merge per type serves for deltas and for
// whole states, so the two cannot disagree.
//
// A dot is not forgotten as soon as all sites have seen it, because a merge of states would then lose removals. A dot
// is causally stable when all sites also have every change that was made without seeing the dot (horizon.go). It then
// becomes the dot Settled, and a value is no more than what it shows.
//
// A counter sums the additions of one site in a run, and the site ends the run before any site settles it (counter.go).
// The sums are exact decimals, because sites settle at different times and floats would then round differently.
//
// Start with Value in value.go and Replica in replica.go. siblings.go is the merge that most types are made of, and
// key.go puts them together as the types of Redis. Package crdttest has the laws that a new type must keep.
package crdt
