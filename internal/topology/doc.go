// Package topology describes a cluster: its nodes, its groups and their slots, and where replicas and leaders
// belong. It is data and pure functions, for nodes, commands and tools alike.
//
// A Topology is what the nodes have agreed on. A Report is what one node says of itself at a moment, and a Status
// is both, as one node sees them. Start with topology.go; placement.go, leaders.go and reshard.go plan,
// within the memory that capacity.go allows. vetting.go, waits.go and risks.go play these plans through for an operator.
// recovery.go tells how a cluster goes on after the loss of a majority.
//
// Formats grow by feature levels (level.go), which makes rolling upgrades safe. Each node announces its Level. A new kind
// of batch, a new effect, a new field of the topology or a change of its Rules may only be written after RaiseLevel. The
// level does not rise before that, so an upgrade can be rolled back until a new feature is used. LevelFloor bounds how old
// a peer may be.
//
// An older node drops the fields that it does not know whenever it changes the topology. So a new fact about a node
// travels in its Report, never in its Card.
package topology
