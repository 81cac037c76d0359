package comparison

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/loads"
)

// A loadRunner puts the loads of a sweep on one server, and builds their datasets as seldom as it can. Owned by one goroutine.
type loadRunner struct {
	process *process // of a cluster, the first node
	cluster *cluster // nil for a single server
	plan    Plan

	load  loads.Load
	ops   []generator.Op
	conns generator.ConnPool // of the load
	// untouched is the dataset that the server has, if no load has changed it.
	untouched *loads.Dataset
}

const (
	// addedSpread is from how many times more numbers than it adds a load draws them, so that hardly any comes twice.
	addedSpread = 10_000
	// buildBytes is about how much one connection has in flight while it builds a dataset.
	buildBytes = 64 << 10
	// firstTurnSeed lies above the seeds of the warm-up. A turn that repeated earlier requests might change nothing.
	firstTurnSeed = 1000
)

// start starts the server. stop is due after an error too.
func (r *loadRunner) start(ctx context.Context, server Server, settings loads.Server) (err error) {
	if settings.Cluster {
		if r.cluster = (&cluster{allProcessors: true}); server.Brand == HyperKV {
			err = r.cluster.startHyperKV(ctx, server)
		} else {
			err = r.cluster.startRedis(ctx, server, settings.Fsync, clusterNodes-1)
		}
		if err == nil {
			r.process = &r.cluster.nodes[0].process
		}
		return err
	}
	server.logPolicy, server.replicated = settings.Fsync, settings.Replica
	if server.Brand == HyperKV {
		server.Args = append([]string{"--worker-threads", strconv.Itoa(cmp.Or(settings.Shards, SweepShards))}, server.Args...)
	}
	if r.process, err = start(ctx, server); err == nil {
		r.process.target.Protocol = 2 // HELLO has the server accept each connection before the turn begins
	}
	return err
}

func (r *loadRunner) stop() {
	r.conns.Close()
	if r.process.kill(); r.cluster != nil {
		r.cluster.remove()
	}
}

func (r *loadRunner) measure(ctx context.Context, w generator.Workload) (generator.Result, error) {
	if r.cluster == nil {
		return measure(ctx, r.process, w)
	}
	w.Connections = max(w.Connections, clusterNodes)
	return r.cluster.measureFromRest(ctx, w)
}

// begin makes a load the one that turn runs.
func (r *loadRunner) begin(ctx context.Context, l loads.Load) error {
	l.Dataset = l.Dataset.Scaled(float64(r.plan.Keys) / SweepKeyspace)
	l.Connections = cmp.Or(l.Connections, r.plan.Connections)
	r.load, r.ops = l, nil
	r.conns.Close()
	if err := r.build(ctx); err != nil {
		return err
	}
	for _, command := range l.Commands {
		op, err := generator.Template(command, 1)
		if at := slices.Index(op.Args, loads.Dump); at >= 0 {
			op.Args[at], err = r.ask(ctx, "DUMP", loads.FirstKey)
		}
		if err != nil {
			return err
		}
		r.ops = append(r.ops, op)
	}
	return nil
}

func (r *loadRunner) ask(ctx context.Context, args ...string) (string, error) {
	c, err := r.process.control(ctx)
	if err != nil {
		return "", err
	}
	defer c.Close()
	reply, err := c.Do(args...)
	return reply.Text(), err
}

// build gives the server the dataset with which the load begins. One connection sends it, so all servers get the same order.
func (r *loadRunner) build(ctx context.Context) error {
	d := r.load.Dataset
	if r.load.Kind == loads.Adds {
		d = loads.Dataset{}
	}
	if reflect.DeepEqual(r.untouched, &d) {
		return nil
	}
	r.untouched = nil
	if _, err := r.ask(ctx, "FLUSHALL", "SYNC"); err != nil {
		return err
	}
	for _, step := range []struct {
		commands    []string
		keys, items int
	}{{d.First, d.Keys, 1}, {d.PerItem, d.Keys, d.Items}, {d.PerKey, d.Keys, 1}, {d.Once, 1, 1}} {
		for _, command := range step.commands {
			op, err := generator.Template(command, 1)
			if err != nil {
				return err
			}
			w := r.workload(generator.Sequential, step.keys, step.items, op)
			w.Connections, w.Pipeline, w.Requests = 1, 1+buildBytes/(len(command)+w.DataMax), int64(w.Keys.Count)
			if r.cluster != nil { // the leaders take their keys at different speeds
				w.Requests *= clusterNodes
			}
			if _, err := r.measure(ctx, w); err != nil {
				return err
			}
		}
	}
	r.untouched = &d
	return nil
}

