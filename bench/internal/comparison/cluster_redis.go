package comparison

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	hashslot "hyperkv/internal/slot"
)

// startRedis starts a Redis Cluster of three primaries with so many replicas each, and waits until these follow.
func (c *cluster) startRedis(ctx context.Context, s Server, logPolicy string, replicas int) error {
	s.logPolicy = logPolicy
	if err := c.prepare(s, (1+replicas)*clusterNodes); err != nil {
		return err
	}
	for i, n := range c.nodes {
		n.args = append(s.arguments(n.port, n.dir), "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(n.peerPort), "--repl-diskless-sync-delay", "0")
		if err := n.start(ctx); err != nil {
			return err
		}
		for _, command := range c.redisIntroduction(i) {
			if _, err := n.ask(ctx, command...); err != nil {
				return err
			}
		}
	}
	err := c.await(ctx, func(n *clusterNode) error { return n.says(ctx, "cluster_state:ok", "CLUSTER", "INFO") })
	if err != nil {
		return err
	}
	for i, replica := range c.nodes[clusterNodes:] {
		id, err := c.nodes[i%clusterNodes].ask(ctx, "CLUSTER", "MYID")
		if err == nil {
			_, err = replica.ask(ctx, "CLUSTER", "REPLICATE", id)
		}
		if err != nil {
			return err
		}
	}
	return c.await(ctx, func(n *clusterNode) error {
		if slices.Index(c.nodes, n) < clusterNodes {
			return n.says(ctx, "connected_slaves:"+strconv.Itoa(replicas), "INFO", "replication")
		}
		return n.says(ctx, "master_link_status:up", "INFO", "replication")
	})
}

// redisIntroduction gives a primary its slots, and has a node meet all before it, which is faster than gossip.
func (c *cluster) redisIntroduction(i int) [][]string {
	commands := [][]string{{"CLUSTER", "SET-CONFIG-EPOCH", strconv.Itoa(i + 1)}}
	if i < clusterNodes {
		first, next := i*hashslot.Count/clusterNodes, (i+1)*hashslot.Count/clusterNodes
		commands = append(commands, []string{"CLUSTER", "ADDSLOTSRANGE", strconv.Itoa(first), strconv.Itoa(next - 1)})
	}
	for _, other := range c.nodes[:i] {
		commands = append(commands, []string{"CLUSTER", "MEET", "127.0.0.1", strconv.Itoa(other.port), strconv.Itoa(other.peerPort)})
	}
	return commands
}

// says fails unless the reply to a command contains a text.
func (n *clusterNode) says(ctx context.Context, want string, command ...string) error {
	text, err := n.ask(ctx, command...)
	if err == nil && !strings.Contains(text, want) {
		return fmt.Errorf("%v does not say %s", command, want)
	}
	return err
}
