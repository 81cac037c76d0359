// Package node makes a process a member of a cluster. It knows nodes, groups and the topology, and no keys.
//
//	seeds ─► found or join ─► topology ─► replicas of this node ─► Host.State
//	                             ▲                 │
//	         meta group ◄─ Change┘      reports ◄──┘──► who leads, who is in reach
//
// The meta group commits whole topologies, each on top of the one before. Every node keeps the newest that it
// knows, and gives it to whoever reports an older one; so commands never wait for the meta group. Its leader says
// where replicas and leads belong, and the leader of each group brings its members there.
//
// Start with Node in node.go; then joining.go, meta.go and steering.go. What nodes say to each other beside Raft
// is in message.go and contact.go; whether the node's topology is the newest, in freshness.go.
package node
