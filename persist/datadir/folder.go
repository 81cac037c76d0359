package datadir

import (
	"os"
	"path/filepath"
)

// The folders in a data directory.
const (
	Journal   = "journal"
	Snapshots = "snapshots"
	Cluster   = "cluster"
	// RaftLog is a folder in Cluster.
	RaftLog = "raft"
	// BeforeCluster has the others once their data is that of a cluster.
	BeforeCluster = "before-cluster"
)

// OriginName is the file by which a folder says which data directory it belongs to. It holds JSON, and has another
// extension so that "snapshots/*.json" are only manifests.
const OriginName = "hyperkv.origin"

// IsOrigin reports whether an entry is OriginName, or what an interrupted write of it has left.
func IsOrigin(name string) bool { return name == OriginName || name == OriginName+".tmp" }

// HoldsData says whether a data directory has the data of a single server.
func HoldsData(dir string) bool {
	for _, name := range []string{Journal, Snapshots, BackendName} {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return true
		}
	}
	return false
}

// Topology is the file in the folder Cluster that a node has once it belongs to one.
const Topology = "topology.json"

// OfNode says whether a data directory is that of a cluster's node, unless it RunsStandalone.
func OfNode(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, Cluster, Topology))
	return err == nil && !RunsStandalone(dir)
}
