package server

import (
	"hyperkv/cluster/replication"
	"hyperkv/engine"
	"hyperkv/engine/replicated"
	"hyperkv/resp"
)

// A nodeReplicator is the replicator of a cluster's node. It follows a primary for the whole cluster, and sends
// snapshots of the whole cluster; there is no stream of what all groups do.
type nodeReplicator struct {
	*replicator
	host *clusterHost
}

const (
	errNoStream resp.Error = "ERR A cluster cannot be followed: add a node for another replica. " +
		"For a snapshot use hyperkv export --from HOST:PORT -o FILE, or send REPLCONF rdb-only 1 first, as redis-cli --rdb does"
	errNoFailover resp.Error = "ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead."
)

func startNodeReplication(e *engine.Engine, data *replicated.Dataset, o engine.Options, c *certificates) nodeReplicator {
	r := &replicator{engine: e, config: o.Config, log: o.Log}
	options := r.nodeOptions(c)
	n := nodeReplicator{r, &clusterHost{r: r, data: data, tls: options.TLS}}
	options.Host = n.host
	r.node = replication.New(options)
	e.SetReplication(n)
	return n
}

func (r nodeReplicator) close() {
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
	case !w.SnapshotOnly || w.Continue:
		return nil, errNoStream
	case w.Partial && w.Native:
		subset = subsetPartial
	case w.Ledger && w.Native:
		subset = subsetLedger
	}
	return r.serveSubset(s, w, subset)
}

func (nodeReplicator) Failover(engine.FailoverOptions) error { return errNoFailover }
func (nodeReplicator) AbortFailover() error                  { return errNoFailover }
func (nodeReplicator) Promote(string, func()) error          { return errNoFailover }
