package comparison

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"time"

	"hyperkv/bench/internal/generator"
	"hyperkv/resp"
)

// Section is a part of the comparison that can be asked for alone.
type Section string

const (
	SectionSpeed       Section = "speed"
	SectionWorkloads   Section = "workloads"
	SectionTool        Section = "redis-benchmark"
	SectionShards      Section = "shards"
	SectionCollections Section = "collections"
	SectionDeletion    Section = "deletion"
	SectionMessages    Section = "messages"
	SectionScripts     Section = "scripts"
	SectionTLS         Section = "tls"
	SectionIdle        Section = "idle"
	SectionMemory      Section = "memory"
	SectionDurability  Section = "durability"
	SectionAOF         Section = "aof"
	SectionStartup     Section = "startup"
	SectionFill        Section = "fill"
	SectionFullSync    Section = "full-sync"

	SectionCacheHits    Section = "cache-hits"
	SectionCacheWrites  Section = "cache-writes"
	SectionCacheLatency Section = "cache-latency"
	SectionCacheMemory  Section = "cache-memory"

	SectionClusterSet     Section = "cluster-set"
	SectionClusterGet     Section = "cluster-get"
	SectionClusterSync    Section = "cluster-sync"
	SectionClusterIdle    Section = "cluster-idle"
	SectionClusterKill    Section = "cluster-kill"
	SectionClusterRestart Section = "cluster-restart"

	// SectionTargets is the rows of other sections that have the main targets.
	SectionTargets Section = "targets"
	// SectionScaling is the subject alone, on more and more cores; see Scaling.
	SectionScaling Section = "scaling"
	// SectionRedis8 is what Redis has added since 7.4. It needs Redis 8.8.
	SectionRedis8 Section = "redis8"
)

// Sections lists all of them in the order they run.
var Sections = []Section{SectionSpeed, SectionWorkloads, SectionTool, SectionShards, SectionCollections, SectionDeletion,
	SectionMessages, SectionScripts, SectionTLS, SectionIdle, SectionMemory, SectionDurability, SectionAOF, SectionStartup, SectionFill, SectionFullSync,
	SectionCacheHits, SectionCacheWrites, SectionCacheLatency, SectionCacheMemory,
	SectionClusterSet, SectionClusterGet, SectionClusterSync, SectionClusterIdle, SectionClusterKill, SectionClusterRestart,
	SectionTargets, SectionScaling, SectionRedis8}

// onRequest are the sections that run only when a plan names them.
var onRequest = []Section{SectionTargets, SectionScaling, SectionRedis8}

// Plan says what a comparison does.
type Plan struct {
	Subject     Server
	Peers       []Server
	Sections    []Section
	Rounds      int
	Duration    time.Duration // one case on one server in one round
	Warmup      time.Duration
	Connections int
	Threads     int
	Keys        uint64
	BigKeys     uint64 // the sections fill and cache-memory; 0 leaves them out
	// SnapshotKeys is how many keys the durability section keeps and loads; 0 leaves that out.
	SnapshotKeys uint64
	// Traces are played in the section cache-hits, after those that it draws.
	Traces []Trace
	// Dir is where the servers' directories are made; empty is os.TempDir.
	Dir string
	// Tool is redis-benchmark's executable; empty leaves its section out.
	Tool string
	// Etcd is etcd's executable; empty leaves it out of the section cluster-sync.
	Etcd string
	// Kills is how often the section cluster-kill kills a node.
	Kills int
	// IOThreads adds each Redis and Valkey a second time, with so many io-threads, wherever speed
	// is measured on a single server. Less than 2 adds none.
	IOThreads int
	// Previous is the executable of an earlier HyperKV, which takes turns with the other servers.
	// The subject may be at most 5 % slower on any workload. Empty leaves it out.
	Previous string
	// Progress is told what is happening; nil is silent.
	Progress func(format string, args ...any)

	// settle is the time a server gets to finish what follows a fill (tables
	// still moving, buffers of closed connections) before it is weighed.
	settle time.Duration
	starts int // per server, to learn its start-up time
	// crashBytes is how much log there is when a server is killed.
	crashBytes int64
	// idle is how many silent connections are weighed.
	idle int
	// cacheBytesMin is the least maxmemory of a scaled-down run: a server needs some for itself.
	cacheBytesMin int64
	// machine is what the section scaling divides up; nil is this machine.
	machine cpuTopology
	// loadCPUs has a CPU for each thread of the generator; nil leaves the threads to the kernel.
	loadCPUs []int
}

