package report

import (
	"fmt"
	"html"
	"math"
	"strings"

	"hyperkv/bench/internal/comparison"
)

// The first chart of a comparison: each workload as a multiple of what a peer does.

// ratioGroup are the workloads of one topic.
type ratioGroup struct {
	title string
	rows  []ratioRow
}

// A ratioRow is the subject's speed and CPU time per request on one workload, divided by the peer's.
type ratioRow struct {
	workload   string
	speed, cpu float64
	target     struct{ speedMin, cpuMax float64 } // as ratios to the best peer; 0 is none
	// Of two targets one may be enough, so what is beyond its target need not have missed it.
	speedMissed, cpuMissed bool
}

// ratiosTo compares the subject with a baseline. Groups without workloads that both have run are left out.
func ratiosTo(c *comparison.Comparison, base comparison.Baseline) []ratioGroup {
	var filled []ratioGroup
	for _, topic := range comparison.Topics(c) {
		g := ratioGroup{title: topic.Title}
		for _, sc := range topic.Cases {
			own, fastest, cheapest := comparison.FigureOf(sc, comparison.SubjectOf(c)), comparison.Fastest(sc, base), comparison.Cheapest(sc, base)
			if own == nil || own.Rate == 0 || fastest.Rate == 0 {
				continue
			}
			row := ratioRow{workload: sc.Name, speed: own.Rate / fastest.Rate}
			if own.ServerMicros > 0 && cheapest.ServerMicros > 0 {
				row.cpu = own.ServerMicros / cheapest.ServerMicros
			}
			if base.Name == comparison.BestPeer {
				row.target.speedMin, row.target.cpuMax = comparison.TargetRatios(sc)
				row.judge(c.Bars)
			}
			g.rows = append(g.rows, row)
		}
		if len(g.rows) > 0 {
			filled = append(filled, g)
		}
	}
	return filled
}

// judge takes over what the bars say of a workload: a single one about both, or one for each.
func (r *ratioRow) judge(bars []comparison.Bar) {
	for _, b := range bars {
		if b.Verdict != comparison.Fail {
			continue
		}
		switch b.Measure {
		case r.workload:
			r.speedMissed, r.cpuMissed = r.target.speedMin > 0, r.target.cpuMax > 0
		case r.workload + comparison.SpeedMeasure:
			r.speedMissed = true
		case r.workload + comparison.CpuMeasure:
			r.cpuMissed = true
		}
	}
}

// missed says in a word which targets a workload missed.
func (r *ratioRow) missed() string {
	switch {
	case r.speedMissed && r.cpuMissed:
		return "both"
	case r.speedMissed:
		return "speed"
	case r.cpuMissed:
		return "CPU"
	}
	return ""
}

// largest returns the highest speed and CPU time of a chart, targets included, and at least 1.
func largest(groups []ratioGroup) (speed, cpu float64) {
	speed, cpu = 1, 1
	for _, g := range groups {
		for _, r := range g.rows {
			speed = max(speed, r.speed, r.target.speedMin)
			cpu = max(cpu, r.cpu, r.target.cpuMax)
		}
	}
	return speed, cpu
}

const (
	// ratioNameColumns is the width of the longest name of a workload.
	ratioNameColumns  = 41
	ratioSpeedColumns = 21
	ratioCPUColumns   = 15
)

