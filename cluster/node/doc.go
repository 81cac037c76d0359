// Package node makes a process a member of a cluster. It knows nodes, groups and the topology, and no keys.
//
//	seeds ─► found or join ─► topology ─► replicas of this node ─► Host.State
//	                             ▲                 │
//	         meta group ◄─ Change┘      reports ◄──┘──► who leads, who is in reach
//
// The topology is one document. The meta group commits topologies, each on top of the one before. Every node
// keeps the newest topology that it knows in a file, and passes it to any node that reports an older one. So commands
// never wait for the meta group, and a node that starts knows its shards and users before any election. The leader of
// the meta group says where replicas and leaderships belong, and the leader of each group brings its members there.
//
// The users are part of the topology, so a login is provisional until the meta group has confirmed that the node's
// topology is the newest (freshness.go, engine/cluster_login.go).
//
// Start with Node in node.go. joining.go says which node bootstraps a cluster, and keys.go how nodes know each other; then read
// meta.go and steering.go. What nodes say to each other beside Raft is in message.go and contact.go, and links.go
// says what becomes of half-broken networks. recovery.go, liveness.go and outcasts.go are for a cluster that has lost a
// majority, and rivals.go for two clusters of one name.
package node
