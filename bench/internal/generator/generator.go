package generator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Result is what one run measured.
type Result struct {
	Name        string  `json:"name"`
	Connections int     `json:"connections"`
	Pipeline    int     `json:"pipeline"`
	Requests    int64   `json:"requests"`
	Seconds     float64 `json:"seconds"`
	Rate        float64 `json:"requests_per_second"`
	BytesOut    int64   `json:"bytes_sent"`
	BytesIn     int64   `json:"bytes_received"`
	// OfferedRate and Unsent belong to the open loop: what was asked for, and
	// how many requests were due but never got out.
	OfferedRate float64     `json:"offered_rate,omitempty"`
	Unsent      int64       `json:"unsent,omitempty"`
	Errors      int64       `json:"errors"`
	ErrorTexts  []ErrorText `json:"error_texts,omitempty"`
	Latency     Latency     `json:"latency"`
	Ops         []OpResult  `json:"ops,omitempty"`
	Series      []Sample    `json:"series,omitempty"`
	Generator   Load        `json:"generator"`
	// ServerMicros is the server's CPU time per request, when it could be read.
	ServerMicros float64 `json:"server_cpu_us_per_request,omitempty"`
	// Messages is how many arrived at those who listened.
	Messages int64 `json:"messages,omitempty"`
	// Evicted is how many keys the server evicted meanwhile, where that was asked.
	Evicted int64 `json:"evicted_keys,omitempty"`
	// Foreign is the share of the machine's cores taken by neither the server
	// nor the generator, when both are known.
	Foreign float64 `json:"foreign_cpu_share,omitempty"`

	histogram recorder
}

// ErrorText is an error reply and how often it came.
type ErrorText struct {
	Text  string `json:"text"`
	Count int64  `json:"count"`
}

// OpResult is the share of one op in a mix.
type OpResult struct {
	Name    string  `json:"name"`
	Count   int64   `json:"count"`
	Latency Latency `json:"latency"`
}

// Sample is one interval of the run.
type Sample struct {
	Second    float64 `json:"second"`
	Rate      float64 `json:"requests_per_second"`
	MaxMicros float64 `json:"max_us"`
}

// Load says how busy the generator was. Busy is the CPU time of its threads
// over the time they had; Wanted adds the time they stood in line for a core.
type Load struct {
	Threads   int     `json:"threads"`
	Busy      float64 `json:"busy"`
	Wanted    float64 `json:"busy_or_waiting_for_a_core"`
	Saturated bool    `json:"saturated"`
}

// Saturation is the share of its time above which the generator cannot be
// trusted to ask as fast as the server could answer.
const Saturation = 0.95

// Probe lets a caller read the server's counters at the edges of the measured
// window.
type Probe struct{ Begin, End func() }

// Run puts the workload on the target and returns what it measured. It fails
// when a connection is refused or lost, when the server stops answering, or
// when the context ends; error replies do not fail a run, they are counted.
func Run(ctx context.Context, target Target, w Workload) (Result, error) {
	return RunProbed(ctx, target, w, Probe{})
}

// RunProbed is Run with a probe, which is called when the measured window begins and ends.
func RunProbed(ctx context.Context, target Target, w Workload, p Probe) (Result, error) {
	w = w.withDefaults()
	routes, err := findRoutes(ctx, target, w)
	if err != nil {
		return Result{}, err
	}
	return runRoutes(ctx, routes, w, p)
}

// runRoutes runs a valid workload. Each worker's connections take the routes in turn.
func runRoutes(ctx context.Context, routes []route, w Workload, p Probe) (Result, error) {
	r := &round{workload: w, pool: NewDataPool(w.DataMax, w.Seed)}
	workers := make([]*worker, 0, w.Threads)
	defer func() {
		for _, wk := range workers {
			wk.close()
		}
	}()
	for part := range w.Threads {
		wk, err := newWorker(r, part)
		if err != nil {
			return Result{}, err
		}
		workers = append(workers, wk)
		for _, to := range routes {
			wk.routeKeys = append(wk.routeKeys, to.picker(w, part))
		}
	}
	for i := range w.Connections {
		wk, to := workers[i%len(workers)], i/len(workers)%len(routes)
		c, err := w.Conns.dial(ctx, routes[to].target, i, routes[to].greeting()...)
		if err != nil {
			return Result{}, fmt.Errorf("connection %d: %w", i+1, err)
		}
		c.keys = wk.routeKeys[to]
		if err := wk.adopt(c); err != nil {
			c.close()
			return Result{}, fmt.Errorf("connection %d: %w", i+1, err)
		}
	}
	for i, command := range w.audience {
		c, err := dialConn(ctx, routes[0].target, w.Connections+i, command...)
		if err != nil {
			return Result{}, fmt.Errorf("listener %d: %w", i+1, err)
		}
		if err := workers[0].listen(c); err != nil {
			c.close()
			return Result{}, fmt.Errorf("listener %d: %w", i+1, err)
		}
	}

	stopWatching := context.AfterFunc(ctx, func() { r.stop.Store(true) })
	defer stopWatching()

	if p.Begin != nil && w.Warmup == 0 { // once the workers run, this goroutine may wait milliseconds for a core
		p.Begin()
	}
	r.origin = time.Now()
	r.measureFrom = int64(w.Warmup)
	if w.Requests == 0 {
		r.until = int64(w.Warmup + w.Duration)
	}
	errs := make([]error, len(workers))
	var group sync.WaitGroup
	for i, wk := range workers {
		group.Go(func() {
			if errs[i] = wk.run(); errs[i] != nil {
				r.stop.Store(true) // one lost connection ends the run for all
			}
		})
	}
	if p.Begin != nil && w.Warmup > 0 {
		select {
		case <-time.After(time.Until(r.origin.Add(w.Warmup))):
		case <-ctx.Done():
		}
		p.Begin()
	}
	group.Wait()
	if p.End != nil {
		p.End()
	}
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	// The first worker's complaint about being stopped is not the cause.
	for _, err := range errs {
		if err != nil && !errors.Is(err, errStopped) {
			return Result{}, err
		}
	}
	return summarize(r, workers), nil
}

