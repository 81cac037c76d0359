// Package topology describes a cluster: its nodes, its groups and their slots, and where replicas and leaders
// belong. It is data and pure functions, for nodes, commands and tools alike.
//
// A Topology is what the nodes have agreed on. A Report is what one node says of itself at a moment, and a Status
// is both, as one node sees them. Start with topology.go; placement.go and leaders.go plan.
package topology
