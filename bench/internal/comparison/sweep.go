package comparison

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"time"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/loads"
	"hyperkv/resp"
)

// A Sweep is the CPU time of many loads on several servers, measured in pairs:
//
//  1. All servers of a load stay up. One of them runs twice, and its second process is the control.
//  2. In each round every server takes a short turn with the same requests. The order rotates.
//  3. Only turns of one round are compared, so a machine whose speed drifts changes both sides of a ratio alike.
//
// It is plain data, from which the reports derive all ratios.
type Sweep struct {
	Environment Environment `json:"environment"`
	// Servers begin with the subject and end with the control.
	Servers []SweepServer `json:"servers"`
	// ControlOf is the index of the server that the control repeats.
	ControlOf   int     `json:"control_of"`
	Connections int     `json:"connections"`
	Keyspace    uint64  `json:"keyspace"`
	Rounds      int     `json:"rounds"`
	TurnSeconds float64 `json:"turn_seconds"`
	// MemoryBytes is what each server of RunDiskSweep may use, and 0 in any other sweep.
	MemoryBytes int64       `json:"memory_bytes,omitempty"`
	Loads       []SweepLoad `json:"loads"`
}

// A SweepServer takes part in a Sweep.
type SweepServer struct {
	Name    string `json:"name"`
	Brand   Brand  `json:"brand"`
	Version string `json:"version"`
	// Commit is what a HyperKV was built from, if it knows.
	Commit string `json:"commit,omitempty"`
}

// identify notes which build of the server is running.
func (s *SweepServer) identify(p *process) { s.Version, s.Commit = p.version, p.commit }

// A SweepLoad is what one load has measured.
type SweepLoad struct {
	Name   string `json:"name"`
	Family string `json:"family,omitempty"`
	// Main marks a main path, which does not count towards the mean of all commands.
	Main bool `json:"main,omitempty"`
	// Requests is the size of each turn. A request may be several commands, such as a transaction.
	Requests int64 `json:"requests"`
	// Turns are by server, as in Sweep.Servers.
	Turns []SweepTurns `json:"turns"`
	// Again is a second measurement, on new processes, of a load that was dearer than on another build.
	Again *SweepLoad `json:"again,omitempty"`
}

// SweepTurns has a value for each round, or the error reply of a server that cannot run the load.
type SweepTurns struct {
	Refusal   string    `json:"refusal,omitempty"`
	CPUMicros []float64 `json:"server_cpu_us_per_request,omitempty"`
	// Only main paths have these.
	Rate       []float64 `json:"requests_per_second,omitempty"`
	P99Micros  []float64 `json:"p99_us,omitempty"`
	P999Micros []float64 `json:"p999_us,omitempty"`
	// AnonymousBytes is the resident memory without mapped files after the last turn. Only RunDiskSweep measures it.
	AnonymousBytes int64 `json:"anonymous_bytes,omitempty"`
	// DeviceBytes is what the server has read from the disk, for each request. Only RunDiskSweep measures it.
	DeviceBytes []float64 `json:"device_bytes_per_request,omitempty"`
}

const (
	sweepRounds = 15
	sweepTurn   = 200 * time.Millisecond
	SweepShards = 2
	// MainTurnFactor is how much longer the turns of a main path are, whose latencies need more samples.
	MainTurnFactor = 3
	// SweepKeyspace is the Plan.Keys at which the datasets have the sizes in their names, and sweepKeyspaceMax the most.
	SweepKeyspace, sweepKeyspaceMax = 1_000_000, 5_000_000
)

// RunSweep measures the loads whose names match a regular expression, in any case of letters. Plan.Duration is the length of a
// turn, and Plan.Keys scales the datasets. With an error it returns the loads that are complete, if there are any.
func RunSweep(ctx context.Context, plan Plan, pattern string) (*Sweep, error) {
	chosen, err := chooseLoads(pattern)
	if err != nil {
		return nil, err
	}
	if plan, err = plan.forSweep(); err != nil {
		return nil, err
	}
	s := newSweeper(plan)
	defer s.stop()
	for i, l := range chosen {
		measured, err := s.measure(ctx, l)
		if err != nil && i == 0 {
			return nil, err
		} else if err != nil {
			return s.sweep, err
		}
		s.sweep.Loads = append(s.sweep.Loads, measured)
		plan.Progress("%d/%d  %s", i+1, len(chosen), s.sweep.line(measured))
	}
	return s.sweep, s.repeatDearer(ctx, chosen)
}

// repeatDearer measures again the loads that were dearer than on another build. Among hundreds of loads, the noise alone makes some so.
func (s *sweeper) repeatDearer(ctx context.Context, chosen []loads.Load) error {
	for i, l := range chosen {
		if first := &s.sweep.Loads[i]; s.sweep.isDearer(*first) {
			s.stop()
			again, err := s.measure(ctx, l)
			if err != nil {
				return err
			}
			first.Again = &again
			s.plan.Progress("again  %s", s.sweep.line(again))
		}
	}
	return nil
}

