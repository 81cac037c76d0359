package bench

import (
	"time"

	"github.com/spf13/pflag"

	"hyperkv/bench/internal/comparison"
)

// Flags are the flags of "hyperkv bench". Where redis-benchmark or
// memtier_benchmark has a flag of the same meaning, it has the same name here. The connection flags are the caller's: see Server.
type Flags struct {
	server Server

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

// Add declares the flags.
func (f *Flags) Add(flags *pflag.FlagSet) {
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
	flags.IntVar(&f.kills, "kills", comparison.KillsJudged, "Number of node kills in the cluster-kill section.")
	flags.Uint64Var(&f.bigKeys, "big-keys", 10_000_000, "Number of keys in the fill and snapshot tests (snapshots use 5 million unless this is set). 0 skips both, and cache-memory.")
	flags.StringVar(&f.dir, "dir", "", "Directory for the compared servers' data. Default: the system's temporary directory.")
	flags.StringVar(&f.out, "out", "", "Write the comparison to this file as Markdown.")
	flags.StringVar(&f.raw, "raw", "", "Write the comparison's raw data to this file as JSON.")
	flags.StringArrayVar(&f.from, "from", nil, "Report on the raw data in this file instead of measuring. Can be repeated: later files override earlier results.")
	flags.BoolVar(&f.strict, "strict", false, "Fail if the comparison misses a target.")
}
