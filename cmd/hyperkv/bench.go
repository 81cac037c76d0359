package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hyperkv/bench"
)

// benchFlags are the flags of "hyperkv bench". Where redis-benchmark or
// memtier_benchmark has a flag of the same meaning, it has the same name here.
type benchFlags struct {
	connectFlags
	resp3, cluster bool

	tests, mix, ratio string
	commands          []string
	commandRatios     []int
	connections       int
	threads           int
	pipeline          int
	requests          int64
	testTime          time.Duration
	warmup            time.Duration
	timeout           time.Duration
	rate              float64
	dataSize          string
	dataSizeRange     string
	keyspace          uint64
	keyPattern        string
	keyPrefix         string
	keySize           int
	zipfExponent      float64
	keyMedian         float64
	keyStddev         float64
	seed              uint64
	fill              bool

	quiet, csv                 bool
	json, hgrm, html, out, raw string
	from                       []string
	compare, memory, strict    bool
	sweep, disk                bool
	loads                      string
	profile, subject, previous string
	peers, sections, traces    []string
	noPeers                    bool
	rounds, kills, ioThreads   int
	bigKeys                    uint64
	dir                        string
}

// newBenchCommand returns "hyperkv bench".
func newBenchCommand() *cobra.Command {
	f := &benchFlags{}
	cmd := &cobra.Command{
		Use:   "bench [flags]",
		Short: "Benchmark a Redis-compatible server, or compare several",
		Long: `Benchmark any Redis-compatible server, or compare HyperKV with Redis and Valkey (its peers).

By default the load is closed-loop: a connection sends its next pipeline when all replies to the
last one have arrived. With --rate it is open-loop: requests are scheduled at fixed times, and latency
is measured from the scheduled time, which avoids coordinated omission.

Command templates can contain __key__, __data__, __rand_int__ (12 digits), __field__ and __int__
(both repeat the last random number), and __rand_data__ (as long as __data__, but incompressible).

With --cluster, the connections are spread over the leaders in CLUSTER SLOTS, and each connection
uses only keys of its own node. Every command needs exactly one __key__. Redirects are not followed
and count as errors.

--compare finds the peers in --peers, or else in the variables REDIS8 and VALKEY9, or else on PATH.
Each peer also runs with io-threads, and results are relative to the best peer. Three sections run only
on request: "targets" has just the main performance targets, "redis8" the commands that Redis has added
since 7.4, and "scaling" compares HyperKV on 1, 2, 4... cores with the same number of single-core servers.

--sweep compares the servers' CPU time on a load for each command, in many short paired turns. A control
shows the noise, and --out is not written if that is above 5%. A load takes about 20 seconds, and all
of them about three hours. Beside --out NAME.md it writes the chart NAME.svg.

The cluster-* sections compare three nodes with Redis Cluster, a single HyperKV, and etcd if it is on
PATH. They also measure how long a client stalls while nodes fail and restart.

The "standard" profile runs SET, GET and a mix of both at target rates, and eight scenarios,
covering expiry, 10 and 50 clients, large values, eviction and memory pressure. The last two are
skipped for a server that is given by its address.

The "cache" profile compares eviction: hit rates with equal numbers of keys (over a tenth of
--keyspace), writes and reads in a full cache (100 bytes times --keyspace), and resident memory against
the limit (while twice --big-keys keys are written). A profile fails if it misses any target.`,
		Example: `  hyperkv bench -t set,get -n 1000000 -P 16 -r 1000000
  hyperkv bench --mix get:70,set:30 --rate 100000 --test-time 30s --html report.html
  hyperkv bench --command 'HSET __key__ __field__ __data__' -r 100000
  hyperkv bench --cluster -p 7001 -t set,get -P 16 --fill
  hyperkv bench --compare --out report.md --raw results.json --html report.html
  hyperkv bench --compare --sections messages,scripts,tls --raw again.json
  hyperkv bench --compare --sections targets --rounds 3 --test-time 1500ms
  hyperkv bench --compare --sections targets --no-peers --previous /usr/bin/hyperkv
  hyperkv bench --compare --sections scaling --out scaling.md --html scaling.html
  hyperkv bench --from results.json --from again.json --out report.md
  hyperkv bench --sweep --loads '^Z.*100000'
  hyperkv bench --sweep --loads '^main' --no-peers --previous /usr/bin/hyperkv
  hyperkv bench --profile standard
  hyperkv bench --profile cache --trace requests.txt.gz
  hyperkv bench --profile cache --sections cache-hits -r 100000`,
		Args:         cobra.NoArgs,
		SilenceUsage: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			return f.run(ctx, cmd)
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	f.add(flags, benchmarkNames)
	flags.Lookup("host").DefValue, flags.Lookup("port").DefValue = defaultHost, defaultPort
	flags.IntVar(&f.database, "dbnum", 0, "Database number.")
	flags.BoolVarP(&f.resp3, "resp3", "3", false, "Use RESP3.")
	flags.BoolVar(&f.cluster, "cluster", false, "Cluster mode: send load to all leaders.")

	flags.StringVarP(&f.tests, "tests", "t", "set,get", "Tests to run, in order.")
	flags.StringVar(&f.mix, "mix", "", "Run one test with a mix of commands, such as get:70,set:30.")
	flags.StringVar(&f.ratio, "ratio", "", "Run one test with this SET:GET ratio, such as 1:10.")
	flags.StringArrayVar(&f.commands, "command", nil, "Command template. Repeat the flag for a mix.")
	flags.IntSliceVar(&f.commandRatios, "command-ratio", nil, "Weights of the command templates, in order.")
	flags.IntVarP(&f.connections, "clients", "c", 50, "Number of connections.")
	flags.IntVar(&f.threads, "threads", 1, "Number of load generator threads.")
	flags.IntVarP(&f.pipeline, "pipeline", "P", 1, "Pipeline depth. With --rate, the maximum number of requests in flight per connection.")
	flags.Int64VarP(&f.requests, "requests", "n", 100_000, "Requests per test.")
	flags.DurationVar(&f.testTime, "test-time", 0, "Duration of a test, instead of --requests. With --compare, the duration of one run.")
	flags.DurationVar(&f.warmup, "warmup", 0, "Warm-up time before measuring.")
	flags.DurationVar(&f.timeout, "timeout", 30*time.Second, "Give up if no reply arrives for this long.")
	flags.Float64Var(&f.rate, "rate", 0, "Open loop: total requests per second.")
	flags.StringVarP(&f.dataSize, "data-size", "d", "32", "Value size in bytes, or a range such as 10-100.")
	flags.StringVar(&f.dataSizeRange, "data-size-range", "", "Range of value sizes. Overrides --data-size.")
	flags.Uint64VarP(&f.keyspace, "keyspace", "r", 1_000_000, "Number of keys.")
	flags.StringVar(&f.keyPattern, "key-pattern", "uniform", "Key distribution: uniform, sequential, zipf or gaussian (or R, S, Z, G).")
	flags.StringVar(&f.keyPrefix, "key-prefix", "key:", "Key prefix.")
	flags.IntVar(&f.keySize, "key-size", 0, "Key size in bytes. 0 means 16, or more if the keyspace needs it.")
	flags.Float64Var(&f.zipfExponent, "key-zipf-exp", 0.99, "Exponent of the zipf distribution.")
	flags.Float64Var(&f.keyMedian, "key-median", 0, "Center of the gaussian distribution. 0 means the middle of the keyspace.")
	flags.Float64Var(&f.keyStddev, "key-stddev", 0, "Standard deviation of the gaussian distribution. 0 means a sixth of the keyspace.")
	flags.Uint64Var(&f.seed, "seed", 1, "Random seed.")
	flags.BoolVar(&f.fill, "fill", false, "Write every key once before the first test.")

	flags.BoolVarP(&f.quiet, "quiet", "q", false, "Print one line per test.")
	flags.BoolVar(&f.csv, "csv", false, "Print CSV.")
	flags.StringVar(&f.json, "json", "", "Write the results to this file as JSON.")
	flags.StringVar(&f.html, "html", "", "Write a report with charts to this file.")
	flags.StringVar(&f.hgrm, "hgrm", "", "Write the latency distribution to this file in HdrHistogram format.")

	flags.BoolVar(&f.compare, "compare", false, "Start HyperKV and its peers, and compare them.")
	flags.BoolVar(&f.sweep, "sweep", false, "Start HyperKV and its peers, and compare their CPU time for each command.")
	flags.BoolVar(&f.disk, "disk", false, "Sweep the storage backends beside Kvrocks, with ten times as much data as memory.")
	flags.StringVar(&f.loads, "loads", "", "Sweep only the loads whose names match this regular expression, such as '^HGET,' or '^main'.")
	flags.BoolVar(&f.memory, "memory", false, "Compare only resident memory per key.")
	flags.StringVar(&f.profile, "profile", "", "Check the targets of a profile: standard or cache.")
	flags.StringArrayVar(&f.traces, "trace", nil, "Also measure hit rates on this trace file: one key per line, plain or gzip. Can be repeated.")
	flags.StringVar(&f.subject, "subject", "", "Server executable under test. Default: this one.")
	flags.StringSliceVar(&f.peers, "peers", nil, "Executables of the peers. Default: $REDIS8 and $VALKEY9, or redis-server and valkey-server on PATH.")
	flags.IntVar(&f.ioThreads, "io-threads", 0, "io-threads for each peer's second run. 1 skips that run. 0 means all cores but one, from 2 to 8.")
	flags.StringVar(&f.previous, "previous", "", "Executable of an earlier HyperKV to compare with. With --compare, a workload that is more than 5% slower misses its target.")
	flags.BoolVar(&f.noPeers, "no-peers", false, "Run the comparison without peers.")
	flags.StringSliceVar(&f.sections, "sections", nil, "Sections of the comparison to run: "+joinSections()+".")
	flags.IntVar(&f.rounds, "rounds", 3, "Number of rounds in the comparison. With --sweep, 15 unless this is set.")
	flags.IntVar(&f.kills, "kills", bench.KillsJudged, "Number of node kills in the cluster-kill section.")
	flags.Uint64Var(&f.bigKeys, "big-keys", 10_000_000, "Number of keys in the fill and snapshot tests (snapshots use 5 million unless this is set). 0 skips both, and cache-memory.")
	flags.StringVar(&f.dir, "dir", "", "Directory for the compared servers' data. Default: the system's temporary directory.")
	flags.StringVar(&f.out, "out", "", "Write the comparison to this file as Markdown.")
	flags.StringVar(&f.raw, "raw", "", "Write the comparison's raw data to this file as JSON.")
	flags.StringArrayVar(&f.from, "from", nil, "Report on the raw data in this file instead of measuring. Can be repeated: later files override earlier results.")
	flags.BoolVar(&f.strict, "strict", false, "Fail if the comparison misses a target.")
	cmd.MarkFlagsMutuallyExclusive("compare", "memory", "profile", "from")
	cmd.MarkFlagsMutuallyExclusive("mix", "ratio", "command", "tests")
	cmd.MarkFlagsMutuallyExclusive("requests", "test-time")
	cmd.MarkFlagsMutuallyExclusive("peers", "no-peers")
	return cmd
}

func (f *benchFlags) run(ctx context.Context, cmd *cobra.Command) error {
	if err := f.check(); err != nil {
		return err
	}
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
	if f.profile == cacheProfile && f.named() {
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

// cacheProfile is the name of a profile.
const cacheProfile = "cache"

// sectionGroups are the words that stand for several sections in --sections.
var sectionGroups = map[string][]bench.Section{cacheProfile: bench.CacheSections, "cluster": bench.ClusterSections}

func (f *benchFlags) measuresHitRates() bool {
	asked := len(f.sections) == 0 || slices.Contains(f.sections, cacheProfile) || slices.Contains(f.sections, string(bench.SectionCacheHits))
	return asked && (f.compare || f.profile == cacheProfile)
}

// target returns the server that the flags name.
func (f *benchFlags) target() (t bench.Target, err error) {
	who := f.login("")
	if err := requirePassword(who); err != nil {
		return t, err
	}
	t = bench.Target{Username: who.User, Password: who.Password, PasswordOptional: who.Optional, DB: f.database, Cluster: f.cluster}
	t.Network, t.Address = f.address(defaultHost, defaultPort)
	if f.resp3 {
		t.Protocol = 3
	}
	t.TLS, err = f.tls.config(t.Address)
	return t, err
}

// workloads returns one workload per test.
func (f *benchFlags) workloads(cmd *cobra.Command) ([]bench.Workload, error) {
	pattern, err := bench.ParsePattern(f.keyPattern)
	if err != nil {
		return nil, err
	}
	size := f.dataSize
	if f.dataSizeRange != "" {
		size = f.dataSizeRange
	}
	low, high, err := bench.ParseRange(size)
	if err != nil {
		return nil, err
	}
	base := bench.Workload{
		Connections: f.connections, Pipeline: f.pipeline, Threads: f.threads,
		Requests: f.requests, Duration: f.testTime, Warmup: f.warmup, Rate: f.rate, Timeout: f.timeout,
		Keys: bench.Keys{
			Pattern: pattern, Count: f.keyspace, Prefix: f.keyPrefix, Size: f.keySize,
			Exponent: f.zipfExponent, Median: f.keyMedian, Stddev: f.keyStddev,
		},
		DataMin: low, DataMax: high, Seed: f.seed,
	}
	if f.testTime > 0 {
		base.Requests = 0
	}
	mixed := func(ops []bench.Op, err error) ([]bench.Workload, error) {
		base.Ops = ops
		return []bench.Workload{base}, err
	}
	switch {
	case len(f.commands) > 0:
		return mixed(f.templates())
	case f.mix != "":
		return mixed(bench.ParseMix(f.mix))
	case f.ratio != "":
		sets, gets, found := strings.Cut(f.ratio, ":")
		if !found {
			return nil, fmt.Errorf("--ratio %q is not SET:GET", f.ratio)
		}
		return mixed(bench.ParseMix("set:" + sets + ",get:" + gets))
	}
	var workloads []bench.Workload
	for name := range strings.SplitSeq(f.tests, ",") {
		op, err := bench.Builtin(name, 1)
		if err != nil {
			return nil, err
		}
		w := base
		w.Ops = []bench.Op{op}
		workloads = append(workloads, w)
	}
	return workloads, nil
}

func (f *benchFlags) templates() ([]bench.Op, error) {
	if n := len(f.commandRatios); n > 0 && n != len(f.commands) {
		return nil, fmt.Errorf("%d commands but %d command ratios", len(f.commands), n)
	}
	var ops []bench.Op
	for i, command := range f.commands {
		weight := 1
		if len(f.commandRatios) > 0 {
			weight = f.commandRatios[i]
		}
		op, err := bench.Template(command, weight)
		if err != nil {
			return nil, err
		}
		ops = append(ops, op)
	}
	return ops, nil
}

func (f *benchFlags) runTests(ctx context.Context, cmd *cobra.Command) error {
	workloads, err := f.workloads(cmd)
	if err != nil {
		return err
	}
	target, err := f.target()
	if err != nil {
		return err
	}
	if f.fill {
		if err := bench.Fill(ctx, target, workloads[0]); err != nil {
			return err
		}
	}
	var results []bench.Result
	for _, w := range workloads {
		result, err := bench.Run(ctx, target, w)
		if err != nil {
			return err
		}
		results = append(results, result)
	}
	out := cmd.OutOrStdout()
	switch {
	case f.csv:
		err = bench.WriteCSV(out, results)
	case f.quiet:
		err = bench.WriteQuiet(out, results)
	default:
		err = bench.WriteText(out, results)
	}
	environment := bench.ReadEnvironment()
	err = errors.Join(err,
		save(f.json, func(w io.Writer) error {
			return bench.WriteJSON(w, bench.Report{Environment: environment, Results: results})
		}),
		save(f.html, func(w io.Writer) error { return bench.WriteHTML(w, environment, results) }),
		save(f.hgrm, func(w io.Writer) error { return bench.WritePercentiles(w, results) }))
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

// snapshotKeys is how many keys the comparison keeps and loads, unless it is told.
const snapshotKeys = 5_000_000

// plan returns the comparison that the flags ask for.
func (f *benchFlags) plan(cmd *cobra.Command) (bench.Plan, error) {
	subject := f.subject
	if subject == "" {
		own, err := os.Executable()
		if err != nil {
			return bench.Plan{}, err
		}
		subject = own
	} else if path, err := bench.Executable(subject); err == nil { // a missing subject is reported by its start
		subject = path
	}
	p := bench.Plan{
		Subject: bench.ServerAt(subject), Rounds: f.rounds, Duration: f.testTime, Warmup: f.warmup,
		Connections: f.connections, Threads: f.threads, Keys: f.keyspace, BigKeys: f.bigKeys, Tool: bench.ToolOnPath(),
		SnapshotKeys: snapshotKeys, Kills: f.kills, IOThreads: cmp.Or(f.ioThreads, bench.DefaultIOThreads()),
		Progress: func(format string, args ...any) { fmt.Fprintf(cmd.ErrOrStderr(), format+"\n", args...) },
	}
	if f.dir != "" { // the servers work elsewhere
		dir, err := filepath.Abs(f.dir)
		if err != nil {
			return bench.Plan{}, err
		}
		p.Dir = dir
	}
	if cmd.Flags().Changed("big-keys") {
		p.SnapshotKeys = f.bigKeys
	}
	if f.subject == "" { // this executable, whatever its file is called
		p.Subject.Name, p.Subject.Brand = "HyperKV", bench.HyperKV
	}
	for _, name := range f.sections {
		if group, ok := sectionGroups[name]; ok {
			p.Sections = append(p.Sections, group...)
			continue
		}
		section := bench.Section(name)
		if !slices.Contains(bench.Sections, section) {
			return bench.Plan{}, fmt.Errorf("unknown section %q: %s", name, joinSections())
		}
		p.Sections = append(p.Sections, section)
	}
	if !f.noPeers {
		p.Etcd = bench.EtcdOnPath()
	}
	var err error
	if f.previous != "" {
		if p.Previous, err = bench.Executable(f.previous); err != nil {
			return bench.Plan{}, fmt.Errorf("--previous: %w", err)
		}
	}
	switch {
	case f.noPeers:
	case len(f.peers) > 0:
		for _, peer := range f.peers {
			path, err := bench.Executable(peer)
			if err != nil {
				return bench.Plan{}, err
			}
			p.Peers = append(p.Peers, bench.ServerAt(path))
		}
	default:
		p.Peers, err = bench.FindPeers()
	}
	return p, err
}

// comparison measures one, or reads what an earlier one has measured.
func (f *benchFlags) comparison(ctx context.Context, cmd *cobra.Command) (*bench.Comparison, error) {
	if len(f.from) > 0 {
		return readComparisons(f.from)
	}
	plan, err := f.plan(cmd)
	if err != nil {
		return nil, err
	}
	if plan.Traces, err = bench.ReadTraces(f.traces); err != nil {
		return nil, err
	}
	if f.profile == cacheProfile {
		return bench.ProfileCache(ctx, plan)
	}
	if f.memory {
		return bench.MemoryOnly(ctx, plan)
	}
	return bench.Compare(ctx, plan)
}

// readComparisons reads raw data and puts it together.
func readComparisons(paths []string) (all *bench.Comparison, err error) {
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if _, err := bench.ReadSweep(bytes.NewReader(text)); err == nil {
			return nil, fmt.Errorf("%s is the raw data of a sweep: add --sweep", path)
		}
		c, err := bench.ReadComparison(bytes.NewReader(text))
		if err == nil && all != nil {
			c, err = bench.Merge(all, c)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = c
	}
	return all, nil
}

// besideOut returns the name of a file if it lies in the folder of --out, so that the report can refer to it.
func (f *benchFlags) besideOut(path string) string {
	if path == "" || filepath.Dir(path) != filepath.Dir(f.out) {
		return ""
	}
	return filepath.Base(path)
}

func (f *benchFlags) runComparison(ctx context.Context, cmd *cobra.Command) error {
	c, err := f.comparison(ctx, cmd)
	if c == nil {
		return err
	}
	raw := f.raw
	if raw == "" {
		raw = f.json
	}
	data := raw
	if data == "" && len(f.from) == 1 {
		data = f.from[0]
	}
	err = errors.Join(err, // of the sections that have failed
		bench.WriteComparison(cmd.OutOrStdout(), c),
		save(f.out, func(w io.Writer) error { return bench.WriteMarkdown(w, c, f.besideOut(data), f.besideOut(f.html)) }),
		save(raw, func(w io.Writer) error { return bench.WriteJSON(w, c) }),
		save(f.html, func(w io.Writer) error { return bench.WriteComparisonHTML(w, c) }))
	if err != nil {
		return err
	}
	verdicts := map[bench.Verdict]int{}
	for _, bar := range c.Bars {
		verdicts[bar.Verdict]++
	}
	missed := verdicts[bench.Fail]
	if f.profile != "" && len(c.Bars) == 0 {
		return errors.New("nothing was measured")
	}
	if f.profile != "" && verdicts[bench.Pass] < len(c.Bars) {
		return fmt.Errorf("%d of %d bars missed, %d not measured", missed, len(c.Bars), verdicts[bench.NotMeasured])
	}
	if f.strict && missed > 0 {
		return fmt.Errorf("%d bars missed", missed)
	}
	return nil
}

func (f *benchFlags) runProfile(ctx context.Context, cmd *cobra.Command) error {
	if f.profile != "standard" {
		return fmt.Errorf("unknown profile %q: standard or cache", f.profile)
	}
	plan, err := f.plan(cmd)
	if err != nil {
		return err
	}
	var results []bench.ProfileResult
	if !f.named() {
		results, err = bench.ProfileOwn(ctx, plan)
	} else {
		var target bench.Target
		if target, err = f.target(); err == nil {
			results, err = bench.Profile(ctx, target, plan)
		}
	}
	if err != nil {
		return err
	}
	environment := bench.ReadEnvironment()
	var runs []bench.Result
	missed := 0
	for _, r := range results {
		if r.Verdict != bench.NotMeasured {
			runs = append(runs, r.Offered)
		}
		if r.Verdict == bench.Fail {
			missed++
		}
	}
	err = errors.Join(
		bench.WriteProfile(cmd.OutOrStdout(), environment, results),
		save(f.json, func(w io.Writer) error { return bench.WriteJSON(w, results) }),
		save(f.html, func(w io.Writer) error { return bench.WriteHTML(w, environment, runs) }))
	if err != nil {
		return err
	}
	if missed > 0 {
		return fmt.Errorf("%d of %d promises missed", missed, len(results))
	}
	return nil
}

func joinSections() string {
	names := make([]string, len(bench.Sections))
	for i, s := range bench.Sections {
		names[i] = string(s)
	}
	return strings.Join(names, ", ") + ", or cache or cluster for all that begin so"
}

// sparesData refuses to write a report over the data that it is made of.
func (f *benchFlags) sparesData() error {
	for _, data := range append([]string{f.raw, f.json}, f.from...) {
		for _, report := range []string{f.out, f.html, f.hgrm} {
			if data != "" && report != "" && sameRegularFile(data, report) {
				return fmt.Errorf("%s is named for both the data and the report", report)
			}
		}
	}
	return nil
}

func sameRegularFile(a, b string) bool {
	first, missing := os.Stat(a)
	if missing != nil {
		return filepath.Clean(a) == filepath.Clean(b)
	}
	second, err := os.Stat(b)
	return err == nil && first.Mode().IsRegular() && os.SameFile(first, second)
}

// writable finds out before a long run whether its result can be saved.
func writable(paths ...string) error {
	for _, path := range paths {
		if path == "" {
			continue
		}
		_, missing := os.Stat(path)
		file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o644)
		if err != nil {
			return err
		}
		file.Close()
		if missing != nil {
			os.Remove(path)
		}
	}
	return nil
}

// save writes a file; an empty path writes nothing.
func save(path string, write func(io.Writer) error) error {
	if path == "" {
		return nil
	}
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}
