package server

import (
	"strconv"

	"hyperkv/cluster/replication"
	"hyperkv/engine"
	"hyperkv/engine/replicated"
	"hyperkv/resp"
)

// A nodeReplicator is the replicator of a cluster's node. It follows a primary for the whole cluster, and sends
// snapshots and the stream of the whole cluster.
type nodeReplicator struct {
	*replicator
	host   *clusterHost
	stream *streamHost
}

const (
	errNoStream resp.Error = "ERR A cluster cannot be followed without PSYNC, which REPLICAOF sends, or without its keys. " +
		"For a snapshot use hyperkv export --from HOST:PORT -o FILE, or send REPLCONF rdb-only 1 first, as redis-cli --rdb does"
	errFollowsPrimary resp.Error = "ERR A cluster cannot be followed through a node that follows a primary: send that node REPLICAOF NO ONE, or use another node"
	errNoFailover     resp.Error = "ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead."
)

func startNodeReplication(e *engine.Engine, data *replicated.Dataset, o engine.Options, c *certificates) nodeReplicator {
	r := &replicator{engine: e, config: o.Config, log: o.Log}
	options := r.nodeOptions(c)
	n := nodeReplicator{r, &clusterHost{r: r, data: data, tls: options.TLS}, startStream(data, options)}
	options.Host = n.host
	r.node = replication.New(options)
	e.SetReplication(n)
	e.Params.OnChange("repl-backlog-size", func(value string) error {
		bytes, err := strconv.ParseInt(value, 10, 64)
		if err == nil {
			n.stream.node.Feed().SetBacklog(bytes)
		}
		return err
	})
	return n
}

func (r nodeReplicator) close() {
	r.stream.close()
	r.node.Close()
	r.host.closeIntake()
}

// Lead implements engine.Replication. At a node that follows nobody, it ends the imports of nodes that are down.
func (r nodeReplicator) Lead(over func()) {
	followed := r.State().Replica
	r.replicator.Lead(func() {
		if !followed {
			r.host.data.EndUnreachableIntakes()
		}
		over()
	})
}

// Serve implements engine.Replication.
func (r nodeReplicator) Serve(s *engine.Session, w engine.ReplicaWishes) (engine.Replica, error) {
	subset := ""
	switch {
	case !w.SnapshotOnly && !w.Named && w.ShownAsPrimary: // redis-cli --cluster backup, which hangs up after the snapshot
		w.SnapshotOnly, subset = true, subsetSlots+w.ShownSlots
	case !w.SnapshotOnly && w.Named && !w.WithoutKeys:
		return r.serveStream(s, w)
	case !w.SnapshotOnly || w.Continue:
		return nil, errNoStream
	case w.Partial && w.Native:
		subset = subsetPartial
	case w.Ledger && w.Native:
		subset = subsetLedger
	}
	return r.serveSubset(s, w, subset)
}

func (r nodeReplicator) serveStream(s *engine.Session, w engine.ReplicaWishes) (engine.Replica, error) {
	if r.node.State().Host != "" {
		return nil, errFollowsPrimary
	}
	wishes := wishesOf(w)
	listUsers := r.engine.Table.Lookup([]byte("ACL")).Subcommand([]byte("LIST"))
	wishes.MayListUsers = s.Account().User().Everything() || s.Account().User().AllowsCommand(listUsers.ID())
	return serve(r.stream.node, s, wishes)
}

// State implements engine.Replication. It has the history of the stream, unless the node follows a primary.
func (r nodeReplicator) State() engine.ReplicationState {
	s, other := r.node.State(), r.stream.node.State()
	if s.Host == "" && other.Backlog {
		s, other = other, s
	}
	s.Replicas, s.LeftOut = append(s.Replicas, other.Replicas...), s.LeftOut+other.LeftOut
	s.FullSyncs, s.PartialSyncs, s.RefusedPartial = s.FullSyncs+other.FullSyncs, s.PartialSyncs+other.PartialSyncs, s.RefusedPartial+other.RefusedPartial
	s.BytesIn, s.BytesOut = s.BytesIn+other.BytesIn, s.BytesOut+other.BytesOut
	s.BufferBytes, s.LongestBufferBytes = s.BufferBytes+other.BufferBytes, max(s.LongestBufferBytes, other.LongestBufferBytes)
	return stateOf(s)
}

// ResetStats implements engine.Replication.
func (r nodeReplicator) ResetStats() {
	r.node.ResetStats()
	r.stream.node.ResetStats()
}

func (nodeReplicator) Failover(engine.FailoverOptions) error { return errNoFailover }
func (nodeReplicator) AbortFailover() error                  { return errNoFailover }
func (nodeReplicator) Promote(string, func()) error          { return errNoFailover }
