package bench

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"hyperkv/bench/internal/numfmt"
)

// WriteSweep writes all loads as text, those first on which the subject does worst.
func WriteSweep(w io.Writer, s *Sweep) error {
	var text strings.Builder
	for _, t := range s.tables("Commands", s.commands()) {
		text.WriteString(t.text() + "\n")
	}
	_, err := fmt.Fprintf(w, "%s%s\n%s", &text, s.method(), s.summary())
	return err
}

// WriteSweepMarkdown writes a page with the method, a chart of all loads, the main paths, and the loads on which a peer is ahead.
// The page links to the files of WriteSweepChart and WriteSweepJSON by their relative paths; dataPath may be empty. It writes
// nothing of a Sweep that is not Reliable.
func WriteSweepMarkdown(w io.Writer, s *Sweep, chartPath, dataPath string) error {
	if err := s.Reliable(); err != nil {
		return err
	}
	parts := []string{"# CPU time per command\n", s.summary(), fmt.Sprintf("![All loads, by family of commands](%s)\n", &url.URL{Path: chartPath}), s.method()}
	if s.MemoryBytes > 0 {
		parts = []string{"# CPU time with a storage backend\n", s.summary(), s.method()}
	}
	if dataPath != "" {
		parts = append(parts, fmt.Sprintf("[The data file](%s) has every turn. `hyperkv bench --sweep --from FILE` lists all its loads.\n", &url.URL{Path: dataPath}))
	}
	title, listed := "Commands", s.commands()
	if len(mediansOf(listed, s.againstPeer)) > 0 {
		title, listed = "Where a peer is ahead", slices.DeleteFunc(listed, func(l SweepLoad) bool { return s.againstPeer(l).median <= 1 })
	}
	for _, t := range s.tables(title, listed) {
		parts = append(parts, t.markdown())
	}
	_, err := io.WriteString(w, strings.Join(parts, "\n"))
	return err
}

// commands are the loads but for the main paths, from the subject's worst to its best.
func (s *Sweep) commands() []SweepLoad {
	all := slices.DeleteFunc(slices.Clone(s.Loads), func(l SweepLoad) bool { return l.Main })
	slices.SortStableFunc(all, func(a, b SweepLoad) int {
		return cmp.Or(cmp.Compare(s.againstPeer(b).median, s.againstPeer(a).median), cmp.Compare(s.againstBuild(b).median, s.againstBuild(a).median))
	})
	return all
}

func (s *Sweep) method() string {
	var servers []string
	for _, server := range s.Servers[:len(s.Servers)-1] {
		if server.Commit != "" {
			server.Version += " (commit " + server.Commit + ")"
		}
		servers = append(servers, server.Name+" "+server.Version)
	}
	if s.MemoryBytes > 0 {
		return s.diskMethod(strings.Join(servers, ", "))
	}
	text := fmt.Sprintf("%s on %s.\nThe servers took turns with the same requests, in %d rounds for each load. A turn lasted up to about %g s, and %.3g s on a main path.\n"+
		"Unless a load says otherwise, it has %d connections, pipelines of 16, %d shards and no AOF. Peers run without io-threads.\n"+
		"A ratio is the median over the rounds, with its quartiles. The control is a second %s against the first, and shows the noise.\n",
		strings.Join(servers, ", "), s.Environment.Line(), s.Rounds, s.TurnSeconds, s.TurnSeconds*mainTurnFactor, s.Connections, sweepShards, s.Servers[s.ControlOf].Name)
	if s.Keyspace != sweepKeyspace {
		text += fmt.Sprintf("The datasets are scaled by %g.\n", float64(s.Keyspace)/sweepKeyspace)
	}
	return text
}