func (p Plan) withDefaults() Plan {
	if len(p.Sections) == 0 {
		p.Sections = slices.DeleteFunc(slices.Clone(Sections), func(s Section) bool { return slices.Contains(onRequest, s) })
	}
	if p.Rounds == 0 {
		p.Rounds = 3
	}
	if p.Duration == 0 {
		p.Duration = 3 * time.Second
	}
	if p.Warmup == 0 {
		p.Warmup = p.Duration / 6
	}
	if p.Connections == 0 {
		p.Connections = 50
	}
	if p.Threads == 0 {
		p.Threads = 1
	}
	if p.Keys == 0 {
		p.Keys = 1_000_000
	}
	if p.Kills == 0 {
		p.Kills = KillsJudged
	}
	if p.settle == 0 {
		p.settle = time.Second
	}
	if p.starts == 0 {
		p.starts = 9
	}
	if p.crashBytes == 0 {
		p.crashBytes = crashLogBytes
	}
	if p.idle == 0 {
		p.idle = 10_000
	}
	if p.cacheBytesMin == 0 {
		p.cacheBytesMin = 32 << 20
	}
	p.Peers = slices.Clone(p.Peers)
	if p.Previous != "" {
		p.Peers, p.Previous = slices.Insert(p.Peers, 0, Server{Name: previousName, Brand: HyperKV, Path: p.Previous}), ""
	}
	numberNamesakes(p.Peers)
	if dir := p.Dir; dir != "" {
		p = p.withEach(func(s *Server) { s.Dir = dir })
	}
	if p.Progress == nil {
		p.Progress = func(string, ...any) {}
	}
	for _, peer := range p.Peers {
		if peer.Name == p.Subject.Name { // a server held against itself
			p.Subject.Name += " (subject)"
			break
		}
	}
	return p
}

func (p Plan) servers() []Server { return append([]Server{p.Subject}, p.Peers...) }

// ToolOnPath finds redis-benchmark; empty when this machine has none.
func ToolOnPath() string {
	path, err := exec.LookPath("redis-benchmark")
	if err != nil {
		return ""
	}
	return path
}

// Comparison is everything a comparison measured.
type Comparison struct {
	Date        string           `json:"date"`
	Environment Environment      `json:"environment"`
	Settings    Settings         `json:"settings"`
	Servers     []ServerInfo     `json:"servers"`
	Speed       []SpeedCase      `json:"speed,omitempty"`
	Workloads   []SpeedCase      `json:"workloads,omitempty"`
	Tool        []ToolCase       `json:"redis_benchmark,omitempty"`
	Shards      []SpeedCase      `json:"shards,omitempty"`
	Collections []SpeedCase      `json:"collections,omitempty"`
	Redis8      []SpeedCase      `json:"redis8,omitempty"`
	Deletion    []DeletionFigure `json:"deletion,omitempty"`
	Messages    []SpeedCase      `json:"messages,omitempty"`
	Scripts     []SpeedCase      `json:"scripts,omitempty"`
	TLS         []SpeedCase      `json:"tls,omitempty"`
	Connections []ConnectionRow  `json:"connections,omitempty"`
	Idle        []IdleCPUFigure  `json:"idle,omitempty"`
	Memory      []MemoryRow      `json:"memory,omitempty"`
	Durability  *Durability      `json:"durability,omitempty"`
	Startup     []StartupFigure  `json:"startup,omitempty"`
	Fill        []FillFigure     `json:"fill,omitempty"`
	FullSync    []FullSyncFigure `json:"full_sync,omitempty"`

	CacheHits    []HitRow          `json:"cache_hits,omitempty"`
	CacheWrites  []SpeedCase       `json:"cache_writes,omitempty"`
	CacheLatency []EvictionLatency `json:"cache_latency,omitempty"`
	CacheMemory  []PeakFigure      `json:"cache_memory,omitempty"`

	Cluster ClusterFigures `json:"cluster,omitzero"`
	Scaling *Scaling       `json:"scaling,omitempty"`

	Bars  []Bar    `json:"bars"`
	Notes []string `json:"notes,omitempty"`
}

