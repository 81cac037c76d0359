package comparison

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"hyperkv/internal/topology"
)

// hyperKVArguments say where a node is, and leave the rest at its defaults, the log and snapshots too.
func (n *clusterNode) hyperKVArguments() []string {
	return append([]string{"serve", "--host", "127.0.0.1", "--port", strconv.Itoa(n.port), "--data-dir", n.dir, "--metrics-port", "0"}, n.server.Args...)
}

// startSingle starts one HyperKV as nodes are started, but without clustering.
func (c *cluster) startSingle(ctx context.Context, s Server) error {
	if err := c.prepare(s, 1); err != nil {
		return err
	}
	n := c.nodes[0]
	n.args = n.hyperKVArguments()
	return n.start(ctx)
}

// startHyperKV starts three nodes and waits until they have settled.
func (c *cluster) startHyperKV(ctx context.Context, s Server, flags ...string) error {
	if err := c.prepare(s, clusterNodes); err != nil {
		return err
	}
	var seeds []string
	for _, n := range c.nodes {
		seeds = append(seeds, loopback(n.peerPort))
	}
	for _, n := range c.nodes {
		n.args = slices.Concat(n.hyperKVArguments(), flags,
			[]string{"--enable-clustering", "--node-id", n.name, "--cluster-port", strconv.Itoa(n.peerPort), "--join", strings.Join(seeds, ",")})
		if err := n.start(ctx); err != nil {
			return err
		}
	}
	return c.settle(ctx, nil)
}

// settle waits until each node sees all replicas ready, and the leads where they belong: all of them with
// leader, unless that is nil.
func (c *cluster) settle(ctx context.Context, leader *clusterNode) error {
	elsewhere := func(id string) bool { return leader != nil && topology.Name(id) != leader.name }
	return c.await(ctx, func(n *clusterNode) error {
		text, err := n.ask(ctx, "CLUSTER", "STATUS")
		if err != nil {
			return err
		}
		s, err := topology.DecodeStatus([]byte(text))
		if err == nil && (!s.Settled() || slices.ContainsFunc(s.Leaders, elsewhere)) {
			return fmt.Errorf("not settled: leaders %q, reports %+v", s.Leaders, s.Reports)
		}
		return err
	})
}

// transfer has a node lead all groups, the meta group too, and waits until it does.
func (c *cluster) transfer(ctx context.Context, to *clusterNode) error {
	err := c.await(ctx, func(n *clusterNode) (err error) {
		if n == to { // which refuses while the meta group elects
			_, err = n.ask(ctx, "CLUSTER", "TRANSFER", n.name)
		}
		return err
	})
	if err != nil {
		return err
	}
	return c.settle(ctx, to)
}

// restart ends a node with SIGTERM, starts it again, and waits until it has its share of the leads.
func (c *cluster) restart(ctx context.Context, n *clusterNode) error {
	n.stop()
	if err := n.start(ctx); err != nil {
		return err
	}
	return c.settle(ctx, nil)
}
