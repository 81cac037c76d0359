package engine

import (
	"hyperkv/engine/internal/indexes"
	"hyperkv/shard"
)

// A server runs in one or more modes: as a node of a cluster, as a replica, with a storage backend. This file has the places
// at which a mode changes what the engine does for all clients, each as a question with a name. The caller asks that question,
// and not which mode it is in. What a mode changes for one client is in cluster_session.go, session_replica.go and disk_prefetch.go.

// hasBackend reports whether values may be on disk.
func (e *Engine) hasBackend() bool { return e.Shards.Backend() != nil }

// SnapshotsEnabled reports whether the server takes snapshots by snapshot_interval and its kin. The checkpoints of a storage
// backend take their place.
func (e *Engine) SnapshotsEnabled() bool { return e.Params.Bool("snapshot_enabled") && !e.hasBackend() }

// shardsAreGroups reports whether each shard is a Raft group of its own, so that no command may span shards.
func (e *Engine) shardsAreGroups() bool { return !e.Shards.SpansShards() }

// routesByKey reports whether the key alone says where a command runs, without admission.
func (e *Engine) routesByKey() bool { return e.cluster == nil }

// flushesPerShard reports whether a flush may run shard by shard: each shard records its writes by itself, and no index has to go.
func (e *Engine) flushesPerShard() bool { return e.cluster == nil && len(indexes.All(e.Shards)) == 0 }

// followsPrimary reports whether the server is a replica by REPLICAOF. A node of a cluster never is, whatever INFO shows.
func (e *Engine) followsPrimary() bool {
	r := e.Replication()
	return r != nil && e.cluster == nil && r.State().Replica
}

// appliesReplicationStream reports whether a primary decides which keys expire. Unlike followsPrimary, it costs one atomic load.
func (e *Engine) appliesReplicationStream() bool { return e.eviction.replica.Load() }

// logKeepsArguments reports whether the log refers to a command's huge arguments after the command has ended.
func (e *Engine) logKeepsArguments() bool { return e.cluster != nil }

// hasLeaderships reports whether the server may lead Raft groups, which a shutdown transfers.
func (e *Engine) hasLeaderships() bool { return e.cluster != nil }

// checkSafeToStop says which Raft group would lose its majority without this server, and is nil if none would.
func (e *Engine) checkSafeToStop() error {
	if e.cluster == nil {
		return nil
	}
	return e.cluster.Status().CheckStop()
}

// Collects reports whether Session.Collect can group commands on this server.
func (l *Loop) Collects() bool {
	e := l.engine
	return e.routesByKey() && !e.foreignOnly && !e.hasBackend()
}

// GoodReplicas is how many replicas are there, and not too far behind.
func (e *Engine) GoodReplicas() int64 {
	if e.cluster != nil {
		return e.fewestGoodFollowers()
	}
	return e.limits.replicasGood.Load()
}

// mayLoseUnits reports whether a transaction that has run may still be lost, because its leader is deposed.
func (e *Engine) mayLoseUnits() bool { return e.cluster != nil }

// propagateMessage gives a client's PUBLISH or SPUBLISH to the other nodes, or to the replicas.
func (e *Engine) propagateMessage(from *Session, kind ChannelKind, args [][]byte) {
	if e.cluster != nil {
		e.cluster.Publish(kind, args[1], args[2])
	} else {
		e.tellReplicas(from, args)
	}
}

// broadcastsEvents reports whether subscribers on other nodes receive this server's keyspace events.
func (e *Engine) broadcastsEvents() bool { return e.cluster != nil && e.showsWholeCluster() }

// publishEvent publishes a keyspace event of a shard, whose turn is held. The arguments are borrowed. In a cluster the event
// waits until the group has committed the change.
func (e *Engine) publishEvent(s *shard.Shard, channel, message []byte) {
	if e.cluster == nil {
		e.promise(channel, message)
		return
	}
	event := cloneArgs([][]byte{channel, message})
	e.cluster.WhenTaken(s, func() {
		if e.Publish(PlainChannel, event[0], event[1]); e.showsWholeCluster() {
			e.cluster.Publish(PlainChannel, event[0], event[1])
		}
	})
}

// In import mode a tool replays the writes of another server here. That server decides when its keys expire and which it evicts,
// and the tool sends the deletions. So, while import-mode is on:
//
//   - no key is deleted because of its TTL, except by a write of an ordinary client. Such a client reads the key as missing;
//   - for a client that has sent CLIENT IMPORT-SOURCE ON no key has expired, as for the primary of a replica;
//   - no key is evicted: at max_memory writes are refused.

// followImportMode applies import-mode, now and whenever it changes.
func (e *Engine) followImportMode() {
	apply := func(value string) error {
		switch on := e.meansImportMode(value); {
		case e.Shards.Importing.Swap(on) == on:
		case on:
			e.Shards.ExpiryHeld.Add(1)
		default:
			e.Shards.ExpiryHeld.Add(-1)
		}
		return nil
	}
	_ = apply(e.Params.String("import-mode")) // it cannot fail
	e.Params.OnChange("import-mode", apply)
}

// meansImportMode reports whether a value of import-mode turns the mode on. A cluster and a site ignore the setting.
func (e *Engine) meansImportMode(value string) bool {
	return value == "yes" && !e.Shards.KeepsLedger()
}

// InImportMode reports whether import-mode is in force.
func (e *Engine) InImportMode() bool { return e.Shards.Importing.Load() }

// SetImportSource is CLIENT IMPORT-SOURCE. It has an effect only while the server is in import mode.
func (s *Session) SetImportSource(on bool) {
	s.client.ImportSource = on
	s.setFlag(flagImportSource, on)
}
