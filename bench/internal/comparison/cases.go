package comparison

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

// A commandCase is one command at one pipeline. What it needs is brought about
// before it is measured, on every server the same way.
type commandCase struct {
	name     string
	command  string
	pipeline int
	// then are further commands. Each request is any one of the commands, or with inOrder all of them.
	then    []string
	inOrder bool
	// dataMin and dataMax bound the bytes of a value; 0 is valueBytes.
	dataMin, dataMax int
	// requests is how many are sent; 0 sends for the plan's duration.
	requests int64
	// drawn is from how many keys each request draws one; 0 walks over the plan's in order.
	drawn uint64
	// connections is 0 for the plan's.
	connections int
	// audience hears what is published; speed and CPU are then those of a message that arrived.
	audience [][]string
	// rate makes it an open loop, of so many requests per second. Its bar is then the time in
	// which 99 % have to be done, instead of those of either.
	rate, p99Max float64
	// setup are commands sent once before, each as often as its number says.
	setup []setupStep
	either
	// both says that one of the two bars is not enough.
	both bool
	// main puts the case into SectionTargets.
	main bool
}

// either is a bar on speed and one on CPU, as ratios to the best peer; reaching one is enough,
// and 0 is no bar.
type either struct{ speedMin, cpuMax float64 }

// setupStep sends a command template so often, over the keyspace in order.
type setupStep struct {
	command string
	times   int64
}

// takeCases runs the cases one after the other, round by round, each on all servers.
func takeCases(ctx context.Context, plan Plan, cases []commandCase) ([]SpeedCase, error) {
	rows := make([]SpeedCase, len(cases))
	for i, c := range cases {
		rows[i] = SpeedCase{Name: c.name, Op: c.command, Pipeline: c.pipeline}
		for _, s := range plan.servers() {
			rows[i].Figures = append(rows[i].Figures, SpeedFigure{Server: s.Name})
		}
	}
	for round := range plan.Rounds {
		if err := caseRound(ctx, plan, cases, rows, round); err != nil {
			return nil, err
		}
	}
	for i := range rows {
		for j := range rows[i].Figures {
			rows[i].Figures[j].reduce()
		}
	}
	return rows, nil
}

func caseRound(ctx context.Context, plan Plan, cases []commandCase, rows []SpeedCase, round int) error {
	f, err := startFleet(ctx, plan.servers())
	if err != nil {
		return err
	}
	defer f.stop()
	for i, c := range cases {
		for _, p := range f.turns(round + i) {
			if err := plan.setUp(ctx, p, c); err != nil {
				return err
			}
			result, err := plan.measureCase(ctx, p, c)
			if err != nil {
				return err
			}
			plan.Progress("round %d/%d  %-44s %-18s %10.0f/s  p99 %.3f ms  server %.2f µs/request",
				round+1, plan.Rounds, c.name, p.server.Name, result.Rate, result.Latency.P99/1000, result.ServerMicros)
			result.Series = nil
			figure := FigureOf(rows[i], p.server.Name)
			figure.Rounds = append(figure.Rounds, result)
		}
	}
	return nil
}

// setUp brings about what a case needs on a server.
func (plan Plan) setUp(ctx context.Context, p *process, c commandCase) error {
	for _, step := range c.setup {
		if err := plan.prepare(ctx, p, step); err != nil {
			return err
		}
	}
	return nil
}

// measureCase runs a case once on a server that is set up.
func (plan Plan) measureCase(ctx context.Context, p *process, c commandCase) (generator.Result, error) {
	w, err := plan.loadOf(c)
	if err != nil {
		return generator.Result{}, err
	}
	result, err := measure(ctx, p, w)
	switch {
	case err != nil:
	case len(c.audience) > 0:
		result = generator.PerMessage(result)
	case c.inOrder:
		commands := float64(len(w.Ops))
		result.Requests /= int64(len(w.Ops))
		result.Rate, result.ServerMicros = result.Rate/commands, result.ServerMicros*commands
	}
	return result, err
}

