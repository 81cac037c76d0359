package comparison

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"hyperkv/bench/internal/generator"
)

// scenario is a line of the seed profile that promises no figure, only that every request succeeds.
// Each connection waits for one reply before it sends the next request.
type scenario struct {
	name        string
	connections int
	ops         []generator.Op
	prefix      string // of its keys
	keys        uint64 // 0 is the plan's keyspace, which is filled already
	valueBytes  int
	// full puts it on a server of its own that has reached its limit, where every key is a new one.
	full bool
}

const (
	// newKeys are more than any run writes.
	newKeys = 1_000_000_000
	// cachedValueBytes is the size of the values in a full server.
	cachedValueBytes = 1000
)

func seedScenarios() []scenario {
	set, get, exists := generator.MustOp("set", 1), generator.MustOp("get", 1), generator.MustOp("exists", 1)
	setFor := func(seconds string) generator.Op {
		return generator.Op{Name: "set ex", Weight: 1, Args: strings.Fields("SET __key__ __data__ EX " + seconds)}
	}
	ttl := generator.Op{Name: "ttl", Weight: 1, Args: []string{"TTL", generator.PlaceKey}}
	return []scenario{
		{name: "SET with expiry, TTL", connections: 1, ops: []generator.Op{setFor("10"), ttl}, prefix: "key:ttl:", keys: 5000},
		{name: "SET, 10 clients", connections: 10, ops: []generator.Op{set}},
		{name: "GET, 10 clients", connections: 10, ops: []generator.Op{get}},
		{name: "2 GET, 1 SET, 10 clients", connections: 10, ops: []generator.Op{generator.MustOp("get", 2), set}},
		{name: "eviction, values of 1 kB", connections: 1, ops: []generator.Op{set}, prefix: "new:", keys: newKeys, valueBytes: cachedValueBytes, full: true},
		{name: "values of 10 KiB", connections: 1, ops: []generator.Op{set, get}, prefix: "key:big:", keys: 1000, valueBytes: 10 << 10},
		{name: "memory pressure", connections: 1, ops: []generator.Op{set}, prefix: "new:", keys: newKeys, full: true},
		{name: "four commands, 50 clients", connections: 50, ops: []generator.Op{set, get, setFor("60"), exists}, prefix: "key:mix:", keys: 25_000},
	}
}

func (s scenario) workload(plan Plan) generator.Workload {
	w := plan.workload(s.name, generator.Op{}, 1)
	w.Ops, w.Connections = s.ops, s.connections
	if s.keys > 0 {
		w.Keys = generator.Keys{Prefix: s.prefix, Count: s.keys}
	}
	if s.valueBytes > 0 {
		w.DataMin, w.DataMax = s.valueBytes, s.valueBytes
	}
	if s.full {
		w.Keys.Pattern = generator.Sequential
	}
	return w
}

// run measures the scenario. Those of a full server are left out unless own says that the profile starts
// its servers: a limit would evict the data of whoever runs the target.
func (s scenario) run(ctx context.Context, target generator.Target, plan Plan, own bool) (ProfileResult, error) {
	w := s.workload(plan)
	result := generator.Result{Name: s.name}
	var err error
	switch {
	case !s.full:
		if s.keys > 0 {
			err = generator.Fill(ctx, target, w)
		}
		if err == nil {
			result, err = generator.Run(ctx, target, w)
		}
	case own:
		result, err = runOnFull(ctx, plan, w)
	}
	if err != nil {
		return ProfileResult{}, fmt.Errorf("%s: %w", s.name, err)
	}
	r := ProfileResult{Promise{Name: s.name}, result, result, verdict(result.Errors == 0)}
	if s.full && result.Evicted == 0 && r.Verdict == Pass {
		r.Verdict = NotMeasured
	}
	return r, nil
}

// runOnFull starts a cache, writes more than it holds, and then runs the workload.
func runOnFull(ctx context.Context, plan Plan, w generator.Workload) (generator.Result, error) {
	limit, cache := plan.cacheBytesMin, plan.Subject
	cache.Args = append([]string{"--maxmemory", strconv.FormatInt(limit, 10), "--maxmemory-policy", "allkeys-lru"}, cache.Args...)
	p, err := start(ctx, cache)
	if err != nil {
		return generator.Result{}, err
	}
	defer p.stop()
	old := generator.Workload{Connections: 1, Keys: generator.Keys{Count: uint64(limit / cachedValueBytes)}, DataMin: cachedValueBytes, DataMax: cachedValueBytes}
	if err := generator.Fill(ctx, p.target, old); err != nil {
		return generator.Result{}, err
	}
	return measureEvictions(ctx, p, w)
}
