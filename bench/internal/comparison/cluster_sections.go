package comparison

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"hyperkv/bench/internal/generator"
)

// ClusterSections measure three nodes on this machine: what writes, reads and doing nothing cost them, and,
// in cluster_pauses.go, how long a client waits when one of them goes.
var ClusterSections = []Section{SectionClusterSet, SectionClusterGet, SectionClusterSync, SectionClusterIdle, SectionClusterKill, SectionClusterRestart}

// ClusterFigures are what the ClusterSections have measured, in their order.
type ClusterFigures struct {
	Set     []SpeedCase  `json:"set,omitempty"`
	Get     []SpeedCase  `json:"get,omitempty"`
	Sync    []SpeedCase  `json:"sync,omitempty"`
	Idle    []IdleFigure `json:"idle,omitempty"`
	Killed  []PauseRow   `json:"killed,omitempty"`
	Planned []PauseRow   `json:"planned,omitempty"`

	EtcdVersion string `json:"etcd_version,omitempty"`
}

// An IdleFigure is the share of a core that a node takes without clients.
type IdleFigure struct {
	Node   string    `json:"node"`
	Rounds []float64 `json:"core_shares"`
}

// A contender is a cluster that can be started for a comparison.
type contender struct {
	name  string
	start func(*cluster) error
}

// The names of contenders; the last two follow that of a peer.
const (
	ownCluster   = "HyperKV cluster"
	ownForwarded = "HyperKV cluster, forwarded"
	ownOneLeader = "HyperKV cluster, one leader"
	// OwnSingle is one HyperKV outside a cluster, the baseline of a cluster's reads.
	OwnSingle = "single HyperKV"
	// EtcdCluster is the baseline of synced writes.
	EtcdCluster = "etcd"
	// WithoutLog marks a peer's cluster that has one replica per primary and no AOF.
	WithoutLog = " cluster, no log"
	// withLog marks a peer's cluster that keeps what HyperKV keeps: three copies, each with an AOF.
	withLog = " cluster, 2 replicas, everysec"
)

// IdleShards is the number of shards of the cluster whose idle CPU time is measured.
const IdleShards = 16

func compareCluster(ctx context.Context, plan Plan, section Section, r *Comparison) (err error) {
	if plan.Subject.Brand != HyperKV {
		if note := "The cluster's sections need HyperKV as the subject."; !slices.Contains(r.Notes, note) {
			r.Notes = append(r.Notes, note)
		}
		return nil
	}
	switch f := &r.Cluster; section {
	case SectionClusterSet:
		f.Set, err = compareClusterWrites(ctx, plan)
	case SectionClusterGet:
		f.Get, err = compareClusterReads(ctx, plan)
	case SectionClusterSync:
		f.Sync, f.EtcdVersion, err = compareSyncedWrites(ctx, plan)
	case SectionClusterIdle:
		f.Idle, err = measureIdleNodes(ctx, plan)
	case SectionClusterKill:
		f.Killed, err = measureKills(ctx, plan)
	case SectionClusterRestart:
		f.Planned, err = measureHandovers(ctx, plan)
	}
	return err
}

func compareClusterWrites(ctx context.Context, plan Plan) ([]SpeedCase, error) {
	contenders := []contender{
		{ownCluster, func(c *cluster) error { return c.startHyperKV(ctx, plan.Subject) }},
		{ownForwarded, func(c *cluster) error {
			err := c.startHyperKV(ctx, plan.Subject)
			c.target.Cluster = false // the first node gets all commands, and forwards about two of three
			return err
		}},
	}
	for _, peer := range plan.Peers {
		if peer.Brand != HyperKV {
			contenders = append(contenders,
				contender{peer.Name + WithoutLog, func(c *cluster) error { return c.startRedis(ctx, peer, "", 1) }},
				contender{peer.Name + withLog, func(c *cluster) error { return c.startRedis(ctx, peer, "everysec", clusterNodes-1) }})
		}
	}
	return contest{contenders: contenders, cases: named([]SpeedCase{{Op: "set", Pipeline: 16}}), filled: true}.run(ctx, plan)
}

func compareClusterReads(ctx context.Context, plan Plan) ([]SpeedCase, error) {
	contenders := []contender{
		{ownCluster, func(c *cluster) error { return c.startHyperKV(ctx, plan.Subject) }},
		{ownOneLeader, func(c *cluster) error {
			if err := c.startHyperKV(ctx, plan.Subject); err != nil {
				return err
			}
			return c.transfer(ctx, c.nodes[0])
		}},
		{OwnSingle, func(c *cluster) error { return c.startSingle(ctx, plan.Subject) }},
	}
	return contest{contenders: contenders, cases: named([]SpeedCase{{Op: "get", Pipeline: 16}}), filled: true}.run(ctx, plan)
}

