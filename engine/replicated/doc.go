// Package replicated keeps the data of an engine in a cluster, as package durable does on a single server.
//
//	shard ─► effects ─► lead ─► group ─► state.Apply ─► the same shard of each follower
//	                     └────► tickets of the replies
//
// A Dataset is the engine.Cluster of its engine and the node.Host of its node. Each group has a state, which
// begins and ends the tenures in which commands run.
//
// Start with Dataset in dataset.go and state in state.go. Slots move in departure.go and arrival.go; settings, users
// and libraries travel in sharing.go. Data comes from other servers in intake.go and inheritance.go, and leaves in
// backup.go.
package replicated