func (r *loadRunner) workload(pattern generator.Pattern, keys, items int, ops ...generator.Op) generator.Workload {
	bytes, spread := cmp.Or(r.load.Dataset.ValueBytes, ValueBytes), r.load.Dataset.SpreadBytes
	return generator.Workload{Name: r.load.Name, Ops: ops, InOrder: len(ops) > 1, DataMin: bytes - spread, DataMax: bytes + spread,
		Keys: generator.Keys{Pattern: pattern, Count: uint64(keys) * uint64(items)}, ItemsPerKey: items}
}

// bounded returns a size for a turn that gives each connection a pipeline, and for which the dataset is enough.
func (r *loadRunner) bounded(requests int64) int64 {
	l := &r.load
	requests = max(requests, int64(l.Connections*l.Pipeline))
	switch l.Kind {
	case loads.Adds, loads.UsesItems:
		return min(requests, int64(l.Dataset.Keys*l.Dataset.Items))
	case loads.UsesKeys:
		return min(requests, int64(l.Dataset.Keys))
	}
	return requests
}

// warmUp begins a load, and runs ever longer turns until it knows about how many requests the server takes in a second.
func (r *loadRunner) warmUp(ctx context.Context, l loads.Load) (rate float64, err error) {
	if err := r.begin(ctx, l); err != nil {
		return 0, err
	}
	requests := r.bounded(0)
	if l.Kind == loads.UsesItems || l.Kind == loads.UsesKeys { // each further turn would cost a dataset
		result, err := r.turn(ctx, r.bounded(8*requests), 2)
		return result.Rate, err
	}
	for seed, longTurns := uint64(2), 0; longTurns < 2; seed++ { // one turn may only be long because of a stall
		result, err := r.turn(ctx, requests, seed)
		if rate = max(rate, result.Rate); err != nil || r.bounded(requests+1) == requests {
			return rate, err
		}
		if result.Seconds >= r.plan.Duration.Seconds()/4 {
			longTurns++
		} else {
			requests = r.bounded(4 * requests)
		}
	}
	return rate, nil
}

// turn sends so many requests. The Result counts a request of several commands once.
func (r *loadRunner) turn(ctx context.Context, requests int64, seed uint64) (generator.Result, error) {
	l := &r.load
	pattern, keys, items := generator.Uniform, l.Dataset.Keys, l.Dataset.Items
	switch {
	case l.Kind == loads.Adds && items > 1:
		items *= addedSpread
	case l.Kind == loads.Adds:
		keys *= addedSpread
	case l.Kind == loads.UsesItems:
		pattern = generator.Sequential
	case l.Kind == loads.UsesKeys:
		pattern, items = generator.Sequential, 1
	}
	if l.Kind != loads.Changes {
		if err := r.build(ctx); err != nil {
			return generator.Result{}, err
		}
	}
	if l.Kind != loads.Reads {
		r.untouched = nil
	}
	w, commands := r.workload(pattern, keys, items, r.ops...), len(r.ops)
	w.Connections, w.Pipeline, w.Requests, w.Seed = l.Connections, l.Pipeline*commands, requests*int64(commands), seed
	w.Conns, w.WaitsForReplica, w.Rate = &r.conns, l.Server.Replica, l.Rate
	if l.Reconnects {
		return measureReconnects(ctx, r.process, w)
	}
	result, err := r.measure(ctx, w)
	result.Requests, result.Rate, result.ServerMicros = result.Requests/int64(commands), result.Rate/float64(commands), result.ServerMicros*float64(commands)
	return result, err
}

// measureReconnects charges a server for requests that each come on a connection of their own.
func measureReconnects(ctx context.Context, p *process, w generator.Workload) (generator.Result, error) {
	from := takeSnapshot(p.pid)
	result, err := generator.RunReconnecting(ctx, p.target, w)
	if err != nil {
		return generator.Result{}, fmt.Errorf("%s on %s: %w", w.Name, p.server.Name, err)
	}
	charge(&result, from, takeSnapshot(p.pid))
	return result, nil
}