// compareSyncedWrites begins with empty stores, since etcd would take minutes to fill.
func compareSyncedWrites(ctx context.Context, plan Plan) (cases []SpeedCase, etcdVersion string, err error) {
	contenders := []contender{{ownCluster, func(c *cluster) error { return c.startHyperKV(ctx, plan.Subject, "--aof-fsync-policy", "always") }}}
	if plan.Etcd != "" {
		contenders = append(contenders, contender{EtcdCluster, func(c *cluster) (err error) {
			etcdVersion, err = c.startEtcd(ctx, Server{Name: EtcdCluster, Path: plan.Etcd, Dir: plan.Dir})
			return err
		}})
	}
	cases = []SpeedCase{{Name: "synced SET, pipeline 1", Op: "set", Pipeline: 1}, {Name: "synced SET, pipeline 16", Op: "set", Pipeline: 16}}
	cases, err = contest{contenders: contenders, cases: cases}.run(ctx, plan)
	return cases, etcdVersion, err
}

// A contest is takeTurns for clusters. Only one of them exists at a time, because an idle one takes CPU too.
type contest struct {
	contenders []contender
	cases      []SpeedCase
	filled     bool // all keys are written first
}

func (t contest) run(ctx context.Context, plan Plan) ([]SpeedCase, error) {
	for i := range t.cases {
		for _, who := range t.contenders {
			t.cases[i].Figures = append(t.cases[i].Figures, SpeedFigure{Server: who.name})
		}
	}
	for round := range plan.Rounds {
		for i := range t.contenders {
			who := t.contenders[(round+i)%len(t.contenders)]
			if err := t.turn(ctx, plan, who, round); err != nil {
				return nil, fmt.Errorf("%s: %w", who.name, err)
			}
		}
	}
	return t.cases, nil
}

func (t contest) turn(ctx context.Context, plan Plan, who contender, round int) error {
	c := new(cluster)
	defer c.remove()
	if err := who.start(c); err != nil {
		return err
	}
	if t.filled {
		if err := generator.Fill(ctx, c.target, plan.workload("fill", generator.MustOp("set", 1), clusterFillPipeline)); err != nil {
			return err
		}
	}
	for _, sc := range t.cases {
		result, err := c.measure(ctx, plan.workload(sc.Name, generator.MustOp(sc.Op, 1), sc.Pipeline))
		if err != nil {
			return fmt.Errorf("%s: %w", sc.Name, err)
		}
		plan.Progress("round %d/%d  %-24s %-28s %10.0f/s  p99 %.3f ms  nodes %.2f µs/request",
			round+1, plan.Rounds, sc.Name, who.name, result.Rate, result.Latency.P99/1000, result.ServerMicros)
		figure := FigureOf(sc, who.name)
		figure.Rounds = append(figure.Rounds, result)
		figure.reduce()
	}
	return nil
}

// clusterFillPipeline is long, because this fill is not measured.
const clusterFillPipeline = 64

// measureIdleNodes has no figures where CPU time cannot be read.
func measureIdleNodes(ctx context.Context, plan Plan) ([]IdleFigure, error) {
	if takeSnapshot().err != nil {
		return nil, nil
	}
	c := new(cluster)
	defer c.remove()
	if err := c.startHyperKV(ctx, plan.Subject, "--cluster-shards", strconv.Itoa(IdleShards)); err != nil {
		return nil, err
	}
	if err := generator.Sleep(ctx, plan.settle); err != nil {
		return nil, err
	}
	figures := make([]IdleFigure, len(c.nodes))
	for round := range plan.Rounds {
		var from []snapshot
		for _, n := range c.nodes {
			from = append(from, takeSnapshot(n.pid))
		}
		if err := generator.Sleep(ctx, plan.Duration); err != nil {
			return nil, err
		}
		for i, n := range c.nodes {
			to := takeSnapshot(n.pid)
			if err := cmp.Or(from[i].err, to.err); err != nil {
				return nil, fmt.Errorf("node %s: %w", n.name, err)
			}
			share := from[i].coreShare(to)
			plan.Progress("round %d/%d  idle node %s: %.1f %% of a core", round+1, plan.Rounds, n.name, share*100)
			figures[i] = IdleFigure{n.name, append(figures[i].Rounds, share)}
		}
	}
	return figures, nil
}
