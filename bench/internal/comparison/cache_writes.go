package comparison

import (
	"context"
	"fmt"

	"hyperkv/bench/internal/generator"
)

const (
	evictingOp       = "evicting set"
	evictingPipeline = 16
	// Both of these are promised, as ratios to the best peer.
	evictingSpeedMin = 1.5
	evictingCPUMax   = 0.7
	// evictedPerWriteMin counts as every write evicting; a run below it is not judged.
	evictedPerWriteMin = 0.95
)

// compareEvictingWrites writes new keys into full caches as fast as they take them.
func compareEvictingWrites(ctx context.Context, plan Plan, r *Comparison) error {
	for _, policy := range commonPolicies {
		row := SpeedCase{Name: fmt.Sprintf("SET evicting by %s, pipeline %d", policyName(policy), evictingPipeline), Op: evictingOp, Pipeline: evictingPipeline}
		rounds := map[string][]generator.Result{}
		err := plan.visit(func(round, _ int, s Server) error {
			return r.withCache(ctx, s, policy, func(p *process) error {
				writer := cacheWriter{plan: plan, p: p}
				if err := writer.overfill(ctx); err != nil {
					return err
				}
				result, err := measureEvictions(ctx, p, writer.newKeys())
				if err != nil {
					return err
				}
				plan.Progress("round %d/%d  %-34s %-10s %10.0f/s  server %.2f µs/request  %.2f evicted/request",
					round+1, plan.Rounds, row.Name, s.Name, result.Rate, result.ServerMicros, EvictedPerRequest(result))
				rounds[s.Name] = append(rounds[s.Name], result)
				return nil
			})
		})
		if err != nil {
			return err
		}
		for _, s := range plan.servers() {
			if f := (SpeedFigure{Server: s.Name, Rounds: rounds[s.Name]}); len(f.Rounds) == plan.Rounds {
				f.reduce()
				row.Figures = append(row.Figures, f)
			}
		}
		r.CacheWrites = append(r.CacheWrites, row)
	}
	return nil
}

func judgeEvictingWrites(rows []SpeedCase, subject string) (bars []Bar) {
	for _, row := range rows {
		peers := PeersOf(subject)
		for _, judged := range []struct {
			Bar
			peer string
		}{
			{judgeSpeed(row, subject, evictingSpeedMin), Fastest(row, peers).Server},
			{judgeCPU(row, subject, evictingCPUMax), Cheapest(row, peers).Server},
		} {
			b := judged.Bar
			for _, f := range row.Figures {
				if f.Server == subject || f.Server == judged.peer {
					b.requireEvictions(f.Server, MedianOf(f.Rounds, EvictedPerRequest))
				}
			}
			bars = append(bars, b)
		}
	}
	return bars
}

// requireEvictions takes the verdict back unless a server evicted for every write.
func (b *Bar) requireEvictions(server string, perWrite float64) {
	if perWrite < evictedPerWriteMin {
		b.Measured += fmt.Sprintf("; %s evicted only %.2f keys per write", server, perWrite)
		b.Verdict = NotMeasured
	}
}