// SubjectOf is the name of the server that is judged.
func SubjectOf(c *Comparison) string {
	if len(c.Servers) == 0 {
		return ""
	}
	return c.Servers[0].Name
}

// A topic is a group of cases in which the subject and its peers take turns.
type topic struct {
	Title string
	Cases []SpeedCase
}

// Topics groups the speed cases in which the subject meets its peers, in the order of the reports.
func Topics(c *Comparison) []topic {
	topics := []topic{{"Strings", c.Speed}, {"Workloads", c.Workloads}, {"Collections", c.Collections}, {"Messages", c.Messages},
		{"Commands of Redis 8", c.Redis8}, {"Scripts", c.Scripts}, {"TLS", c.TLS}, {"Cache", c.CacheWrites}}
	if c.Durability != nil {
		topics = append(topics, topic{"With a log", c.Durability.Log})
	}
	return topics
}

// AllSpeedCases are all cases whose figure is a speed.
func AllSpeedCases(c *Comparison) (all [][]SpeedCase) {
	for _, t := range Topics(c) {
		all = append(all, t.Cases)
	}
	return append(all, c.Shards, c.Cluster.Set, c.Cluster.Get, c.Cluster.Sync)
}

// Settings are the parameters of a comparison.
type Settings struct {
	Rounds        int     `json:"rounds"`
	SecondsPerRun float64 `json:"seconds_per_run"`
	WarmupSeconds float64 `json:"warmup_seconds"`
	Connections   int     `json:"connections"`
	Threads       int     `json:"generator_threads"`
	Keys          uint64  `json:"keys"`
	KeyBytes      int     `json:"key_bytes"`
	ValueBytes    int     `json:"value_bytes"`
	BigKeys       uint64  `json:"big_keys"`
	SnapshotKeys  uint64  `json:"snapshot_keys"`
	IOThreads     int     `json:"io_threads,omitempty"`
}

// ServerInfo names a server of the comparison.
type ServerInfo struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

const (
	// KeyBytes is the size of each key of a comparison.
	KeyBytes = 16
	// ValueBytes is the size of a value, unless a case has its own.
	ValueBytes = 32
)

// Compare starts the servers, lets them take turns, and judges what it
// measured. Every server it started is gone when it returns. If a section fails, the others still run:
// their comparison is returned beside the error, and has a note about the failure.
func Compare(ctx context.Context, plan Plan) (*Comparison, error) {
	plan = plan.withDefaults()
	if plan.Subject.Path == "" {
		return nil, errNoServers
	}
	if slices.Equal(plan.Sections, []Section{SectionScaling}) {
		plan.Peers = nil // the report names no server that has not run
	}
	r := &Comparison{
		Date:        time.Now().UTC().Format("2006-01-02 15:04 MST"),
		Environment: ReadEnvironment(),
		Settings: Settings{
			Rounds: plan.Rounds, SecondsPerRun: plan.Duration.Seconds(), WarmupSeconds: plan.Warmup.Seconds(),
			Connections: plan.Connections, Threads: plan.Threads, Keys: plan.Keys,
			KeyBytes: KeyBytes, ValueBytes: ValueBytes, BigKeys: plan.BigKeys, SnapshotKeys: plan.SnapshotKeys,
		},
	}
	timed := plan.withIOThreads()
	if len(timed.Peers) > len(plan.Peers) {
		r.Settings.IOThreads = plan.IOThreads
	}
	servers, err := identify(ctx, timed.servers())
	if err != nil {
		return nil, err
	}
	r.Servers = servers
	var failures []error
	measured := false
	for _, section := range Sections {
		if !slices.Contains(plan.Sections, section) {
			continue
		}
		before := *r
		var err error
		switch section {
		case SectionSpeed:
			err = compareSpeed(ctx, timed, r)
		case SectionWorkloads:
			err = compareWorkloads(ctx, timed, r)
		case SectionIdle:
			err = compareIdle(ctx, plan, r)
		case SectionTargets:
			err = compareTargets(ctx, plan, r)
		case SectionScaling:
			err = compareScaling(ctx, plan, r)
		case SectionTool:
			err = compareTool(ctx, timed, r)
		case SectionShards:
			err = compareShards(ctx, plan, r)
		case SectionRedis8:
			err = compareRedis8(ctx, timed, r)
		case SectionCollections:
			err = compareCollections(ctx, timed, r)
		case SectionDeletion:
			err = compareDeletion(ctx, plan, r)
		case SectionMessages:
			err = compareMessages(ctx, plan, r)
		case SectionScripts:
			err = compareScripts(ctx, timed, r)
		case SectionTLS:
			err = compareTLS(ctx, plan, r)
		case SectionMemory:
			err = compareMemory(ctx, plan, r, memoryCases)
		case SectionDurability:
			err = compareDurability(ctx, plan, r)
		case SectionAOF:
			err = compareShardedLog(ctx, timed, r)
		case SectionStartup:
			err = compareStartup(ctx, plan, r)
		case SectionFill:
			err = compareFill(ctx, plan, r)
		case SectionFullSync:
			err = compareFullSync(ctx, plan, r)
		case SectionCacheHits:
			err = compareHits(ctx, plan, r)
		case SectionCacheWrites:
			err = compareEvictingWrites(ctx, timed, r)
		case SectionCacheLatency:
			err = compareEvictionLatency(ctx, plan, r)
		case SectionCacheMemory:
			err = comparePeaks(ctx, plan, r)
		default:
			err = compareCluster(ctx, plan, section, r)
		}
		if err == nil {
			measured = true
			continue
		}
		*r = before
		r.Notes = append(r.Notes, failureNote(section))
		failures = append(failures, fmt.Errorf("%s: %w", section, err))
		if ctx.Err() != nil {
			break
		}
		plan.Progress("%s failed: %v", section, err)
	}
	if !measured && len(failures) > 0 {
		return nil, errors.Join(failures...)
	}
	r.Bars = judge(r)
	return r, errors.Join(failures...)
}

