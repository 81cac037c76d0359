package comparison

import (
	"context"
	"fmt"
	"slices"

	"hyperkv/bench/internal/generator"
)

// A PauseRow is one kind of event in a cluster, and what a steady writer noticed each time.
type PauseRow struct {
	Name   string            `json:"name"`
	Pauses []generator.Pause `json:"pauses"`
}

// measureKills has the nodes lead everything in turn, and kills each while it does. The dead node
// is started again only after the other two have taken writes.
func measureKills(ctx context.Context, plan Plan) ([]PauseRow, error) {
	c := new(cluster)
	defer c.remove()
	if err := c.startHyperKV(ctx, plan.Subject); err != nil {
		return nil, err
	}
	row := PauseRow{Name: "kill -9 of the node that leads everything"}
	for i := range plan.Kills {
		n := c.nodes[i%len(c.nodes)]
		if err := c.transfer(ctx, n); err != nil {
			return nil, err
		}
		if err := row.observe(ctx, plan, c, func() error { n.kill(); return nil }); err != nil {
			return nil, err
		}
		if err := n.start(ctx); err != nil {
			return nil, err
		}
	}
	return []PauseRow{row}, nil
}

// measureHandovers restarts each node once a round, and then hands all leads to each as often. An
// event lasts until the cluster has settled, so the leads that return to a node belong to its restart.
func measureHandovers(ctx context.Context, plan Plan) ([]PauseRow, error) {
	c := new(cluster)
	defer c.remove()
	if err := c.startHyperKV(ctx, plan.Subject); err != nil {
		return nil, err
	}
	rows := []PauseRow{{Name: "rolling restart (SIGTERM)"}, {Name: "planned transfer of all leads"}}
	for i, event := range []func(context.Context, *clusterNode) error{c.restart, c.transfer} {
		for range plan.Rounds {
			for _, n := range c.nodes {
				if err := rows[i].observe(ctx, plan, c, func() error { return event(ctx, n) }); err != nil {
					return nil, err
				}
			}
		}
	}
	return rows, nil
}

// observe lets an event happen beside a steady writer, and adds its pause to the row.
func (r *PauseRow) observe(ctx context.Context, plan Plan, c *cluster, event func() error) error {
	var nodes []string
	for _, n := range c.nodes {
		nodes = append(nodes, n.target.Address)
	}
	p, err := generator.WriteDuring(ctx, nodes, plan.Warmup, event)
	if err != nil {
		return fmt.Errorf("%s: %w", r.Name, err)
	}
	r.Pauses = append(r.Pauses, p)
	plan.Progress("%s, %d: pause %.1f ms, failed writes: %s", r.Name, len(r.Pauses), p.Millis, FailureText(p.Failures))
	return nil
}

// PausePercentile is by the nearest rank, in milliseconds: the 99th of fewer than 100 pauses is the longest.
func PausePercentile(r PauseRow, percent int) float64 {
	millis := []float64{0} // ranks begin with 1
	for _, p := range r.Pauses {
		millis = append(millis, p.Millis)
	}
	slices.Sort(millis)
	return millis[(len(r.Pauses)*percent+99)/100]
}

// PauseTotals adds up the writes of all events, and those that failed.
func PauseTotals(r PauseRow) (writes int, failures map[string]int) {
	failures = map[string]int{}
	for _, p := range r.Pauses {
		writes += p.Writes
		for cause, n := range p.Failures {
			failures[cause] += n
		}
	}
	return writes, failures
}
