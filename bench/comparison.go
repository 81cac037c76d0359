package bench

import (
	"context"

	"hyperkv/bench/internal/comparison"
)

// Section is a part of a comparison that can be asked for alone.
type Section = comparison.Section

// The sections of a comparison, by the names that hyperkv bench --sections takes.
const (
	SectionSpeed       = comparison.SectionSpeed
	SectionWorkloads   = comparison.SectionWorkloads
	SectionTool        = comparison.SectionTool
	SectionShards      = comparison.SectionShards
	SectionCollections = comparison.SectionCollections
	SectionDeletion    = comparison.SectionDeletion
	SectionMessages    = comparison.SectionMessages
	SectionScripts     = comparison.SectionScripts
	SectionTLS         = comparison.SectionTLS
	SectionIdle        = comparison.SectionIdle
	SectionMemory      = comparison.SectionMemory
	SectionDurability  = comparison.SectionDurability
	SectionAOF         = comparison.SectionAOF
	SectionStartup     = comparison.SectionStartup
	SectionFill        = comparison.SectionFill

	SectionCacheHits    = comparison.SectionCacheHits
	SectionCacheWrites  = comparison.SectionCacheWrites
	SectionCacheLatency = comparison.SectionCacheLatency
	SectionCacheMemory  = comparison.SectionCacheMemory

	SectionClusterSet     = comparison.SectionClusterSet
	SectionClusterGet     = comparison.SectionClusterGet
	SectionClusterSync    = comparison.SectionClusterSync
	SectionClusterIdle    = comparison.SectionClusterIdle
	SectionClusterKill    = comparison.SectionClusterKill
	SectionClusterRestart = comparison.SectionClusterRestart

	// SectionTargets is the rows of other sections that have the main targets. It runs only when a plan names it.
	SectionTargets = comparison.SectionTargets
	// SectionScaling is the subject alone, on more and more cores. It runs only when a plan names it.
	SectionScaling = comparison.SectionScaling
)

// Sections lists all sections in the order they run.
var Sections = comparison.Sections

// Plan says what a comparison does: its Subject and Peers, the Sections, and the number, length and size of
// the rounds.
type Plan = comparison.Plan

// ToolOnPath finds redis-benchmark; empty when this machine has none.
func ToolOnPath() string {
	return comparison.ToolOnPath()
}

// Comparison is everything a comparison measured, section by section, and the Bars that judge the figures.
type Comparison = comparison.Comparison

// Settings are the parameters of a comparison.
type Settings = comparison.Settings

// ServerInfo names a server of the comparison.
type ServerInfo = comparison.ServerInfo

// Compare starts the servers, lets them take turns, and judges what it
// measured. Every server it started is gone when it returns. If a section fails, the others still run:
// their comparison is returned beside the error, and has a note about the failure.
func Compare(ctx context.Context, plan Plan) (*Comparison, error) {
	return comparison.Compare(ctx, plan)
}

// SpeedCase is one command at one pipeline, on every server.
type SpeedCase = comparison.SpeedCase

// SpeedFigure holds the medians of one server's rounds.
type SpeedFigure = comparison.SpeedFigure

// Brand is the kind of a server, which decides its command line.
type Brand = comparison.Brand

// The brands that a comparison can start.
const (
	HyperKV = comparison.HyperKV
	Redis   = comparison.Redis
	Valkey  = comparison.Valkey
)

// Server is a program that can be started for a comparison: its Name in reports, Brand, Path and further
// Args.
type Server = comparison.Server

// ServerAt describes an executable; its file name tells the brand.
func ServerAt(path string) Server {
	return comparison.ServerAt(path)
}

// PeersOnPath returns the other servers this machine has.
func PeersOnPath() []Server {
	return comparison.PeersOnPath()
}

// FindPeers returns the Redis and the Valkey of this machine. The variables REDIS8 and VALKEY9 name
// their executables; a peer without a variable is looked for on PATH.
func FindPeers() ([]Server, error) {
	return comparison.FindPeers()
}

// Executable returns the absolute path of a program. A server starts in a directory of its own,
// where a relative path would name nothing.
func Executable(name string) (string, error) {
	return comparison.Executable(name)
}

// DefaultIOThreads is the io-threads of the peers on this machine: all cores but the generator's, from 2 to 8.
func DefaultIOThreads() int {
	return comparison.DefaultIOThreads()
}

// Verdict is the outcome of a bar.
type Verdict = comparison.Verdict

// The verdicts on a bar.
const (
	Pass        = comparison.Pass
	Fail        = comparison.Fail
	NotMeasured = comparison.NotMeasured
)

// Bar is one performance target, the measured figure, and the verdict.
type Bar = comparison.Bar

// Merge returns the earlier comparison with its rows replaced or extended by those of the later one, and
// judges the whole. It fails unless both were of the same servers on the same machine; only the subject's
// version may differ.
func Merge(earlier, later *Comparison) (*Comparison, error) {
	return comparison.Merge(earlier, later)
}

// Promise is one line of a profile: at this rate the server must answer this
// fast. A scenario has 0 for both.
type Promise = comparison.Promise

// ProfileResult is a [Promise], the runs that tested it, and the verdict.
type ProfileResult = comparison.ProfileResult

// Profile holds a running server against the seed profile: fixed rates with a bound on p99, then scenarios.
// Each rate is offered in an open loop, so the p99 counts every request that was due.
func Profile(ctx context.Context, target Target, plan Plan) ([]ProfileResult, error) {
	return comparison.Profile(ctx, target, plan)
}

// ProfileOwn is [Profile] on the plan's Subject, which it starts and stops.
func ProfileOwn(ctx context.Context, plan Plan) ([]ProfileResult, error) {
	return comparison.ProfileOwn(ctx, plan)
}