func failureNote(section Section) string {
	return fmt.Sprintf("The section %s failed, and is left out.", section)
}

// identify starts each server once to learn its version.
func identify(ctx context.Context, servers []Server) ([]ServerInfo, error) {
	var infos []ServerInfo
	for _, s := range servers {
		p, err := start(ctx, s)
		if err != nil {
			return nil, err
		}
		infos = append(infos, ServerInfo{s.Name, p.version})
		p.stop()
	}
	return infos, nil
}

// SpeedCase is one command at one pipeline, on every server.
type SpeedCase struct {
	Name     string        `json:"name"`
	Op       string        `json:"op"`
	Pipeline int           `json:"pipeline"`
	Figures  []SpeedFigure `json:"figures"`
}

// SpeedFigure holds the medians of one server's rounds.
type SpeedFigure struct {
	Server       string             `json:"server"`
	Rate         float64            `json:"requests_per_second"`
	ServerMicros float64            `json:"server_cpu_us_per_request"`
	P50          float64            `json:"p50_us"`
	P99          float64            `json:"p99_us"`
	P999         float64            `json:"p99_9_us"`
	Max          float64            `json:"max_us"`
	Busy         float64            `json:"generator_busy"`
	Saturated    bool               `json:"generator_saturated"` // in most rounds
	Foreign      float64            `json:"foreign_cpu_share"`   // the most of any round
	Rounds       []generator.Result `json:"rounds"`
}

// FigureOf returns a server's figure in a case, or nil if the server has none.
func FigureOf(c SpeedCase, server string) *SpeedFigure {
	for i := range c.Figures {
		if c.Figures[i].Server == server {
			return &c.Figures[i]
		}
	}
	return nil
}

func speedCases() []SpeedCase {
	var cases []SpeedCase
	for _, pipeline := range []int{100, 16, 1} {
		for _, op := range []string{"get", "set"} {
			cases = append(cases, SpeedCase{Op: op, Pipeline: pipeline})
		}
	}
	cases = append(cases, SpeedCase{Op: "mget", Pipeline: 16}, SpeedCase{Op: "mset", Pipeline: 16})
	return named(cases)
}

func named(cases []SpeedCase) []SpeedCase {
	for i, c := range cases {
		cases[i].Name = SpeedCaseName(c.Op, c.Pipeline)
	}
	return cases
}

