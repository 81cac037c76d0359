package report

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/numfmt"
)

// WriteSweep writes all loads as text, those first on which the subject does worst.
func WriteSweep(w io.Writer, s *comparison.Sweep) error {
	var text strings.Builder
	for _, t := range sweepTables(s, "Commands", sweepCommands(s)) {
		text.WriteString(t.text() + "\n")
	}
	_, err := fmt.Fprintf(w, "%s%s\n%s", &text, sweepMethod(s), sweepSummary(s))
	return err
}

// WriteSweepMarkdown writes a page with the method, a chart of all loads, the main paths, and the loads on which a peer is ahead.
// The page links to the files of WriteSweepChart and WriteSweepJSON by their relative paths; dataPath may be empty. It writes
// nothing of a Sweep that is not Reliable.
func WriteSweepMarkdown(w io.Writer, s *comparison.Sweep, chartPath, dataPath string) error {
	if err := s.Reliable(); err != nil {
		return err
	}
	parts := []string{"# CPU time per command\n", sweepSummary(s), fmt.Sprintf("![All loads, by family of commands](%s)\n", &url.URL{Path: chartPath}), sweepMethod(s)}
	if s.MemoryBytes > 0 {
		parts = []string{"# CPU time with a storage backend\n", sweepSummary(s), sweepMethod(s)}
	}
	if dataPath != "" {
		parts = append(parts, fmt.Sprintf("[The data file](%s) has every turn. `hyperkv bench --sweep --from FILE` lists all its loads.\n", &url.URL{Path: dataPath}))
	}
	title, listed := "Commands", sweepCommands(s)
	if len(comparison.MediansOf(listed, s.AgainstPeer)) > 0 {
		title, listed = "Where a peer is ahead", slices.DeleteFunc(listed, func(l comparison.SweepLoad) bool { return s.AgainstPeer(l).Median <= 1 })
	}
	for _, t := range sweepTables(s, title, listed) {
		parts = append(parts, t.markdown())
	}
	_, err := io.WriteString(w, strings.Join(parts, "\n"))
	return err
}

// sweepCommands are the loads but for the main paths, from the subject's worst to its best.
func sweepCommands(s *comparison.Sweep) []comparison.SweepLoad {
	all := slices.DeleteFunc(slices.Clone(s.Loads), func(l comparison.SweepLoad) bool { return l.Main })
	slices.SortStableFunc(all, func(a, b comparison.SweepLoad) int {
		return cmp.Or(cmp.Compare(s.AgainstPeer(b).Median, s.AgainstPeer(a).Median), cmp.Compare(s.AgainstBuild(b).Median, s.AgainstBuild(a).Median))
	})
	return all
}

func sweepMethod(s *comparison.Sweep) string {
	var servers []string
	for _, server := range s.Servers[:len(s.Servers)-1] {
		if server.Commit != "" {
			server.Version += " (commit " + server.Commit + ")"
		}
		servers = append(servers, server.Name+" "+server.Version)
	}
	if s.MemoryBytes > 0 {
		return diskMethod(s, strings.Join(servers, ", "))
	}
	text := fmt.Sprintf("%s on %s.\nThe servers took turns with the same requests, in %d rounds for each load. A turn lasted up to about %g s, and %.3g s on a main path.\n"+
		"Unless a load says otherwise, it has %d connections, pipelines of 16, %d shards and no AOF. Peers run without io-threads.\n"+
		"A ratio is the median over the rounds, with its quartiles. The control is a second %s against the first, and shows the noise.\n",
		strings.Join(servers, ", "), s.Environment.Line(), s.Rounds, s.TurnSeconds, s.TurnSeconds*comparison.MainTurnFactor, s.Connections, comparison.SweepShards, s.Servers[s.ControlOf].Name)
	if s.Keyspace != comparison.SweepKeyspace {
		text += fmt.Sprintf("The datasets are scaled by %g.\n", float64(s.Keyspace)/comparison.SweepKeyspace)
	}
	return text
}

func diskMethod(s *comparison.Sweep, servers string) string {
	return fmt.Sprintf("%s on %s.\nEach server had %s keys of about %d random bytes, %d MiB of memory, %d threads, and its default log.\n"+
		"Its files were in the page cache, but for the part that a cold load dropped before each turn.\n"+
		"The servers took turns with the same requests, from %d connections, in pipelines of 16 unless a load says otherwise.\n"+
		"Reads had %d rounds of about %.3g s. Loading had a turn for each slice of the keys, which includes the flushes and compactions behind it.\n"+
		"A ratio is the median over the rounds, with its quartiles. The control is a second %s against the first, and shows the noise.\n"+
		"Memory is what is resident without mapped files. Bytes read are those from the device, for each request.\n",
		servers, s.Environment.Line(), numfmt.Thousands(float64(s.Keyspace)), comparison.DiskValueBytes, s.MemoryBytes>>20, comparison.SweepShards, s.Connections,
		s.Rounds, s.TurnSeconds*comparison.MainTurnFactor, s.Servers[s.ControlOf].Name)
}

