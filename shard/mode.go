package shard

// This file has the places at which a cluster, a site or a storage backend changes what all shards do, each as a
// question with a name. The caller asks that question, and not which mode the server is in.

// KeepsLedger reports whether the set loads and stores CRDT metadata: at a site, and in a cluster, which may become one.
func (set *Set) KeepsLedger() bool { return set.Router.ByPartition() || set.Router.Clustered() }

// SpansShards reports whether one command may reach the keys of several shards. It may not where each shard is a Raft
// group, whose leader can be another node.
func (set *Set) SpansShards() bool { return !set.Router.Partitioned() }

// slotsMove reports whether keys can change their shard, so that the name of a key does not say where it is stored.
func (set *Set) slotsMove() bool { return set.Router.Clustered() }

// limitsByShare reports whether each leader limits its shards for the sake of their replicas: see usedByLeader.
func (set *Set) limitsByShare() bool { return set.Router.Clustered() && set.disk.Load() == nil }

// hasRoughUsed reports whether roughUsed bounds Used. In a cluster Used depends on which shards this node leads.
func (set *Set) hasRoughUsed() bool { return !set.Router.Clustered() }

// readsAreLocal reports whether a read needs nothing but the shard's memory: no Raft ticket and no disk.
func (set *Set) readsAreLocal() bool { return !set.Router.Clustered() && set.disk.Load() == nil }

// repeats reports whether the call repeats a write of its shard's leader, whose layout may have been another.
func (c *Call) repeats() bool { return c.Client != nil && c.Client.Primary && !c.set.SpansShards() }