// SpeedCaseName is the name of the row that measures a built-in test at a pipeline depth.
func SpeedCaseName(op string, pipeline int) string {
	titles := map[string]string{"get": "GET", "set": "SET", "mget": "MGET of 10 keys", "mset": "MSET of 10 keys"}
	return fmt.Sprintf("%s, pipeline %d", titles[op], pipeline)
}

func compareSpeed(ctx context.Context, plan Plan, r *Comparison) error {
	var err error
	r.Speed, err = takeTurns(ctx, plan, plan.servers(), speedCases())
	return err
}

// compareShards asks what a request costs when many shards share the work
// instead of one.
func compareShards(ctx context.Context, plan Plan, r *Comparison) error {
	if plan.Subject.Brand != HyperKV {
		r.Notes = append(r.Notes, "CPU at 1 to 64 shards needs HyperKV as the subject.")
		return nil
	}
	var variants []Server
	for _, shards := range []string{"1", "2", "4", "8", "16", "64"} {
		s := plan.Subject
		s.Name = ShardVariant(shards)
		s.Args = append(slices.Clone(s.Args), "--worker-threads", shards)
		variants = append(variants, s)
	}
	var err error
	r.Shards, err = takeTurns(ctx, plan, variants, named([]SpeedCase{{Op: "get", Pipeline: 16}, {Op: "set", Pipeline: 16}}))
	return err
}

// ShardVariant is the name under which the subject runs with a number of shards.
func ShardVariant(shards string) string { return "HyperKV, worker_threads " + shards }

// takeTurns runs the cases on freshly started and filled servers, round by
// round. Within a round a case visits all servers before the next case begins,
// so that whatever else the machine does falls on all of them.
func takeTurns(ctx context.Context, plan Plan, servers []Server, cases []SpeedCase) ([]SpeedCase, error) {
	for i := range cases {
		for _, s := range servers {
			cases[i].Figures = append(cases[i].Figures, SpeedFigure{Server: s.Name})
		}
	}
	for round := range plan.Rounds {
		if err := takeRound(ctx, plan, servers, cases, round); err != nil {
			return nil, err
		}
	}
	for i := range cases {
		for j := range cases[i].Figures {
			cases[i].Figures[j].reduce()
		}
	}
	return cases, nil
}

func takeRound(ctx context.Context, plan Plan, servers []Server, cases []SpeedCase, round int) error {
	f, err := startFleet(ctx, servers)
	if err != nil {
		return err
	}
	defer f.stop()
	for _, p := range f {
		if _, err := fill(ctx, plan, p, plan.Keys); err != nil {
			return err
		}
	}
	for i := range cases {
		c := &cases[i]
		for _, p := range f.turns(round + i) {
			result, err := measure(ctx, p, plan.workload(c.Name, generator.MustOp(c.Op, 1), c.Pipeline))
			if err != nil {
				return err
			}
			plan.Progress("round %d/%d  %-24s %-28s %10.0f/s  p99 %.3f ms  server %.2f µs/request",
				round+1, plan.Rounds, c.Name, p.server.Name, result.Rate, result.Latency.P99/1000, result.ServerMicros)
			figure := FigureOf(*c, p.server.Name)
			result.Series = nil // a few seconds, told by the medians
			figure.Rounds = append(figure.Rounds, result)
		}
	}
	return nil
}

// workload is the common load of all cases.
func (p Plan) workload(name string, op generator.Op, pipeline int) generator.Workload {
	return generator.WithCPUs(generator.Workload{
		Name: name, Ops: []generator.Op{op}, Pipeline: pipeline,
		Connections: p.Connections, Threads: p.Threads, Duration: p.Duration, Warmup: p.Warmup,
		Keys:    generator.Keys{Count: p.Keys, Size: KeyBytes},
		DataMin: ValueBytes, DataMax: ValueBytes,
	}, p.loadCPUs)
}

// fill writes each key of the keyspace once.
func fill(ctx context.Context, plan Plan, p *process, keys uint64) (generator.Result, error) {
	w := plan.workload("fill", generator.MustOp("set", 1), generator.FillPipeline)
	w.Keys.Count, w.Keys.Pattern = keys, generator.Sequential
	w.Requests, w.Duration, w.Warmup = int64(keys), 0, 0
	return measure(ctx, p, w)
}