// MemoryOnly is [Compare] with [SectionMemory] alone.
func MemoryOnly(ctx context.Context, plan Plan) (*Comparison, error) {
	return comparison.MemoryOnly(ctx, plan)
}

// Environment describes the machine of a run; its method Line is the hardware in one line. It names
// hardware and versions, never the host or a path.
type Environment = comparison.Environment

// ReadEnvironment looks at this machine.
func ReadEnvironment() Environment {
	return comparison.ReadEnvironment()
}

// Trace is a sequence of requests to a cache; see [ReadTraces]. Immutable once made.
type Trace = comparison.Trace

// TraceKind decides which bars a trace has.
type TraceKind = comparison.TraceKind

// The kinds of traces: independent Zipf draws, draws whose popular keys change, and a file.
const (
	TraceZipf     = comparison.TraceZipf
	TraceChanging = comparison.TraceChanging
	TraceFile     = comparison.TraceFile
)

// ReadTraces reads text files with one key per line, which may be compressed with gzip.
// Reports know a trace by the name of its file, without the directory.
func ReadTraces(paths []string) (traces []Trace, err error) {
	return comparison.ReadTraces(paths)
}

// EtcdOnPath finds etcd; empty when this machine has none.
func EtcdOnPath() string {
	return comparison.EtcdOnPath()
}

// CacheSections measure servers that evict: hit rates, the cost of eviction to writers and readers, and
// whether the servers stay within their memory limit.
var CacheSections = comparison.CacheSections

// ProfileCache is a comparison of the CacheSections, or those that the plan names, with
// their bars alone.
func ProfileCache(ctx context.Context, plan Plan) (*Comparison, error) {
	return comparison.ProfileCache(ctx, plan)
}

// HitRow is one trace at one size of the cache. All servers hold the same number of keys,
// whatever bytes they need for it, so that policies are compared and not encodings.
type HitRow = comparison.HitRow

// HitFigure is what one policy of one server reached.
type HitFigure = comparison.HitFigure

// EvictionLatency is what readers notice of eviction: the same reader and writer in a full
// cache, and in one whose limit was raised. It has no rounds if the server refused one.
type EvictionLatency = comparison.EvictionLatency

// BesideWriter is one round of a reader and a writer at fixed rates.
type BesideWriter = comparison.BesideWriter

// PeakFigure is the most resident anonymous memory that a server had while more keys passed
// through it than its limit holds.
type PeakFigure = comparison.PeakFigure

// ClusterSections measure three nodes on this machine: the cost of writes, reads and idling, and how long a
// client waits when a node is killed or restarted.
var ClusterSections = comparison.ClusterSections

// ClusterFigures are what the ClusterSections have measured, in their order.
type ClusterFigures = comparison.ClusterFigures

// An IdleFigure is the share of a core that a node takes without clients.
type IdleFigure = comparison.IdleFigure

// A PauseRow is one kind of event in a cluster, and what a steady writer noticed each time.
type PauseRow = comparison.PauseRow

// ConnectionRow is one kind of silent connections on every server.
type ConnectionRow = comparison.ConnectionRow

// ConnectionFigure is the resident memory that each of a server's connections took, the median of the rounds.
type ConnectionFigure = comparison.ConnectionFigure

// ConnectionRound is a server's resident memory before the connections were opened, and with them.
type ConnectionRound = comparison.ConnectionRound

// DeletionFigure is what other clients notice while a large collection is deleted:
// the slowest of their replies, and, for comparison, when nothing is deleted.
type DeletionFigure = comparison.DeletionFigure

// Durability is the cost of the AOF and of snapshots, and the time that recovery takes.
type Durability = comparison.Durability

// IdleCPUFigure is the share of a core that a server takes while all of its clients are silent.
type IdleCPUFigure = comparison.IdleCPUFigure

// MemoryRow is one kind of data on every server.
type MemoryRow = comparison.MemoryRow

// MemoryFigure is the resident memory that the items of a row took.
type MemoryFigure = comparison.MemoryFigure

// StartupFigure is the time from exec to the first PONG.
type StartupFigure = comparison.StartupFigure

// FillFigure is what happened while a server was filled with many keys, and
// under a mixed load afterwards.
type FillFigure = comparison.FillFigure

// Collector is a server's own report on its garbage collector: the share of CPU time, and the heap objects.
type Collector = comparison.Collector

// RecoveryFigure is how long a server takes to repeat its log when it starts.
type RecoveryFigure = comparison.RecoveryFigure

// RecoveryRound is one start that repeats a log of SETs.
type RecoveryRound = comparison.RecoveryRound

// Scaling is the subject's speed on more and more cores, beside that of as many independent servers.
type Scaling = comparison.Scaling

// ScalingRow is one case on one number of cores.
type ScalingRow = comparison.ScalingRow

// ScalingFigure holds the medians of one arrangement, which Server names.
type ScalingFigure = comparison.ScalingFigure

// SnapshotFigure is what a snapshot costs those who use a server meanwhile, how much room
// it takes, and how long loading it does. The figures are medians of the rounds.
type SnapshotFigure = comparison.SnapshotFigure

// SnapshotRound is what one round measured.
type SnapshotRound = comparison.SnapshotRound

// ToolCase is one redis-benchmark test on every server: a second opinion on
// the generator of this package.
type ToolCase = comparison.ToolCase

// ToolFigure holds the medians of redis-benchmark's rounds on one server.
type ToolFigure = comparison.ToolFigure

// ToolRound is one run of redis-benchmark.
type ToolRound = comparison.ToolRound

// KillsJudged is how many kills [SectionClusterKill] needs to pass its bar. With fewer kills the bar is
// failed or not measured.
const KillsJudged = comparison.KillsJudged