// loadOf is the workload of a case.
func (plan Plan) loadOf(c commandCase) (generator.Workload, error) {
	w := plan.workload(c.name, generator.Op{}, c.pipeline)
	w.Ops, w.InOrder = nil, c.inOrder
	for _, command := range append([]string{c.command}, c.then...) {
		op, err := generator.Template(command, 1)
		if err != nil {
			return generator.Workload{}, err
		}
		w.Ops = append(w.Ops, op)
	}
	if c.dataMax > 0 {
		w.DataMin, w.DataMax = c.dataMin, c.dataMax
	}
	if c.connections > 0 {
		w.Connections = c.connections
	}
	w.Keys.Pattern = generator.Sequential
	if c.drawn > 0 {
		w.Keys.Pattern, w.Keys.Count = generator.Uniform, c.drawn
	}
	if c.requests > 0 {
		w.Requests, w.Duration, w.Warmup = c.requests, 0, 0
		w.Keys.Count = cmp.Or(c.drawn, uint64(c.requests))
	}
	if len(c.audience) > 0 {
		w = generator.WithAudience(w, c.audience)
		w.Threads = 1
		w.DataMin, w.DataMax = ValueBytes-generator.RandomDigits, ValueBytes-generator.RandomDigits
	}
	if c.rate > 0 {
		w.Rate, w.Keys.Count = c.rate*headroom, generator.NumbersMax
	}
	return w, nil
}

// prepare carries out a step of a case's setup.
func (plan Plan) prepare(ctx context.Context, p *process, step setupStep) error {
	op, err := generator.Template(step.command, 1)
	if err != nil {
		return err
	}
	w := plan.workload(step.command, op, generator.FillPipeline)
	w.Requests, w.Duration, w.Warmup = step.times, 0, 0
	w.Keys.Pattern, w.Keys.Count = generator.Sequential, uint64(step.times)
	if step.times == 1 {
		w.Connections, w.Pipeline = 1, 1
	}
	_, err = measure(ctx, p, w)
	return err
}

// judgeCases holds commands against their bars.
func judgeCases(cases []commandCase, rows []SpeedCase, subject string) (bars []Bar) {
	for _, c := range cases {
		for _, row := range rows {
			switch {
			case row.Name != c.name:
			case c.rate > 0:
				bars = append(bars, c.judgeLatency(row, subject))
			case c.both:
				bars = append(bars, judgeSpeed(row, subject, c.speedMin), judgeCPU(row, subject, c.cpuMax))
			default:
				bars = append(bars, c.judge(row, subject))
			}
		}
	}
	return bars
}

// judgeLatency holds an open loop against its bar: all that was due was done, and fast enough.
func (c commandCase) judgeLatency(row SpeedCase, subject string) Bar {
	b := Bar{Measure: row.Name, Target: fmt.Sprintf("p99 < %.0f ms", c.p99Max/1000), Measured: "–", Verdict: NotMeasured}
	own := FigureOf(row, subject)
	if own == nil || own.Rate == 0 {
		return b
	}
	b.Measured = fmt.Sprintf("p99 %s ms at %s/s", numfmt.Millis(own.P99), numfmt.Thousands(own.Rate))
	if peer := Least(row.Figures, PeersOf(subject), func(f SpeedFigure) (string, float64) { return f.Server, f.P99 }); peer.Server != "" {
		b.Measured += fmt.Sprintf(" (%s %s ms)", peer.Server, numfmt.Millis(peer.P99))
	}
	b.Verdict = verdict(own.Rate >= c.rate && own.P99 < c.p99Max)
	return b
}

// judge holds a row against the bars.
func (e either) judge(row SpeedCase, subject string) Bar {
	b := Bar{Measure: row.Name, Target: e.target(), Measured: "–", Verdict: NotMeasured}
	own, fastest, cheapest := FigureOf(row, subject), Fastest(row, PeersOf(subject)), Cheapest(row, PeersOf(subject))
	if own != nil && fastest.Rate > 0 && cheapest.ServerMicros > 0 {
		speed, cpu := own.Rate/fastest.Rate, own.ServerMicros/cheapest.ServerMicros
		b.Measured = fmt.Sprintf("%.2f × speed, %.2f × CPU", speed, cpu)
		b.Verdict = verdict(e.speedMin > 0 && speed >= e.speedMin || e.cpuMax > 0 && cpu <= e.cpuMax)
	}
	return b
}

// target is the bar in words.
func (e either) target() string {
	var words []string
	if e.speedMin > 0 {
		words = append(words, "≥ "+strconv.FormatFloat(e.speedMin, 'f', 1, 64)+" × "+BestPeer+"'s speed")
	}
	if e.cpuMax > 0 {
		whose := "its"
		if e.speedMin == 0 {
			whose = BestPeer + "'s"
		}
		words = append(words, "≤ "+strconv.FormatFloat(e.cpuMax, 'f', 1, 64)+" × "+whose+" CPU per operation")
	}
	return strings.Join(words, " or ")
}
