package comparison

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"time"

	"hyperkv/bench/internal/generator"
	"hyperkv/resp"
)

// A cluster is started processes that serve together, and whose CPU time counts together. Its zero value has
// none yet. Owned by one goroutine.
type cluster struct {
	// allProcessors leaves the number of processors to the nodes.
	allProcessors bool
	nodes         []*clusterNode
	target        generator.Target
	// generate puts load on the target.
	generate func(context.Context, generator.Target, generator.Workload) (generator.Result, error)
}

// A clusterNode keeps its ports and its directory from one life to the next.
type clusterNode struct {
	process
	name            string
	port, peerPort  int
	args, variables []string
}

const (
	clusterNodes = 3
	// Nodes listen below the ports that the kernel hands out, one of which might be taken while its node is down.
	nodePortMin, nodePortMax = 20_000, 32_000
	// clusterTimeout bounds the wait for a cluster to reach a state; then the comparison fails.
	clusterTimeout = 90 * time.Second
	clusterPoll    = 50 * time.Millisecond
	// A cluster rests when it takes less than restShare of a core, which is well above what heartbeats take,
	// and below a node that catches up. After restTimeout it is measured as it is.
	restShare   = 0.6
	restTimeout = 2 * time.Second
)

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// prepare gives the cluster nodes named a, b, c and so on, which do not run yet.
func (c *cluster) prepare(s Server, nodes int) error {
	var ports []int
	for port := nodePortMin + rand.N(nodePortMax-nodePortMin-1000); len(ports) < 2*nodes; port++ {
		if port > nodePortMax {
			return errors.New("no free ports for the nodes")
		}
		if l, err := net.Listen("tcp", loopback(port)); err == nil {
			l.Close()
			ports = append(ports, port)
		}
	}
	for i := range nodes {
		dir, err := s.newDir()
		if err != nil {
			return err
		}
		n := &clusterNode{name: string(rune('a' + i)), port: ports[2*i], peerPort: ports[2*i+1]}
		n.process = process{
			server: s, target: generator.Target{Network: "tcp", Address: loopback(n.port)},
			dir: dir, keep: true, output: &tail{}, patience: clusterTimeout,
		}
		if !c.allProcessors {
			n.variables = []string{oneProcessor}
		}
		c.nodes = append(c.nodes, n)
	}
	c.target, c.generate = c.nodes[0].target, generator.Run
	c.target.Cluster = nodes > 1
	return nil
}

// remove kills the nodes and removes their files.
func (c *cluster) remove() {
	for _, n := range c.nodes {
		n.kill()
		os.RemoveAll(n.dir)
	}
}

// oneProcessor is in the environment of every node, but with allProcessors.
const oneProcessor = "GOMAXPROCS=1"

// start starts a node, or starts it again, and waits until it answers PING.
func (n *clusterNode) start(ctx context.Context) error {
	err := n.spawn(n.args, n.variables...)
	if err == nil {
		err = n.greet(ctx, time.Now(), clusterTimeout)
	}
	if err != nil {
		return fmt.Errorf("start node %s: %w", n.name, err)
	}
	return nil
}

// ask sends one command and returns the text of its reply.
func (n *clusterNode) ask(ctx context.Context, command ...string) (string, error) {
	c, err := n.control(ctx)
	if err != nil {
		return "", err
	}
	defer c.Close()
	reply, err := c.Do(command...)
	if err != nil {
		return "", fmt.Errorf("%v: %w", command, err)
	}
	return reply.Text(), nil
}

// await waits until check has no complaint about any node.
func (c *cluster) await(ctx context.Context, check func(*clusterNode) error) error {
	for end := time.Now().Add(clusterTimeout); ; {
		var complaint error
		for _, n := range c.nodes {
			select {
			case <-n.exited:
				return fmt.Errorf("node %s has ended: %s", n.name, n.output)
			default:
			}
			if complaint != nil {
				continue
			}
			if err := check(n); err != nil {
				complaint = fmt.Errorf("node %s after %v: %w\n%s", n.name, clusterTimeout, err, n.output)
			}
		}
		if complaint == nil || time.Now().After(end) {
			return complaint
		}
		if err := generator.Sleep(ctx, clusterPoll); err != nil {
			return err
		}
	}
}

func (c *cluster) snapshot() snapshot {
	var pids []int
	for _, n := range c.nodes {
		pids = append(pids, n.pid)
	}
	return takeSnapshot(pids...)
}

// coreShare is how much of one core the server took between two readings.
func (s snapshot) coreShare(to snapshot) float64 {
	return (to.server - s.server).Seconds() / to.at.Sub(s.at).Seconds()
}

// rest waits until the nodes have done what a load has left them to do.
func (c *cluster) rest(ctx context.Context) {
	for range restTimeout / clusterPoll {
		from := c.snapshot()
		if generator.Sleep(ctx, clusterPoll) != nil || from.coreShare(c.snapshot()) < restShare {
			return
		}
	}
}

// measure runs a workload and reads the CPU time of all nodes from rest to rest, because a replica that
// falls behind has not saved any work. So the warm-up is a run of its own.
func (c *cluster) measure(ctx context.Context, w generator.Workload) (generator.Result, error) {
	warmup := w
	warmup.Duration, warmup.Warmup, warmup.Seed = w.Warmup, 0, 1<<32 // other keys than the run's
	w.Warmup = 0
	if _, err := c.generate(ctx, c.target, warmup); err != nil {
		return generator.Result{}, err
	}
	return c.measureFromRest(ctx, w)
}

// measureFromRest is measure without a warm-up.
func (c *cluster) measureFromRest(ctx context.Context, w generator.Workload) (generator.Result, error) {
	c.rest(ctx)
	from := c.snapshot()
	result, err := c.generate(ctx, c.target, w)
	if err != nil {
		return generator.Result{}, err
	}
	if result.Errors > 0 {
		return generator.Result{}, resp.Error(result.ErrorTexts[0].Text)
	}
	c.rest(ctx)
	charge(&result, from, c.snapshot())
	result.Series = nil // a few seconds, told by the medians
	return result, ctx.Err()
}