func sweepSummary(s *comparison.Sweep) (text string) {
	add := func(rival string, ratio func(comparison.SweepLoad) comparison.PairedRatio) {
		if ratios := comparison.MediansOf(sweepCommands(s), ratio); len(ratios) > 0 {
			behind := slices.DeleteFunc(slices.Clone(ratios), func(r float64) bool { return r <= 1 })
			text += fmt.Sprintf("CPU time where %s is 1: geometric mean %.2f; above 1 on %d of %d loads.\n", rival, comparison.GeometricMean(ratios), len(behind), len(ratios))
		}
	}
	add("the better peer", s.AgainstPeer)
	add("the other build", s.AgainstBuild)
	for _, l := range s.Regressions() {
		text += fmt.Sprintf("Over %d %% dearer than the other build, twice: %s, at %.2f and %.2f; its control %.2f and %.2f.\n", comparison.DearerPercent,
			l.Name, s.AgainstBuild(l).Median, s.AgainstBuild(*l.Again).Median, s.Control(l).Median, s.Control(*l.Again).Median)
	}
	if err := s.Reliable(); err != nil {
		return text + "NOT RELIABLE: " + err.Error() + ".\n"
	}
	off, _ := s.Noise()
	return text + fmt.Sprintf("The control is off by %.1f %% on the median load.\n", 100*off)
}

// sweepTables returns the main paths and some commands, without the tables that would be empty.
func sweepTables(s *comparison.Sweep, title string, commands []comparison.SweepLoad) []table {
	header := []string{"load", "CPU µs"}
	peers, builds := len(comparison.MediansOf(s.Loads, s.AgainstPeer)) > 0, len(comparison.MediansOf(s.Loads, s.AgainstBuild)) > 0
	if peers {
		header = append(header, "better peer = 1", "that peer")
	}
	if builds {
		header = append(header, "other build = 1")
	}
	header = append(header, "control")
	row := func(l comparison.SweepLoad) []string {
		cells := []string{l.Name, numfmt.Micros(comparison.Median(l.Turns[0].CPUMicros))}
		if c := s.AgainstBest(l, false); c.Median > 0 {
			cells = append(cells, c.String(), s.Servers[c.Rival].Name)
		} else if peers {
			cells = append(cells, "–", "none runs it")
		}
		if builds {
			cells = append(cells, s.AgainstBuild(l).String())
		}
		return append(cells, s.Control(l).String())
	}
	mainPaths := table{title: "Main paths", header: slices.Concat(header, []string{"requests/s", "the rival's", "p99 ms", "the rival's"})}
	if s.MemoryBytes > 0 {
		mainPaths.title, mainPaths.header = "Loads", append(mainPaths.header, "memory MiB", "the rival's", "bytes read", "the rival's")
	}
	for _, l := range s.Loads {
		if !l.Main {
			continue
		}
		figures := func(t comparison.SweepTurns) (rate, p99, memory, read string) {
			return numfmt.Thousands(comparison.Median(t.Rate)), numfmt.Millis(comparison.Median(t.P99Micros)), fmt.Sprint(t.AnonymousBytes >> 20), numfmt.Thousands(comparison.Median(t.DeviceBytes))
		}
		rate, p99, memory, read := figures(l.Turns[0])
		rivalRate, rivalP99, rivalMemory, rivalRead := "–", "–", "–", "–"
		if c := cmp.Or(s.AgainstBest(l, false), s.AgainstBest(l, true)); c.Median > 0 {
			rivalRate, rivalP99, rivalMemory, rivalRead = figures(l.Turns[c.Rival])
		}
		mainPaths.add(append(row(l), rate, rivalRate, p99, rivalP99, memory, rivalMemory, read, rivalRead)[:len(mainPaths.header)]...)
	}
	others := table{title: title, header: header}
	for _, l := range commands {
		others.add(row(l)...)
	}
	return slices.DeleteFunc([]table{mainPaths, others}, func(t table) bool { return len(t.rows) == 0 })
}
