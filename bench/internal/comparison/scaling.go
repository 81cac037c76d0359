package comparison

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

// Scaling is the subject's speed on more and more cores.
//
// For each number of cores, three arrangements take turns on the same cores under the same load:
// one server with unpinned loops, one with pinned loops, and as many independent servers of one
// core each. The independent servers share nothing but the hardware, so their sum is what perfect
// scaling would reach on this machine.
type Scaling struct {
	// Cores and CPUs are the physical cores that could be used, and their hardware threads.
	Cores int          `json:"physical_cores"`
	CPUs  int          `json:"cpus"`
	Rows  []ScalingRow `json:"rows"`
}

// ScalingRow is one case on one number of cores.
type ScalingRow struct {
	Name        string          `json:"name"`
	Cores       int             `json:"cores"`
	LoadThreads int             `json:"generator_threads"`
	Figures     []ScalingFigure `json:"figures"`
}

// ScalingFigure holds the medians of one arrangement, which Server names.
type ScalingFigure struct {
	SpeedFigure
	// Void says why the figure does not count; empty if it counts.
	Void string `json:"void,omitempty"`
}

// The arrangements of servers on cores.
const (
	unpinned = "unpinned"
	pinned   = "pinned"
	// Independent is one server for each core, the baseline of scaling.
	Independent = "independent"
)

// Arrangements lists the arrangements in the order of a row's figures.
var Arrangements = []string{unpinned, pinned, Independent}

const voidSaturated = "the load generator was saturated"

// scalingCases are for one server with so many keys.
func scalingCases(keys uint64, replicated bool) []commandCase {
	if replicated {
		return []commandCase{replicatedCase(keys)}
	}
	limiter := scriptCases(keys)[1] // a script that reads and writes, on keys of all shards
	return []commandCase{
		overKeys("GET", generator.BuiltinTemplate("get"), keys, filling(keys)),
		overKeys("SET", generator.BuiltinTemplate("set"), keys),
		overKeys("MGET of 10 keys", generator.BuiltinTemplate("mget"), keys),
		overKeys("MSET of 10 keys", generator.BuiltinTemplate("mset"), keys),
		limiter,
	}
}

func compareScaling(ctx context.Context, plan Plan, r *Comparison) error {
	note := func(format string, args ...any) { r.Notes = append(r.Notes, fmt.Sprintf(format, args...)) }
	if plan.Subject.Brand != HyperKV {
		note("Scaling over cores needs HyperKV as the subject.")
		return nil
	}
	machine := plan.machine
	if machine == nil {
		all, err := machineTopology()
		if err != nil {
			note("Scaling over cores was left out: %v.", err)
			return nil
		}
		if machine = all.limited(runtime.GOMAXPROCS(0)); machine.cpus() < all.cpus() {
			note("Scaling uses %d of %d CPUs, because a CPU quota or GOMAXPROCS allows no more.", machine.cpus(), all.cpus())
		}
	}
	r.Scaling = &Scaling{Cores: len(machine), CPUs: machine.cpus()}
	r.Notes = append(r.Notes, scalingLimits(machine)...)
	for _, cores := range machine.steps() {
		for _, replicated := range []bool{false, true} {
			where, ok := machine.place(cores, replicated)
			if !ok {
				continue
			}
			rows, err := scaleTo(ctx, plan, where)
			if err != nil {
				return fmt.Errorf("on %s: %w", numfmt.Cores(cores), err)
			}
			r.Scaling.Rows = append(r.Scaling.Rows, rows...)
		}
	}
	return nil
}

// scalingLimits say where the curves end on a machine, and why.
func scalingLimits(machine cpuTopology) []string {
	steps := machine.steps()
	if len(steps) == 0 {
		return []string{"Scaling over cores was left out: the server and the load need a physical core each, and there is only one."}
	}
	notes := []string{fmt.Sprintf("Scaling ends at %s of %d: the load needs other physical cores, with a CPU for each core of the server.",
		numfmt.Cores(slices.Max(steps)), len(machine))}
	if len(steps) == 1 {
		notes[0] += " A single point shows no scaling; a curve needs at least 4 cores."
	}
	for _, cores := range steps {
		if _, ok := machine.place(cores, true); !ok {
			return append(notes, fmt.Sprintf("Scaling with a replica is left out from %s on: the replica needs as many cores again.", numfmt.Cores(cores)))
		}
	}
	return notes
}

