package bench

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/report"
)

// A Command is the command line that has parsed the Flags, and has the output.
type Command interface {
	Flags() *pflag.FlagSet
	OutOrStdout() io.Writer
	ErrOrStderr() io.Writer
}

// A Server is the one that the connection flags describe, which all tools share.
type Server interface {
	// Named reports whether the flags say where the server is.
	Named() bool
	Endpoint() (Endpoint, error)
}

// An Endpoint says how to connect to a server and log in.
type Endpoint struct {
	Network, Address   string
	TLS                *tls.Config // nil without
	Username, Password string
	// PasswordOptional says that a server without a password is used all the same.
	PasswordOptional bool
	Database         int
}

// Run does what the flags ask for. It loads server, unless the flags ask for servers that it starts by itself.
func (f *Flags) Run(ctx context.Context, cmd Command, server Server) error {
	f.server = server
	if err := cmp.Or(f.sparesData(), writable(f.json, f.html, f.hgrm, f.out, f.raw)); err != nil {
		return err
	}
	if f.sweep {
		return f.runSweep(ctx, cmd)
	} else if f.loads != "" {
		return errors.New("--loads needs --sweep")
	} else if f.disk {
		return errors.New("--disk needs --sweep")
	}
	if f.cluster && (f.compare || f.memory || f.profile != "" || len(f.from) > 0) {
		return errors.New("--cluster runs tests on a cluster that is there; clusters are compared by --compare --sections cluster")
	}
	if f.kills < 1 {
		return errors.New("--kills must be at least 1")
	}
	if f.ioThreads < 0 {
		return errors.New("--io-threads must not be negative")
	}
	if f.previous != "" && !f.compare {
		return errors.New("--previous needs --compare or --sweep")
	}
	if len(f.traces) > 0 && !f.measuresHitRates() {
		return errors.New("--trace needs the section cache-hits of --profile cache or --compare")
	}
	if f.profile == cacheProfile && f.server.Named() {
		return errors.New("--profile cache starts its own servers: name executables with --subject and --peers, not an address")
	}
	switch {
	case f.compare || f.profile == cacheProfile || f.memory || len(f.from) > 0:
		return f.runComparison(ctx, cmd)
	case f.profile != "":
		return f.runProfile(ctx, cmd)
	}
	return f.runTests(ctx, cmd)
}

// target returns the server that the flags name.
func (f *Flags) target() (generator.Target, error) {
	e, err := f.server.Endpoint()
	t := generator.Target{
		Network: e.Network, Address: e.Address, TLS: e.TLS,
		Username: e.Username, Password: e.Password, PasswordOptional: e.PasswordOptional, DB: e.Database, Cluster: f.cluster,
	}
	if f.resp3 {
		t.Protocol = 3
	}
	return t, err
}

// workloads returns one workload per test.
func (f *Flags) workloads() ([]generator.Workload, error) {
	pattern, err := generator.ParsePattern(f.keyPattern)
	if err != nil {
		return nil, err
	}
	size := f.dataSize
	if f.dataSizeRange != "" {
		size = f.dataSizeRange
	}
	low, high, err := generator.ParseRange(size)
	if err != nil {
		return nil, err
	}
	base := generator.Workload{
		Connections: f.connections, Pipeline: f.pipeline, Threads: f.threads,
		Requests: f.requests, Duration: f.testTime, Warmup: f.warmup, Rate: f.rate, Timeout: f.timeout,
		Keys: generator.Keys{
			Pattern: pattern, Count: f.keyspace, Prefix: f.keyPrefix, Size: f.keySize,
			Exponent: f.zipfExponent, Median: f.keyMedian, Stddev: f.keyStddev,
		},
		DataMin: low, DataMax: high, Seed: f.seed,
	}
	if f.testTime > 0 {
		base.Requests = 0
	}
	mixed := func(ops []generator.Op, err error) ([]generator.Workload, error) {
		base.Ops = ops
		return []generator.Workload{base}, err
	}
	switch {
	case len(f.commands) > 0:
		return mixed(f.templates())
	case f.mix != "":
		return mixed(generator.ParseMix(f.mix))
	case f.ratio != "":
		sets, gets, found := strings.Cut(f.ratio, ":")
		if !found {
			return nil, fmt.Errorf("--ratio %q is not SET:GET", f.ratio)
		}
		return mixed(generator.ParseMix("set:" + sets + ",get:" + gets))
	}
	var workloads []generator.Workload
	for name := range strings.SplitSeq(f.tests, ",") {
		op, err := generator.Builtin(name, 1)
		if err != nil {
			return nil, err
		}
		w := base
		w.Ops = []generator.Op{op}
		workloads = append(workloads, w)
	}
	return workloads, nil
}

func (f *Flags) templates() ([]generator.Op, error) {
	if n := len(f.commandRatios); n > 0 && n != len(f.commands) {
		return nil, fmt.Errorf("%d commands but %d command ratios", len(f.commands), n)
	}
	var ops []generator.Op
	for i, command := range f.commands {
		weight := 1
		if len(f.commandRatios) > 0 {
			weight = f.commandRatios[i]
		}
		op, err := generator.Template(command, weight)
		if err != nil {
			return nil, err
		}
		ops = append(ops, op)
	}
	return ops, nil
}

func (f *Flags) runTests(ctx context.Context, cmd Command) error {
	workloads, err := f.workloads()
	if err != nil {
		return err
	}
	target, err := f.target()
	if err != nil {
		return err
	}
	if f.fill {
		if err := generator.Fill(ctx, target, workloads[0]); err != nil {
			return err
		}
	}
	var results []generator.Result
	for _, w := range workloads {
		result, err := generator.Run(ctx, target, w)
		if err != nil {
			return err
		}
		results = append(results, result)
	}
	out := cmd.OutOrStdout()
	switch {
	case f.csv:
		err = report.WriteCSV(out, results)
	case f.quiet:
		err = report.WriteQuiet(out, results)
	default:
		err = report.WriteText(out, results)
	}
	environment := comparison.ReadEnvironment()
	err = errors.Join(err,
		save(f.json, func(w io.Writer) error {
			return report.WriteJSON(w, report.Report{Environment: environment, Results: results})
		}),
		save(f.html, func(w io.Writer) error { return report.WriteHTML(w, environment, results) }),
		save(f.hgrm, func(w io.Writer) error { return generator.WritePercentiles(w, results) }))
	if err != nil {
		return err
	}
	failed := int64(0)
	for _, r := range results {
		failed += r.Errors
	}
	if failed > 0 {
		return fmt.Errorf("%d error replies", failed)
	}
	return nil
}
