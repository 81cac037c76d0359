package server

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"hyperkv/engine"
	"hyperkv/engine/durable"
	"hyperkv/engine/replicated"
	"hyperkv/internal/config"
)

// clusterNode is the keeping of a node of a cluster.
type clusterNode struct {
	*replicated.Dataset
	engine   *engine.Engine
	ready    *atomic.Bool // of the server
	unfollow func()       // ends the link to a primary, and backups, once
	stop     func() error // closes the dataset, once
	stuck    bool         // it has not stopped in time
}

func (s *Server) openNode(o engine.Options) error {
	if _, _, follows := configuredPrimary(o.Params); follows {
		return config.Invalid(errors.New("replicaof: each start of this node would replace the data of its cluster: send it REPLICAOF instead"))
	}
	data, err := replicated.Open(replicated.Options{
		Config: o.Config, Params: o.Params, Log: o.Log, Families: o.Families, ClientTLS: s.certificates.client, ServerTLS: s.certificates.server,
	})
	if err != nil {
		return err
	}
	o.Cluster, o.ClusterShards, o.ClusterFreshness, o.Clock = data, data.Shards(), data.Freshness, data.Clock()
	if s.engine, err = engine.New(o); err != nil {
		return errors.Join(config.Invalid(err), data.Close())
	}
	unfollow := sync.OnceFunc(startNodeReplication(s.engine, data, o, s.certificates).close)
	s.keeping = &clusterNode{Dataset: data, engine: s.engine, ready: &s.ready, unfollow: unfollow, stop: sync.OnceValue(data.Close)}
	if err := data.Start(s.engine); err != nil {
		return errors.Join(err, s.keeping.close())
	}
	return nil
}

// Each session holds its own replies until its groups have taken them.
func (*clusterNode) PrepareCommit()                          {}
func (*clusterNode) CommitReads() durable.Ticket             { return durable.Now }
func (*clusterNode) Commit(bool) durable.Ticket              { return durable.Now }
func (*clusterNode) Committed(durable.Ticket) durable.Ticket { return durable.Now }

// load has nothing to wait for: other nodes serve while the replicas of this one are loaded.
func (n *clusterNode) load(context.Context) error {
	n.ready.Store(true)
	return nil
}

func (n *clusterNode) leave(ctx context.Context) {
	stopped := make(chan error, 1)
	go func() {
		n.unfollow()
		n.HandOver(ctx)
		stopped <- n.stop()
	}()
	select {
	case <-stopped:
	case <-ctx.Done():
		n.stuck = true
	}
}

func (n *clusterNode) close() error {
	if n.stuck {
		return errors.New("the replicas have not stopped within shutdown_timeout: a script or the disk holds them up")
	}
	defer n.engine.Close()
	n.unfollow()
	return n.stop()
}
