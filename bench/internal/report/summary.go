package report

import (
	"fmt"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/numfmt"
)

// What a comparison says first, in Markdown and in HTML.

// summary says who was measured where, and how many targets were reached.
func summary(c *comparison.Comparison) string {
	cores := fmt.Sprintf("%d cores", c.Environment.Cores)
	if c.Environment.Cores == 1 {
		cores = "one core"
	}
	text := fmt.Sprintf("%s on %s with %s, %s.", serverLine(c), c.Environment.CPU, cores, c.Date)
	judged, reached := 0, 0
	for _, b := range c.Bars {
		if b.Verdict != comparison.NotMeasured {
			judged++
		}
		if b.Verdict == comparison.Pass {
			reached++
		}
	}
	if judged > 0 {
		text += fmt.Sprintf(" %s reached %d of its %d targets.", c.Servers[0].Name, reached, judged)
	}
	return text
}

func serverNames(c *comparison.Comparison) []string {
	names := make([]string, len(c.Servers))
	for i, s := range c.Servers {
		names[i] = s.Name
	}
	return names
}

// baselines are what the subject is compared with in charts: the best peer, and each other build of HyperKV.
func baselines(c *comparison.Comparison) []comparison.Baseline {
	peers := comparison.PeersOf(comparison.SubjectOf(c))
	all := []comparison.Baseline{peers}
	for _, name := range serverNames(c)[1:] {
		if !peers.Includes(name) {
			all = append(all, comparison.Only(name))
		}
	}
	return all
}

// ratioNote explains the chart of ratios; colours says what its colours mean.
func ratioNote(peer, colours string) string {
	note := "Much speed and little CPU time is good."
	if peer == comparison.BestPeer {
		note += " A thick upright line is a target" + colours + ". Where a single collection or a log has two, one is enough."
	}
	return note
}

const memoryChartTitle = "Memory per item beyond what clients sent"

// memoryLegend names the servers of memoryBars. Peers with io-threads are not weighed.
func memoryLegend(c *comparison.Comparison) (names []string) {
	if len(c.Memory) > 0 {
		for _, f := range c.Memory[0].Figures {
			names = append(names, f.Server)
		}
	}
	return names
}

func memoryBars(c *comparison.Comparison) []bars {
	var groups []bars
	for _, row := range c.Memory {
		g := bars{name: row.Name + ", " + numfmt.Count(float64(row.Items))}
		for _, f := range row.Figures {
			g.values = append(g.values, f.Overhead)
		}
		groups = append(groups, g)
	}
	return groups
}

func oneDecimal(v float64) string { return fmt.Sprintf("%.1f", v) }

// targetLines tell of the bars with a verdict, one each.
func targetLines(all []comparison.Bar, v comparison.Verdict) (lines []string) {
	for _, b := range all {
		if b.Verdict == v {
			lines = append(lines, fmt.Sprintf("%s: %s. Target: %s.", b.Measure, b.Measured, b.Target))
		}
	}
	return lines
}
