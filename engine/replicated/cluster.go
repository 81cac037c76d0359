package replicated

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/engine/internal/proxy"
	"hyperkv/internal/client"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

var _ engine.Cluster = (*Dataset)(nil)

// Status implements engine.Cluster.
func (d *Dataset) Status() *topology.Status { return d.node.Status() }

// FreshStatus is Status for an operator's command; see node.Node.FreshStatus.
func (d *Dataset) FreshStatus(ctx context.Context) *topology.Status { return d.node.FreshStatus(ctx) }

// ClientCard is what a node announces to clients; see engine.Session.Endpoint.
func (d *Dataset) ClientCard(id string) topology.ClientCard { return d.node.ClientCard(id) }

// TopologyEpoch is that of the newest topology that the node has adopted, and 0 without one. It costs far less than Status.
func (d *Dataset) TopologyEpoch() uint64 {
	if t := d.topology.Load(); t != nil {
		return t.Epoch
	}
	return 0
}

// Freshness is engine.Options.ClusterFreshness. A cluster that waits for a backup's data has yet to get the backup's users.
func (d *Dataset) Freshness() topology.Freshness {
	freshness := d.node.Freshness()
	if t := d.topology.Load(); t != nil && t.Heir != "" && freshness <= topology.Unconfirmed {
		return topology.Absent
	}
	return freshness
}

// Leader implements engine.Cluster.
func (d *Dataset) Leader(group int) (leader *topology.Node, self bool, err error) {
	if t := d.topology.Load(); t != nil && t.Heir != "" {
		return nil, false, resp.Error("CLUSTERDOWN " + t.Inheriting().Error())
	}
	switch leader, err = d.node.Leader(group); {
	case errors.Is(err, node.ErrNoLeader):
		return nil, false, resp.ErrClusterDown
	case err != nil:
		return nil, false, resp.Error("CLUSTERDOWN " + err.Error())
	}
	return leader, leader != nil && leader.ID == d.node.ID(), nil
}

// Greet exchanges reports with another node now. A node that does not answer counts as out of reach.
func (d *Dataset) Greet(id string) { d.node.Greet(id) }

// HasMajority reports whether this node leads a group, and a majority has just answered it; see engine.Engine.Master.
func (d *Dataset) HasMajority(group int) bool {
	r := d.node.Replica(group)
	return r != nil && r.HasMajority()
}

// ElectionTimeout is how long this node lets a leader be silent.
func (d *Dataset) ElectionTimeout() time.Duration { return d.node.Timeout() }

// Hosts implements engine.Cluster.
func (d *Dataset) Hosts(group int) bool {
	t := d.topology.Load()
	return t != nil && t.Hosts(d.node.ID(), group)
}

// Proxy implements engine.Cluster.
func (d *Dataset) Proxy(ctx context.Context, job *engine.Job) error { return d.proxy.Run(ctx, job) }

// StartProxy is Proxy in the background; see proxy.Proxy.Start.
func (d *Dataset) StartProxy(ctx context.Context, job *engine.Job, done func(error)) {
	d.proxy.Start(ctx, job, done)
}

// target is proxy.Options.Leader.
func (d *Dataset) target(group int) (proxy.Target, error) {
	leader, _, err := d.Leader(group)
	if leader == nil {
		return proxy.Target{}, err
	}
	return d.targetOf(leader.ID), nil
}

// Connect opens a connection to a node of the cluster that acts for a caller; see proxy.Proxy.Connect.
func (d *Dataset) Connect(ctx context.Context, node string, caller engine.Caller) (*client.Conn, error) {
	return d.proxy.Connect(ctx, d.targetOf(node), caller)
}

func (d *Dataset) targetOf(node string) proxy.Target {
	card, token := d.node.Card(node)
	secure := card.Port == 0 || card.TLSPort != 0 && d.secure
	return proxy.Target{Address: card.ClientAddress(secure), Token: token, TLS: secure}
}

// reachClientPort is node.Options.ReachClientPort.
func (d *Dataset) reachClientPort(ctx context.Context, id string) (port int, err error) {
	to := d.targetOf(id)
	card, _ := d.node.Card(id)
	return card.ClientPort(to.TLS), d.proxy.Reach(ctx, to)
}

// Token implements engine.Cluster.
func (d *Dataset) Token() string {
	_, token := d.node.Card(d.node.ID())
	return token
}

// pollEvery is how often one looks who waits for other nodes.
const pollEvery = 5 * time.Millisecond

// Change implements engine.Cluster. It also waits a little for the nodes in reach to adopt the result.
func (d *Dataset) Change(ctx context.Context, change func(*topology.Topology) error) error {
	if err := d.node.Change(ctx, change); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*undecidedTimeouts*d.node.Timeout())
	defer cancel()
	epoch := d.node.Topology().Epoch
	behind := func(r topology.Report) bool { return r.Reachable && r.Epoch < epoch }
	for slices.ContainsFunc(slices.Collect(maps.Values(d.Status().Reports)), behind) && node.Pause(ctx, pollEvery, nil) {
	}
	return nil
}

// replicas are those of the node, by group.
func (d *Dataset) replicas(yield func(int, *group.Replica) bool) {
	for number := range d.shards + 1 {
		if r := d.node.Replica(number); r != nil && !yield(number, r) {
			return
		}
	}
}

// Admit implements engine.Cluster.
func (d *Dataset) Admit() {
	for _, r := range d.replicas {
		r.Admit()
	}
}
