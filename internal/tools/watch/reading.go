package watch

import (
	"maps"
	"slices"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/resp"
)

// A reading is the counters of a server at a moment.
type reading struct {
	at        time.Time
	info      fields
	latencies map[string]histogram // by command
	// problem and latencyProblem say why these are empty.
	problem, latencyProblem string
}

// A histogram says how many calls took up to so many microseconds, and more than half as long.
type histogram map[int64]float64

func (w *Watcher) read() *reading {
	r := w.readInfo()
	v, problem := w.ask("LATENCY HISTOGRAM")
	r.latencies, r.latencyProblem = parseLatencies(v), problem
	return r
}

// readInfo is a reading without latencies.
func (w *Watcher) readInfo() *reading {
	v, problem := w.ask("INFO", "default", "commandstats", "storage", "crdt")
	return &reading{at: time.Now(), info: parseFields(v.Text(), "\r\n", ":"), problem: problem}
}

// parseLatencies reads a reply of LATENCY HISTOGRAM.
func parseLatencies(v resp.Value) map[string]histogram {
	latencies := map[string]histogram{}
	for i := 0; i < len(v.Elems); i += 2 {
		h, classes, below := histogram{}, named(element(v, i+1), "histogram_usec"), 0.0
		for j := 0; j < len(classes.Elems); j += 2 {
			calls := amount(element(classes, j+1))
			h[classes.Elems[j].Int], below = calls-below, calls
		}
		latencies[v.Elems[i].Text()] = h
	}
	return latencies
}

// percentile is in microseconds, as if the calls of a class were spread evenly over it.
func (h histogram) percentile(p float64) float64 {
	rank := 0.0
	for _, calls := range h {
		rank += calls * p / 100
	}
	for _, end := range slices.Sorted(maps.Keys(h)) {
		if calls := h[end]; calls > 0 && rank <= calls {
			begin := float64(end) / 2
			if end <= 1 {
				begin = 0
			}
			return begin + (float64(end)-begin)*rank/calls
		}
		rank -= h[end]
	}
	return Unknown
}

// A change is what has happened between two readings.
type change struct {
	before, now *reading
	seconds     float64
	calls       []commandChange
}

// A commandChange is the part of one command in it, by the second.
type commandChange struct {
	name                  string
	calls, micros, errors float64
	latency               histogram
}

func newChange(before, now *reading) *change {
	if before.info["run_id"] != now.info["run_id"] || before.latencyProblem != "" && now.latencyProblem == "" {
		before = now // counters of another life, or of no known moment
	}
	c := &change{before: before, now: now, seconds: now.at.Sub(before.at).Seconds()}
	for field := range now.info {
		name, is := strings.CutPrefix(field, "cmdstat_")
		if !is || slices.Contains(client.WatcherCommands, name) { // which are no load of the user's
			continue
		}
		was, stats := before.info.line(field), now.info.line(field)
		command := commandChange{
			name: name, calls: c.rateOf(was, stats, "calls"), micros: c.rateOf(was, stats, "usec"),
			errors: c.rateOf(was, stats, "failed_calls") + c.rateOf(was, stats, "rejected_calls"), latency: histogram{},
		}
		for end, calls := range now.latencies[name] {
			command.latency[end] = max(calls-before.latencies[name][end], 0)
		}
		c.calls = append(c.calls, command)
	}
	return c
}

// rateOf is how fast a counter has grown; 0 if it was reset.
func (c *change) rateOf(before, now fields, name string) float64 {
	return share(max(now.number(name)-before.number(name), 0), c.seconds)
}

func (c *change) rate(name string) float64 { return c.rateOf(c.before.info, c.now.info, name) }

func (c *change) commandRate() (perSecond float64) {
	for _, command := range c.calls {
		perSecond += command.calls
	}
	return perSecond
}

// hitRate is in percent.
func hitRate(hits, misses float64) float64 {
	if hits+misses == 0 {
		return Unknown
	}
	return 100 * hits / (hits + misses)
}
