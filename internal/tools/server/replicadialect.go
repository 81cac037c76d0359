package server

import (
	"hyperkv/cluster/replication"
	"hyperkv/engine"
)

// valkeyWithFields is the first version of Valkey whose fields expire. What is built between two
// versions says that it is valkeyUnstable, and may be older.
const (
	valkeyWithFields = 9
	valkeyUnstable   = 255
)

// dialectOf is what a replica reads, as far as it has said who it is. One that has not said
// where it listens is a tool that wants a file, and may have the newest form: a file names its
// version, and whoever loads it has to know that.
func dialectOf(w *engine.ReplicaWishes) replication.Dialect {
	switch {
	case w.Native:
		return replication.Native
	case w.Version >= valkeyWithFields && w.Version < valkeyUnstable:
		return replication.Valkey
	case w.Modern || w.Version == 0 && (w.SnapshotOnly || w.Port == 0):
		return replication.Redis
	}
	return replication.Plain
}