// scaleTo lets the arrangements take turns on one placement, and returns a row for each case.
func scaleTo(ctx context.Context, plan Plan, where placement) ([]ScalingRow, error) {
	var rows []ScalingRow
	for _, c := range scalingCases(plan.Keys, len(where.replica) > 0) {
		row := ScalingRow{Name: c.name, Cores: len(where.server), LoadThreads: len(where.load)}
		for _, name := range Arrangements {
			row.Figures = append(row.Figures, ScalingFigure{SpeedFigure: SpeedFigure{Server: name}})
		}
		rows = append(rows, row)
	}
	for round := range plan.Rounds {
		for turn := range Arrangements {
			at := (round + turn) % len(Arrangements)
			if rows[0].Figures[at].Void != "" {
				continue
			}
			results, err := runArrangement(ctx, plan, Arrangements[at], where)
			void := voidReason(Arrangements[at], err)
			if err != nil && void == "" {
				return nil, fmt.Errorf("%s: %w", Arrangements[at], err)
			}
			for i := range rows {
				rows[i].Figures[at].Void = void
			}
			for i, result := range results {
				plan.Progress("round %d/%d  %-9s %-40s %-12s %10.0f/s  p99 %.3f ms  generator %s", round+1, plan.Rounds,
					numfmt.Cores(rows[i].Cores), rows[i].Name, Arrangements[at], result.Rate, result.Latency.P99/1000, numfmt.Percent(result.Generator.Wanted))
				rows[i].Figures[at].Rounds = append(rows[i].Figures[at].Rounds, result)
			}
		}
	}
	for _, row := range rows {
		for i := range row.Figures {
			row.Figures[i].reduce()
		}
	}
	return rows, nil
}

// reduce takes the medians of the rounds. A saturated generator voids the figure.
func (f *ScalingFigure) reduce() {
	f.SpeedFigure.reduce()
	if f.Void == "" && f.Saturated {
		f.Void = voidSaturated
	}
}

// voidReason says why an error voids the figures of an arrangement. It is empty for an error that ends the comparison.
func voidReason(arrangement string, err error) string {
	if errors.Is(err, errResynced) {
		return errResynced.Error()
	}
	if arrangement != pinned || !errors.Is(err, errEnded) {
		return ""
	}
	// The unpinned server has started before, and differs only in the setting.
	_, said, _ := strings.Cut(err.Error(), errEnded.Error()+": ")
	lines := strings.Split(said, "\n")
	at := max(slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, "affinity") }), 0)
	return "the server refused cpu_affinity: " + strings.TrimSpace(lines[at])
}

// plansOf returns a plan for each server of an arrangement. Together the servers of any arrangement
// have the same cores, keys, connections and generator threads.
func (plan Plan) plansOf(arrangement string, where placement) (plans []Plan) {
	parts := []placement{where}
	if arrangement == Independent {
		parts = where.split()
	}
	for _, part := range parts {
		p := plan
		p.Keys = max(plan.Keys/uint64(len(parts)), 1)
		p.Threads, p.loadCPUs = len(part.load), part.load
		p.Connections = max(plan.Connections*len(part.server), p.Threads)
		p.Subject.cpus, p.Subject.replicaCPUs, p.Subject.replicated = part.server, part.replica, len(part.replica) > 0
		p.Subject.Args = append(slices.Clone(plan.Subject.Args), "--worker-threads", strconv.Itoa(len(part.server)))
		if arrangement == pinned {
			p.Subject.Args = append(p.Subject.Args, "--cpu-affinity=yes")
		}
		plans = append(plans, p)
	}
	return plans
}

// runArrangement starts the servers of an arrangement and runs each case on all of them at once.
func runArrangement(ctx context.Context, plan Plan, arrangement string, where placement) (results []generator.Result, err error) {
	plans := plan.plansOf(arrangement, where)
	var servers []Server
	for _, p := range plans {
		servers = append(servers, p.Subject)
	}
	f, err := startFleet(ctx, servers)
	if err != nil {
		return nil, err
	}
	defer f.stop()
	var pids []int
	for _, p := range f {
		pids = append(pids, p.pids()...)
	}
	for _, c := range scalingCases(plans[0].Keys, len(where.replica) > 0) {
		if err := f.atOnce(func(i int) error { return plans[i].setUp(ctx, f[i], c) }); err != nil {
			return nil, err
		}
		parts := make([]generator.Result, len(f))
		from := takeSnapshot(pids...)
		err := f.atOnce(func(i int) (err error) {
			parts[i], err = plans[i].measureCase(ctx, f[i], c)
			return err
		})
		if err != nil {
			return nil, err
		}
		sum := generator.SumResults(parts)
		sum.Foreign = from.foreign(takeSnapshot(pids...))
		results = append(results, sum)
	}
	return results, nil
}

// atOnce calls do for all servers at the same time, and returns the first server's error.
func (f fleet) atOnce(do func(i int) error) error {
	errs := make([]error, len(f))
	var group sync.WaitGroup
	for i := range f {
		group.Go(func() { errs[i] = do(i) })
	}
	group.Wait()
	return cmp.Or(errs...)
}
