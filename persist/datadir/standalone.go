package datadir

import (
	"bytes"
	"os"
	"path/filepath"

	"hyperkv/persist/disk"
)

const (
	// NodeIdentity is the file in the folder Cluster that tells a node's directory from all others.
	NodeIdentity = "node.json"
	// StandaloneMark is a copy of NodeIdentity in the folder Snapshots. So the mark ends when either the standalone
	// server's files or the node's files are moved away.
	StandaloneMark = "standalone.json"
)

// RunsStandalone reports whether a standalone server has taken over the directory of a cluster's node. The folder
// Cluster is then as the node has left it, and the data is that of the standalone server.
func RunsStandalone(dir string) bool {
	mark, err := os.ReadFile(filepath.Join(dir, Snapshots, StandaloneMark))
	if err != nil {
		return false
	}
	identity, err := os.ReadFile(filepath.Join(dir, Cluster, NodeIdentity))
	return err == nil && bytes.Equal(mark, identity)
}

// MarkStandalone writes the StandaloneMark of a node's directory into the folder that is to become its Snapshots.
func MarkStandalone(dir, folder string) error {
	identity, err := os.ReadFile(filepath.Join(dir, Cluster, NodeIdentity))
	if err != nil {
		return err
	}
	return disk.Replace(disk.OS{}, filepath.Join(folder, StandaloneMark), identity)
}