// measure runs a workload on a server and reads the server's CPU time over the
// measured window. Figures that contain error replies would compare nothing,
// so they are refused.
//
// With a replica the window ends when the replica has caught up, and the CPU time is that of both
// servers. The window then has no warm-up, whose backlog would be charged to it.
func measure(ctx context.Context, p *process, w generator.Workload) (generator.Result, error) {
	if p.replica != nil {
		w.Warmup = 0
	}
	var from, to snapshot
	result, err := generator.RunProbed(ctx, p.target, w, generator.Probe{
		Begin: func() { from = takeSnapshot(p.pids()...) },
		End:   func() { to = takeSnapshot(p.pids()...) },
	})
	if err == nil && p.replica != nil && !w.WaitsForReplica {
		loadEnded := to.at
		err = p.awaitReplica(ctx)
		to = takeSnapshot(p.pids()...)
		result.Seconds += to.at.Sub(loadEnded).Seconds()
		result.Rate = float64(result.Requests) / result.Seconds
	}
	if err != nil {
		return generator.Result{}, fmt.Errorf("%s on %s: %w", w.Name, p.server.Name, err)
	}
	if result.Errors > 0 {
		return generator.Result{}, fmt.Errorf("%s on %s: %w", w.Name, p.server.Name, resp.Error(result.ErrorTexts[0].Text))
	}
	charge(&result, from, to)
	return result, nil
}

// charge divides the server's CPU time between two readings among the requests.
func charge(r *generator.Result, from, to snapshot) {
	if from.err == nil && to.err == nil && r.Requests > 0 {
		r.ServerMicros = float64((to.server - from.server).Nanoseconds()) / 1000 / float64(r.Requests)
		r.Foreign = from.foreign(to)
	}
}

// snapshot is a reading of the CPU clocks at an edge of the measured window.
type snapshot struct {
	at          time.Time
	server, own time.Duration
	machine     machineTimes
	err         error
}

func takeSnapshot(pids ...int) snapshot {
	s := snapshot{at: time.Now(), machine: readMachineTimes()}
	s.own, s.err = generator.ProcessCPU(os.Getpid())
	for _, pid := range pids {
		spent, err := generator.ProcessCPU(pid)
		s.server, s.err = s.server+spent, cmp.Or(s.err, err)
	}
	return s
}

// foreign is the share of the machine's cores that neither the server nor the
// generator had: other processes and the hypervisor.
func (s snapshot) foreign(to snapshot) float64 {
	cores := to.at.Sub(s.at).Seconds() * float64(runtime.NumCPU())
	taken := (to.machine.busy - s.machine.busy) + (to.machine.stolen - s.machine.stolen) - (to.server - s.server) - (to.own - s.own)
	if cores <= 0 {
		return 0
	}
	return max(0, taken.Seconds()/cores)
}

// reduce takes the medians of the rounds.
func (f *SpeedFigure) reduce() {
	of := func(get func(generator.Result) float64) float64 { return MedianOf(f.Rounds, get) }
	f.Rate = of(func(r generator.Result) float64 { return r.Rate })
	f.ServerMicros = of(func(r generator.Result) float64 { return r.ServerMicros })
	f.P50 = of(func(r generator.Result) float64 { return r.Latency.P50 })
	f.P99 = of(func(r generator.Result) float64 { return r.Latency.P99 })
	f.P999 = of(func(r generator.Result) float64 { return r.Latency.P999 })
	f.Max = of(func(r generator.Result) float64 { return r.Latency.Max })
	f.Busy = of(func(r generator.Result) float64 { return r.Generator.Busy })
	for _, r := range f.Rounds {
		f.Foreign = max(f.Foreign, r.Foreign)
	}
	f.Saturated = of(func(r generator.Result) float64 { return r.Generator.Wanted }) >= generator.Saturation
}

// MedianOf is the median of a figure of the rounds.
func MedianOf[R any](rounds []R, get func(R) float64) float64 {
	values := make([]float64, len(rounds))
	for i, r := range rounds {
		values[i] = get(r)
	}
	return Median(values)
}

// Median returns the middle value, or the mean of the two middle ones.
func Median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Clone(values)
	slices.Sort(sorted)
	middle := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[middle]
	}
	return (sorted[middle-1] + sorted[middle]) / 2
}
