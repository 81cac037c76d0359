// Package sentinel serves the Sentinel port of a cluster node: it answers clients of Redis Sentinel as a Sentinel would.
//
// The package monitors nothing and elects nobody. Raft has elected the leader of the cluster's only shard group, and the
// package translates what the node knows into Sentinel's words:
//
//	the leader of the group             ──► the master
//	the other replicas of the group     ──► its replicas
//	the other nodes that have the port  ──► the other Sentinels
//	a new leader                        ──► +switch-master
//
// The port has its own listener, password and channels, and a goroutine for each client. So the port never answers LOADING
// or BUSY, and a client that subscribes to every channel receives no message of an application.
//
// Start with client.go, the life of a connection, and then queries.go and lookup.go. What the port for data does for the same clients is
// in engine/cluster_sentinel.go.
package sentinel
