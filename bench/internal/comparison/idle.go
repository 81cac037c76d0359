package comparison

import (
	"context"
	"fmt"
	"strconv"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

// idleConnectionsShareMax is the share of a core that the idle connections may cost.
const idleConnectionsShareMax = 0.02

var idleConnections = connectionCase{name: "idle connection", say: func(int) []string { return []string{"PING"} }, replies: 1}

// IdleCPUFigure is the share of a core that a server takes while all of its clients are silent.
type IdleCPUFigure struct {
	Server      string    `json:"server"`
	Connections int       `json:"connections"`
	Rounds      []float64 `json:"core_shares"`
}

// compareIdle measures one server at a time. The rounds follow each other on the same connections.
func compareIdle(ctx context.Context, plan Plan, r *Comparison) error {
	if !r.hasFilesFor(plan.idle, "The CPU time of idle connections") {
		return nil
	}
	for _, s := range plan.servers() {
		shares, err := measureIdle(ctx, plan, s)
		if err != nil {
			return fmt.Errorf("idle connections on %s: %w", s.Name, err)
		}
		if len(shares) > 0 {
			plan.Progress("idle  %-16s %.2f %% of a core with %d connections", s.Name, Median(shares)*100, plan.idle)
			r.Idle = append(r.Idle, IdleCPUFigure{s.Name, plan.idle, shares})
		}
	}
	return nil
}

// measureIdle returns no shares on a system that does not tell the CPU time of a process.
func measureIdle(ctx context.Context, plan Plan, s Server) (shares []float64, err error) {
	p, err := start(ctx, s)
	if err != nil {
		return nil, err
	}
	defer p.stop()
	if err := p.configure(ctx, "maxclients", strconv.Itoa(plan.idle+spareConnections)); err != nil {
		return nil, err
	}
	connections, err := p.openAll(ctx, plan.idle, idleConnections)
	defer closeAll(connections)
	if err != nil {
		return nil, err
	}
	if err := generator.Sleep(ctx, 2*plan.settle); err != nil {
		return nil, err
	}
	for range plan.Rounds {
		from := takeSnapshot(p.pid)
		if err := generator.Sleep(ctx, plan.Duration); err != nil {
			return nil, err
		}
		if to := takeSnapshot(p.pid); from.err == nil && to.err == nil {
			shares = append(shares, float64(to.server-from.server)/float64(to.at.Sub(from.at)))
		}
	}
	return shares, nil
}

func judgeIdle(figures []IdleCPUFigure, subject string) (bars []Bar) {
	for _, f := range figures {
		if f.Server != subject {
			continue
		}
		b := Bar{
			Measure: numfmt.Thousands(float64(f.Connections)) + " idle connections: CPU", Target: "≤ " + numfmt.Percent(idleConnectionsShareMax) + " of a core",
			Measured: IdleShare(f), Verdict: verdict(Median(f.Rounds) <= idleConnectionsShareMax),
		}
		if peer := Least(figures, PeersOf(subject), func(f IdleCPUFigure) (string, float64) { return f.Server, Median(f.Rounds) }); peer.Server != "" {
			b.Measured += fmt.Sprintf(" (%s %s)", peer.Server, IdleShare(peer))
		}
		bars = append(bars, b)
	}
	return bars
}

// IdleShare is the median share of a core, as a percentage.
func IdleShare(f IdleCPUFigure) string { return fmt.Sprintf("%.2f %%", Median(f.Rounds)*100) }