func (s *Sweep) diskMethod(servers string) string {
	return fmt.Sprintf("%s on %s.\nEach server had %s keys of about %d random bytes, %d MiB of memory, %d threads, and its default log.\n"+
		"Its files were in the page cache, but for the part that a cold load dropped before each turn.\n"+
		"The servers took turns with the same requests, from %d connections, in pipelines of 16 unless a load says otherwise.\n"+
		"Reads had %d rounds of about %.3g s. Loading had a turn for each slice of the keys, which includes the flushes and compactions behind it.\n"+
		"A ratio is the median over the rounds, with its quartiles. The control is a second %s against the first, and shows the noise.\n"+
		"Memory is what is resident without mapped files. Bytes read are those from the device, for each request.\n",
		servers, s.Environment.Line(), numfmt.Thousands(float64(s.Keyspace)), diskValueBytes, s.MemoryBytes>>20, sweepShards, s.Connections,
		s.Rounds, s.TurnSeconds*mainTurnFactor, s.Servers[s.ControlOf].Name)
}

func (s *Sweep) summary() (text string) {
	add := func(rival string, ratio func(SweepLoad) pairedRatio) {
		if ratios := mediansOf(s.commands(), ratio); len(ratios) > 0 {
			behind := slices.DeleteFunc(slices.Clone(ratios), func(r float64) bool { return r <= 1 })
			text += fmt.Sprintf("CPU time where %s is 1: geometric mean %.2f; above 1 on %d of %d loads.\n", rival, geometricMean(ratios), len(behind), len(ratios))
		}
	}
	add("the better peer", s.againstPeer)
	add("the other build", s.againstBuild)
	if err := s.Reliable(); err != nil {
		return text + "NOT RELIABLE: " + err.Error() + ".\n"
	}
	off, _ := s.noise()
	return text + fmt.Sprintf("The control is off by %.1f %% on the median load.\n", 100*off)
}

// line is the progress report of a load.
func (s *Sweep) line(l SweepLoad) string {
	return fmt.Sprintf("%-50s %9s µs  %s  control %s", l.Name, micros(median(l.Turns[0].CPUMicros)), cmp.Or(s.againstPeer(l), s.againstBuild(l)), s.control(l))
}

// tables returns the main paths and some commands, without the tables that would be empty.
func (s *Sweep) tables(title string, commands []SweepLoad) []table {
	header := []string{"load", "CPU µs"}
	peers, builds := len(mediansOf(s.Loads, s.againstPeer)) > 0, len(mediansOf(s.Loads, s.againstBuild)) > 0
	if peers {
		header = append(header, "better peer = 1", "that peer")
	}
	if builds {
		header = append(header, "other build = 1")
	}
	header = append(header, "control")
	row := func(l SweepLoad) []string {
		cells := []string{l.Name, micros(median(l.Turns[0].CPUMicros))}
		if c := s.againstBest(l, false); c.median > 0 {
			cells = append(cells, c.String(), s.Servers[c.rival].Name)
		} else if peers {
			cells = append(cells, "–", "none runs it")
		}
		if builds {
			cells = append(cells, s.againstBuild(l).String())
		}
		return append(cells, s.control(l).String())
	}
	mainPaths := table{title: "Main paths", header: slices.Concat(header, []string{"requests/s", "the rival's", "p99 ms", "the rival's"})}
	if s.MemoryBytes > 0 {
		mainPaths.title, mainPaths.header = "Loads", append(mainPaths.header, "memory MiB", "the rival's", "bytes read", "the rival's")
	}
	for _, l := range s.Loads {
		if !l.Main {
			continue
		}
		figures := func(t SweepTurns) (rate, p99, memory, read string) {
			return numfmt.Thousands(median(t.Rate)), numfmt.Millis(median(t.P99Micros)), fmt.Sprint(t.AnonymousBytes >> 20), numfmt.Thousands(median(t.DeviceBytes))
		}
		rate, p99, memory, read := figures(l.Turns[0])
		rivalRate, rivalP99, rivalMemory, rivalRead := "–", "–", "–", "–"
		if c := cmp.Or(s.againstBest(l, false), s.againstBest(l, true)); c.median > 0 {
			rivalRate, rivalP99, rivalMemory, rivalRead = figures(l.Turns[c.rival])
		}
		mainPaths.add(append(row(l), rate, rivalRate, p99, rivalP99, memory, rivalMemory, read, rivalRead)[:len(mainPaths.header)]...)
	}
	others := table{title: title, header: header}
	for _, l := range commands {
		others.add(row(l)...)
	}
	return slices.DeleteFunc([]table{mainPaths, others}, func(t table) bool { return len(t.rows) == 0 })
}