// round is what the workers of one run share. Immutable while they run, but
// for stop.
type round struct {
	workload Workload
	pool     []byte
	origin   time.Time // zero of all times below, which are in nanoseconds
	// Replies that arrive before measureFrom are not counted; after until (0:
	// never) nothing is sent.
	measureFrom int64
	until       int64
	stop        atomic.Bool
}

func (r *round) now() int64 { return int64(time.Since(r.origin)) }

func summarize(r *round, workers []*worker) Result {
	w := r.workload
	result := Result{
		Name: w.Name, Connections: w.Connections, Pipeline: w.Pipeline, OfferedRate: w.Rate,
		histogram: newRecorder(),
	}
	var last int64
	var busy, wanted float64
	ops := make([]recorder, len(w.Ops))
	texts := map[string]int64{}
	var slots []slot
	for i := range ops {
		ops[i] = newRecorder()
	}
	for _, wk := range workers {
		result.Requests += wk.replies
		result.Unsent += wk.unsent
		result.Messages += wk.measured
		result.BytesIn += wk.bytesIn
		result.BytesOut += wk.bytesOut
		result.Errors += wk.errors
		for text, n := range wk.errorTexts {
			texts[text] += n
		}
		last = max(last, wk.lastReply)
		busy += wk.busy
		wanted += wk.wanted
		for i := range wk.recorders {
			ops[i].merge(wk.recorders[i])
			result.histogram.merge(wk.recorders[i])
		}
		for i, s := range wk.slots {
			if i == len(slots) {
				slots = append(slots, slot{})
			}
			slots[i].replies += s.replies
			slots[i].latest = max(slots[i].latest, s.latest)
		}
	}
	if w.Requests == 0 {
		last = max(last, r.until)
	}
	result.Seconds = float64(max(last-r.measureFrom, 1)) / 1e9
	result.Rate = float64(result.Requests) / result.Seconds
	result.Latency = result.histogram.summary()
	if len(ops) > 1 {
		for i, op := range w.Ops {
			s := ops[i].summary()
			s.Curve = nil
			result.Ops = append(result.Ops, OpResult{op.Name, s.Count, s})
		}
	}
	for text, n := range texts {
		result.ErrorTexts = append(result.ErrorTexts, ErrorText{text, n})
	}
	slices.SortFunc(result.ErrorTexts, func(a, b ErrorText) int { return int(b.Count - a.Count) })
	interval := workers[0].interval
	for i, s := range slots {
		seconds := float64(interval) / 1e9
		if left := result.Seconds - float64(i)*seconds; left < seconds {
			if left < seconds/2 { // a sliver says nothing about the rate
				break
			}
			seconds = left
		}
		result.Series = append(result.Series, Sample{
			Second: float64(i+1) * float64(interval) / 1e9, Rate: float64(s.replies) / seconds, MaxMicros: float64(s.latest) / 1000,
		})
	}
	n := float64(len(workers))
	result.Generator = Load{Threads: len(workers), Busy: busy / n, Wanted: wanted / n}
	result.Generator.Saturated = result.Generator.Wanted >= Saturation
	return result
}

// SumResults adds up runs that took place at the same time. The generator is as busy as in the
// busiest of them, since one saturated run makes the sum too low.
func SumResults(parts []Result) Result {
	sum := Result{Name: parts[0].Name, Pipeline: parts[0].Pipeline}
	latencies, serverMicros := newRecorder(), 0.0
	for _, r := range parts {
		sum.Connections += r.Connections
		sum.Requests += r.Requests
		sum.Rate += r.Rate
		sum.BytesIn += r.BytesIn
		sum.BytesOut += r.BytesOut
		sum.Seconds = max(sum.Seconds, r.Seconds)
		sum.Generator = Load{
			Threads: sum.Generator.Threads + r.Generator.Threads, Saturated: sum.Generator.Saturated || r.Generator.Saturated,
			Busy: max(sum.Generator.Busy, r.Generator.Busy), Wanted: max(sum.Generator.Wanted, r.Generator.Wanted),
		}
		serverMicros += r.ServerMicros * float64(r.Requests)
		latencies.merge(r.histogram)
	}
	sum.Latency, sum.ServerMicros = latencies.summary(), serverMicros/float64(max(sum.Requests, 1))
	return sum
}