// ratioText draws the chart with characters, less than 100 in a row.
func ratioText(groups []ratioGroup, peer string) string {
	speedMax, cpuMax := largest(groups)
	var b strings.Builder
	line := func(format string, args ...any) {
		b.WriteString(strings.TrimRight(fmt.Sprintf(format, args...), " ") + "\n")
	}
	unit := strings.TrimPrefix(peer, "the ") + " = 1"
	speedTitle, cpuTitle, lastTitle := "speed, "+unit, "CPU, "+unit, ""
	if peer == comparison.BestPeer {
		lastTitle = "missed"
	}
	for i, g := range groups {
		if i > 0 {
			b.WriteString("\n")
		}
		line("%-*s  %-*s  %-*s  %s", ratioNameColumns, g.title, 5+ratioSpeedColumns, speedTitle, 5+ratioCPUColumns, cpuTitle, lastTitle)
		for _, r := range g.rows {
			line("%-*s  %4s %s  %4s %s  %s", ratioNameColumns, r.workload,
				ratioValue(r.speed), textBar(r.speed/speedMax, r.target.speedMin/speedMax, ratioSpeedColumns),
				ratioValue(r.cpu), textBar(r.cpu/cpuMax, r.target.cpuMax/cpuMax, ratioCPUColumns), r.missed())
		}
	}
	return b.String()
}

func ratioValue(ratio float64) string {
	if ratio == 0 {
		return "–"
	}
	return fmt.Sprintf("%.2f", ratio)
}

// textBar draws a share of the columns, and where the target is unless that is 0.
func textBar(share, target float64, columns int) string {
	bar := []rune(strings.Repeat(" ", columns))
	halves := int(math.Round(max(share, 0) * float64(2*columns)))
	for i := range min(halves/2, columns) {
		bar[i] = '█'
	}
	if halves%2 == 1 {
		bar[halves/2] = '▌'
	}
	if target > 0 {
		bar[min(int(target*float64(columns)), columns-1)] = '┃'
	}
	return string(bar)
}

// ratioChart draws the chart for the HTML report.
func ratioChart(title string, groups []ratioGroup, peer string) string {
	const (
		names, values, gap = 265.0, 42.0, 18.0
		rowHeight          = 19.0
	)
	if len(groups) == 0 {
		return ""
	}
	speedMax, cpuMax := largest(groups)
	rows := 0
	for _, g := range groups {
		rows += len(g.rows) + 1
	}
	panels := []struct {
		title       string
		left, width float64
		scale       float64
		of          func(r ratioRow) (ratio, target float64, missed bool)
	}{
		{"speed, " + peer + " = 1", names, 300, speedMax, func(r ratioRow) (float64, float64, bool) { return r.speed, r.target.speedMin, r.speedMissed }},
		{"CPU per request, " + peer + " = 1", names + 300 + gap, chartWidth - names - 300 - gap, cpuMax,
			func(r ratioRow) (float64, float64, bool) { return r.cpu, r.target.cpuMax, r.cpuMissed }},
	}
	var b strings.Builder
	openFigure(&b, title, float64(rows)*rowHeight+10)
	y := 4.0
	for _, g := range groups {
		fmt.Fprintf(&b, `<text class="topic" x="4" y="%.1f">%s</text>`, y+14, html.EscapeString(g.title))
		for _, p := range panels {
			fmt.Fprintf(&b, `<text x="%.1f" y="%.1f">%s</text>`, p.left, y+14, html.EscapeString(p.title))
		}
		y += rowHeight
		for _, r := range g.rows {
			fmt.Fprintf(&b, `<text class="y" x="%.1f" y="%.1f">%s</text>`, names-8, y+12, html.EscapeString(r.workload))
			for _, p := range panels {
				ratio, target, missed := p.of(r)
				room, fill := p.width-values, "reached"
				if missed {
					fill = "missed"
				}
				fmt.Fprintf(&b, `<rect x="%.1f" y="%.1f" width="%.1f" height="14" class="%s"/><text x="%.1f" y="%.1f">%s</text>`,
					p.left, y+1, ratio/p.scale*room, fill, p.left+max(ratio, target)/p.scale*room+6, y+12, ratioValue(ratio))
				if target > 0 {
					fmt.Fprintf(&b, `<rect class="target" x="%.1f" y="%.1f" width="2.5" height="18"/>`, p.left+target/p.scale*room-1, y-1)
				}
			}
			y += rowHeight
		}
	}
	b.WriteString("</svg></figure>\n")
	return b.String()
}
