package topology

// Freshness says how far a node can trust its topology, and so its users and passwords.
type Freshness uint8

const (
	// Current: a majority of the meta group has confirmed the node's topology, and its leader has been in reach since.
	Current Freshness = iota
	// Unconfirmed: the node has a topology, and no node in reach has a newer one. Nodes out of reach may.
	Unconfirmed
	// Awaited: the node is joining, has yet to hear the other members after a start or a pause, or knows of a newer topology.
	Awaited
	// Bootstrapping: the node has no topology, and is about to make the first one by itself.
	Bootstrapping
	// Absent: the node has no topology, and cannot get one now; or the cluster has yet to get its first data and users.
	Absent
)
