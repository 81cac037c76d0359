package comparison

import (
	"context"
	"fmt"

	"hyperkv/bench/internal/generator"
)

// Promise is one line of a profile: at this rate the server must answer this
// fast. A scenario has 0 for both.
type Promise struct {
	Name      string  `json:"name"`
	Rate      float64 `json:"required_rate"`
	P99Micros float64 `json:"required_p99_us"`
	ops       []generator.Op
}

// standardProfile holds the figures the product was announced with.
func standardProfile() []Promise {
	return []Promise{
		{"SET", 100_000, 1000, []generator.Op{generator.MustOp("set", 1)}},
		{"GET", 200_000, 500, []generator.Op{generator.MustOp("get", 1)}},
		{"70 % GET, 30 % SET", 150_000, 1000, []generator.Op{generator.MustOp("get", 70), generator.MustOp("set", 30)}},
	}
}

// ProfileResult is how a promise was kept.
type ProfileResult struct {
	Promise
	// Offered is the open-loop run at the required rate: it decides. Fastest
	// is a closed-loop run that shows how much more there is. A scenario has
	// one closed-loop run, which is both.
	Offered generator.Result `json:"offered"`
	Fastest generator.Result `json:"fastest"`
	Verdict Verdict          `json:"verdict"`
}

const (
	// ProfilePipeline is the most requests in flight per connection: a service
	// at these rates talks through pipelining clients.
	ProfilePipeline = 16
	// headroom is offered beyond the required rate, so that rounding at the
	// edges of the window cannot fail a server that kept up.
	headroom = 1.01
)

// Profile runs the seed profile. The rate is offered in an open loop, so a p99
// that is met is met by every request that was due and not only by those a
// slow server let through. The scenarios follow the promises.
func Profile(ctx context.Context, target generator.Target, plan Plan) ([]ProfileResult, error) {
	return profile(ctx, target, plan, false)
}

func profile(ctx context.Context, target generator.Target, plan Plan, own bool) ([]ProfileResult, error) {
	plan = plan.withDefaults()
	filling := plan.workload("fill", generator.MustOp("set", 1), generator.FillPipeline)
	filling.Requests, filling.Duration, filling.Warmup, filling.Keys.Pattern = int64(plan.Keys), 0, 0, generator.Sequential
	if _, err := generator.Run(ctx, target, filling); err != nil {
		return nil, fmt.Errorf("fill: %w", err)
	}
	var results []ProfileResult
	for _, promise := range standardProfile() {
		w := plan.workload(promise.Name, generator.Op{}, ProfilePipeline)
		w.Ops = promise.ops
		fastest, err := generator.Run(ctx, target, w)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", promise.Name, err)
		}
		w.Rate = promise.Rate * headroom
		offered, err := generator.Run(ctx, target, w)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", promise.Name, err)
		}
		kept := offered.Errors == 0 && offered.Unsent == 0 && offered.Rate >= promise.Rate && offered.Latency.P99 < promise.P99Micros
		results = append(results, ProfileResult{promise, offered, fastest, verdict(kept)})
		plan.Progress("%-20s %.0f/s offered: p99 %.3f ms; fastest %.0f/s", promise.Name, w.Rate, offered.Latency.P99/1000, fastest.Rate)
	}
	for _, s := range seedScenarios() {
		r, err := s.run(ctx, target, plan, own)
		if err != nil {
			return nil, err
		}
		results = append(results, r)
		plan.Progress("%-26s %.0f/s: %s", s.name, r.Fastest.Rate, r.Verdict)
	}
	return results, nil
}

// ProfileOwn starts a server of its own for the profile.
func ProfileOwn(ctx context.Context, plan Plan) ([]ProfileResult, error) {
	p, err := start(ctx, plan.Subject)
	if err != nil {
		return nil, err
	}
	defer p.stop()
	return profile(ctx, p.target, plan, true)
}

// MemoryOnly weighs the servers and measures nothing else.
func MemoryOnly(ctx context.Context, plan Plan) (*Comparison, error) {
	plan.Sections = []Section{SectionMemory}
	return Compare(ctx, plan)
}
