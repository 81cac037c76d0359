package generator

import (
	"context"
	"fmt"
	"time"

	"hyperkv/resp"
)

// FillPipeline keeps few enough requests in flight that the slowest reply of a
// fill tells about the server and not about its queue.
const FillPipeline = 16

// Fill writes every key of the workload's keyspace once, so that reads find
// something.
func Fill(ctx context.Context, target Target, w Workload) error {
	w.Name, w.Ops = "fill", []Op{MustOp("set", 1)}
	w.Rate, w.Warmup, w.Duration = 0, 0, time.Duration(0)
	w.Keys = w.Keys.withDefaults()
	w.Keys.Pattern, w.Requests = Sequential, int64(w.Keys.Count)
	w.Pipeline = max(w.Pipeline, FillPipeline)
	w = w.withDefaults()
	routes, err := findRoutes(ctx, target, w)
	if err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	for _, to := range routes { // one by one, or a fast leader would take the requests of a slow one
		if target.Cluster {
			w.Requests = int64(len(to.keys))
		}
		result, err := runRoutes(ctx, []route{to}, w, Probe{})
		if err != nil {
			return fmt.Errorf("fill: %w", err)
		}
		if result.Errors > 0 {
			return fmt.Errorf("fill: %w", resp.Error(result.ErrorTexts[0].Text))
		}
	}
	return nil
}