// forSweep returns the plan with the defaults of a sweep, or why no sweep can run with it.
func (p Plan) forSweep() (Plan, error) {
	if _, err := generator.ProcessCPU(os.Getpid()); err != nil {
		return p, err
	}
	p.Rounds, p.Duration = cmp.Or(p.Rounds, sweepRounds), cmp.Or(p.Duration, sweepTurn)
	if p = p.withDefaults(); p.Rounds < 0 || p.Duration < 0 || p.Keys > sweepKeyspaceMax {
		return p, fmt.Errorf("a sweep needs a positive number of rounds and length of a turn, and a keyspace of at most %d", sweepKeyspaceMax)
	}
	return p, nil
}

func chooseLoads(pattern string) ([]loads.Load, error) {
	if _, err := regexp.Compile(pattern); err != nil {
		return nil, fmt.Errorf("choose loads: %w", err)
	}
	match, err := regexp.Compile("(?i)" + pattern)
	if err != nil {
		return nil, err
	}
	// A name that is pasted from a report may have signs that mean something else in an expression.
	chosen := slices.DeleteFunc(loads.All(), func(l loads.Load) bool { return l.Name != pattern && !match.MatchString(l.Name) })
	if len(chosen) == 0 {
		return nil, fmt.Errorf(`no load matches %q: their names are like "HGET, hash of 10" and "main: GET, a million keys"`, pattern)
	}
	return chosen, nil
}

// A sweeper runs the loads of a Sweep. Owned by one goroutine.
type sweeper struct {
	plan    Plan
	servers []Server
	sweep   *Sweep

	running  []*loadRunner // by server
	settings loads.Server  // of those that are running
}

func newSweeper(plan Plan) *sweeper {
	servers := plan.servers()
	repeated := slices.IndexFunc(servers, func(s Server) bool { return s.Brand != HyperKV })
	if repeated < 0 {
		repeated = len(servers) - 1
	}
	control := servers[repeated]
	control.Name += " (control)"
	s := &sweeper{plan: plan, servers: append(servers, control), sweep: &Sweep{Environment: ReadEnvironment(), ControlOf: repeated,
		Connections: plan.Connections, Keyspace: plan.Keys, Rounds: plan.Rounds, TurnSeconds: plan.Duration.Seconds()}}
	for _, server := range s.servers {
		s.sweep.Servers = append(s.sweep.Servers, SweepServer{Name: server.Name, Brand: server.Brand})
	}
	return s
}

// use has servers with some settings running.
func (s *sweeper) use(ctx context.Context, settings loads.Server) error {
	if s.running != nil && s.settings == settings {
		return nil
	}
	s.stop()
	for i, server := range s.servers {
		r := &loadRunner{plan: s.plan}
		s.running = append(s.running, r)
		if err := r.start(ctx, server, settings); err != nil {
			return err
		}
		s.sweep.Servers[i].identify(r.process)
	}
	s.settings = settings
	return nil
}

func (s *sweeper) stop() {
	for _, r := range s.running {
		r.stop()
	}
	s.running = nil
}

func (s *sweeper) measure(ctx context.Context, l loads.Load) (SweepLoad, error) {
	measured := SweepLoad{Name: l.Name, Family: l.Family, Main: l.Main, Turns: make([]SweepTurns, len(s.servers))}
	if err := s.use(ctx, l.Server); err != nil {
		return measured, err
	}
	var able []int
	var rates []float64
	for i, r := range s.running {
		rate, err := r.warmUp(ctx, l)
		if refusal, refused := errors.AsType[resp.Error](err); refused && i > 0 {
			measured.Turns[i].Refusal = string(refusal)
		} else if err != nil {
			return measured, err
		} else {
			able, rates = append(able, i), append(rates, rate)
		}
	}
	seconds := s.plan.Duration.Seconds()
	if l.Main {
		seconds *= MainTurnFactor
	}
	// A server that is far slower than the others gets longer turns, within a bound.
	measured.Requests = s.running[0].bounded(int64(min(Median(rates), 3*slices.Min(rates)) * seconds))
	for round := range s.plan.Rounds {
		for place := range able {
			i := able[(round+place)%len(able)]
			result, err := s.running[i].turn(ctx, measured.Requests, uint64(round)+firstTurnSeed)
			if err != nil {
				return measured, err
			}
			measured.record(i, result)
		}
	}
	return measured, nil
}

// record adds a turn of a server.
func (l *SweepLoad) record(server int, result generator.Result) {
	t := &l.Turns[server]
	t.CPUMicros = append(t.CPUMicros, fourDigits(result.ServerMicros))
	if l.Main {
		t.Rate = append(t.Rate, fourDigits(result.Rate))
		t.P99Micros, t.P999Micros = append(t.P99Micros, fourDigits(result.Latency.P99)), append(t.P999Micros, fourDigits(result.Latency.P999))
	}
}

// fourDigits keeps the data file short.
func fourDigits(x float64) float64 {
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'g', 4, 64), 64) // it reads what it has written
	return x
}
