package process

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/quantity"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
)

// banner is what whoever starts a server by hand wants to know of it.
func banner(cfg *config.Config, srv Server) string {
	memory := "no memory limit"
	if cfg.MaxMemory > 0 {
		memory = "memory limit " + quantity.Bytes(cfg.MaxMemory)
	}
	dir, err := filepath.Abs(cfg.DataDir)
	if err != nil {
		dir = cfg.DataDir
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n  HyperKV %s   pid %d   %s   %s\n", engine.Version, os.Getpid(), quantity.Of(uint64(srv.Shards()), "shard"), memory)
	fmt.Fprintf(&b, "  %s\n", strings.Join(srv.Addresses(), "   "))
	switch {
	case cfg.EnableClustering:
		fmt.Fprintf(&b, "  Node %s of %s. Data is kept in %s (Raft log with fsync %s, and snapshots).\n", cfg.NodeID, cfg.ClusterName, dir, cfg.AOFFsyncPolicy)
	case cfg.StorageBackend != backend.Memory && cfg.AOFEnabled:
		fmt.Fprintf(&b, "  Data is kept in %s (%s, and a log with fsync %s).\n", dir, cfg.StorageBackend, cfg.AOFFsyncPolicy)
	case cfg.StorageBackend != backend.Memory:
		fmt.Fprintf(&b, "  Data is kept in %s, by %s only: what changed since its last checkpoint is gone after a crash.\n", dir, cfg.StorageBackend)
	case cfg.AOFEnabled && cfg.SnapshotEnabled:
		fmt.Fprintf(&b, "  Data is kept in %s (log with fsync %s, and snapshots).\n", dir, cfg.AOFFsyncPolicy)
	case cfg.AOFEnabled:
		fmt.Fprintf(&b, "  Data is kept in %s (log with fsync %s).\n", dir, cfg.AOFFsyncPolicy)
	case cfg.SnapshotEnabled:
		fmt.Fprintf(&b, "  Data is kept in %s, by snapshots only: what changed since the last is gone after a crash.\n", dir)
	default:
		b.WriteString("  Data lives in memory only: it is gone when the server stops.\n")
	}
	if cfg.EnableClustering && cfg.ReplicationFactor > 1 && cfg.Text("cluster_join") == "" && !datadir.OfNode(cfg.DataDir) {
		fmt.Fprintf(&b, "  cluster_join is empty: the node serves by itself, with 1 copy of %d until other nodes join.\n", cfg.ReplicationFactor)
	}
	b.WriteString("  Stop with Ctrl-C or SIGTERM; a second one stops at once.\n\n")
	return b.String()
}
