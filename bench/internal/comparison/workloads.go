package comparison

import (
	"context"
	"fmt"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

// MixedBytesMin and MixedBytesMax bound the values of the case with mixed sizes.
const MixedBytesMin, MixedBytesMax = 16, 2048

// overKeys is a command in pipelines of 16, on keys drawn from so many.
func overKeys(name, command string, keys uint64, setup ...setupStep) commandCase {
	return commandCase{name: name + ", pipeline 16", command: command, pipeline: 16, drawn: keys, setup: setup}
}

// filling writes so many keys.
func filling(keys uint64) setupStep { return setupStep{generator.BuiltinTemplate("set"), int64(keys)} }

// applicationCases are loads that the plain tests of a benchmark leave out.
func applicationCases(plan Plan) []commandCase {
	crowd := max(plan.idle/10, 1)
	crowded := func(name, op string) commandCase {
		return commandCase{
			name: fmt.Sprintf("%s, %s connections, pipeline 1", name, numfmt.Thousands(float64(crowd))), command: generator.BuiltinTemplate(op),
			pipeline: 1, drawn: plan.Keys, connections: crowd,
		}
	}
	transaction := overKeys("MULTI of a GET and a SET", "MULTI", plan.Keys, filling(plan.Keys))
	transaction.then, transaction.inOrder = []string{generator.BuiltinTemplate("get"), generator.BuiltinTemplate("set"), "EXEC"}, true

	mixed := overKeys("mixed sizes with TTLs", generator.BuiltinTemplate("get"), max(plan.Keys/10, 1), setupStep{"FLUSHALL", 1})
	mixed.then = []string{generator.BuiltinTemplate("get"), generator.BuiltinTemplate("set") + " EX 3600", generator.BuiltinTemplate("set") + " PX 100"}
	mixed.dataMin, mixed.dataMax = MixedBytesMin, MixedBytesMax
	return []commandCase{transaction, crowded("GET", "get"), crowded("SET", "set"), mixed}
}

// replicatedCase is for servers that have a replica.
func replicatedCase(keys uint64) commandCase {
	return overKeys("SET with a replica", generator.BuiltinTemplate("set"), keys, filling(keys))
}

// compareWorkloads runs the applicationCases, writes with a replica, and servers with their default settings.
func compareWorkloads(ctx context.Context, plan Plan, r *Comparison) error {
	for _, part := range []struct {
		plan  Plan
		cases []commandCase
	}{
		{plan, applicationCases(plan)},
		{plan.withEach(func(s *Server) { s.replicated = true }), []commandCase{replicatedCase(plan.Keys)}},
		{plan.withEach(func(s *Server) { s.defaults = true }), []commandCase{
			overKeys("GET, default settings", generator.BuiltinTemplate("get"), plan.Keys, filling(plan.Keys)),
			overKeys("SET, default settings", generator.BuiltinTemplate("set"), plan.Keys),
		}},
	} {
		rows, err := takeCases(ctx, part.plan, part.cases)
		if err != nil {
			return err
		}
		r.Workloads = append(r.Workloads, rows...)
	}
	return nil
}
