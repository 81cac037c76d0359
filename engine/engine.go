package engine

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/cpu"

	"hyperkv/internal/clock"
	"hyperkv/internal/config"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/processors"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
)

// Version is the version of HyperKV. A release sets it when it is linked.
var Version = "0.7.0-dev"

// RedisVersion is the level of Redis whose commands HyperKV answers, which is
// what clients look for. The setting redis_version makes a server report another one.
const RedisVersion = config.DefaultRedisVersion

// Options says how an Engine is built.
type Options struct {
	Config   *config.Config
	Params   *config.Params // nil: made from Config
	Families []Family
	Log      *slog.Logger // nil: discard
	Clock    clock.Clock  // nil: the machine's
	Seed     uint64       // 0: random
	// Effects, when set, receives every change; see shard.EffectSink.
	Effects shard.EffectSink
	// Cluster, when set, makes the engine a node with so many ClusterShards.
	Cluster       Cluster
	ClusterShards int
	// ClusterFreshness says whether the node knows the users of its Cluster. Nil is for a node that always does.
	ClusterFreshness func() topology.Freshness

	// upkeepInterval is shard.Options.UpkeepInterval, for tests that count turns.
	upkeepInterval time.Duration
}

// An Engine is a server without its sockets. Safe for concurrent use.
type Engine struct {
	Params *config.Params
	Table  *Table
	Shards *shard.Set
	Log    *slog.Logger

	config  *config.Config
	clock   clock.Clock
	started time.Time
	runID   string

	_        cpu.CacheLinePad
	clients  registry // which all loops write
	_        cpu.CacheLinePad
	pause    pause
	stalls   writeStalls
	Slowlog  Slowlog
	Monitors monitors
	Accounts *Accounts
	Refusals Refusals
	limits   limits
	eviction eviction
	tenants  tenants
	sampler  sampler

	// LargeRequests and LargeReplies are the logs of COMMANDLOG beside the Slowlog.
	LargeRequests, LargeReplies Slowlog
	measuring                   measuring
	// posting is read-locked while DoOnShard posts a job, and locked by Close before the shards go.
	posting sync.RWMutex
	// released is closed, under posting, when the shards are closed.
	released chan struct{}

	transfers transfers
	fetches   sync.WaitGroup // for sessions
	fetchers  fetchers
	tracking  tracking
	scripts   scripts
	// errorKinds bounds the kinds of errors that scripts make up.
	errorKinds scriptErrorKinds
	// httpWarned is when the server log last told of an HTTP request, as quietMillis counts; 0 for never.
	httpWarned atomic.Int64
	// SourceBytes is what the sources of scripts and functions occupy.
	SourceBytes atomic.Int64
	// OperatorScripts says that scripts may call what is for operators. Only tests switch it on.
	OperatorScripts atomic.Bool
	channels        channels
	events          events

	// closed is to whom the server is closed at present.
	closed closed
	// loading is how far a dataset is that is being loaded.
	loading loading
	// cluster is nil for a single server. Immutable.
	cluster *clustering
	// replication copies the dataset; nil where nothing can.
	replication atomic.Pointer[Replication]
	// hadForeignReplica says that a replica which is no HyperKV has asked for the changes.
	hadForeignReplica atomic.Bool
	// sites are the others of a server that is one.
	sites atomic.Pointer[Sites]
	// peers is how other servers are reached; nil where there is no network.
	peers atomic.Pointer[Peers]
	// certificates are those of TLS; nil where it is not spoken.
	certificates atomic.Pointer[func() Certificates]

	// writesRefused is why no command may change anything, nil as a rule.
	writesRefused atomic.Pointer[resp.Error]
	// siteRefusal is that of RefuseWritesOfSite.
	siteRefusal atomic.Pointer[resp.Error]
	// growthRefused is the same for commands that may need more room.
	growthRefused atomic.Pointer[resp.Error]
	diskRoom      diskRoom
	// storageOutage is why no command may change anything while the process of the storage backend is unavailable.
	storageOutage atomic.Pointer[resp.Error]
	// durability is what keeps the data beyond the process; nil when nothing does.
	durability atomic.Pointer[Durability]

	// Volumes has the accounts of the volumes on which the engine's data is kept.
	Volumes diskspace.Volumes
	// Cutting is held by whoever takes a snapshot.
	Cutting sync.Mutex
	// SpoolDir is where a snapshot may have a temporary file. It is nil for a server that keeps nothing on disk.
	SpoolDir atomic.Pointer[string]
	// IsSiteCopy says that the dataset came from an active-active site, without the CRDT metadata: see rdb.AuxSiteCopy.
	IsSiteCopy atomic.Bool

	// foreignOnly sends all work to the shards' keepers (shard_inline: no).
	foreignOnly bool

	// states is what families keep, by their names. Immutable once built.
	states map[string]any

	mu    sync.Mutex
	loops []*Loop
	// retired counts what loops that are gone had counted. Guarded by mu.
	retired       *shard.CommandCounter
	retiredErrors errorCounts
	// forgotten is what loops, present and gone, had counted at the last
	// ResetStats, by command; nil before. Guarded by mu.
	forgotten []shard.CommandStats

	// SaveDecided says that SHUTDOWN has decided whether there is a snapshot at the end, and
	// has taken it; without that, the settings decide.
	SaveDecided atomic.Bool
	// saveRequested is ShutdownOptions.Save.
	saveRequested atomic.Bool
	// StopsNow says that SHUTDOWN NOW was said: replicas are not waited for.
	StopsNow     atomic.Bool
	shutdown     chan struct{}
	shutdownOnce sync.Once
	stopped      chan struct{}
	Totals       Totals
}

// Totals are counters over the whole server. Safe for concurrent use.
type Totals struct {
	ConnectionsReceived, ConnectionsRejected atomic.Uint64
	bytesIn, bytesOut                        atomic.Uint64 // of loops that are gone
	loops                                    loopCounts    // of the same
	EvictedClients, OutputLimitClosed        atomic.Uint64
	InputLimitClosed                         atomic.Uint64
	AuthFailures, CertificatesDenied         atomic.Uint64 // who did not log in as somebody
	CommandsDenied, KeysDenied               atomic.Uint64 // by the rules of users
	ChannelsDenied, DatabasesDenied          atomic.Uint64
	HandedOn, UndecidedClosed                atomic.Uint64 // commands and connections, in a cluster
	CrossSlotErrors                          atomic.Uint64 // of clients that have not asked for the slots
	PeakBytes, PeakUnixSeconds               atomic.Int64
	MaxInput, MaxOutput                      atomic.Int64
}

// New builds an engine and starts its shards. Close it when done.
func New(o Options) (*Engine, error) {
	if o.Config.EnableClustering && o.Cluster == nil {
		return nil, errors.New("enable_clustering: only a server can be a node of a cluster")
	}
	if o.Config.Text("cluster_join") != "" && o.Cluster == nil {
		return nil, errors.New("cluster_join needs enable_clustering")
	}
	if err := o.Config.CheckSentinel(); err != nil {
		return nil, err
	}
	table, err := NewTable(o.Families...)
	if err != nil {
		return nil, err
	}
	e := &Engine{
		Params:    o.Params,
		Table:     table,
		Log:       o.Log,
		config:    o.Config,
		clock:     o.Clock,
		started:   time.Now(),
		released:  make(chan struct{}),
		shutdown:  make(chan struct{}),
		stopped:   make(chan struct{}),
		transfers: transfers{ending: make(chan struct{})},
		retired:   shard.NewCommandCounter(len(table.all)),
	}
	if e.Params == nil {
		e.Params = config.NewParams(o.Config)
	}
	if e.clock == nil {
		e.clock = clock.System{}
	}
	if e.Log == nil {
		e.Log = slog.New(slog.DiscardHandler)
	}
	if e.Accounts, err = newAccounts(e); err != nil {
		return nil, err
	}
	var id [20]byte
	if _, err := rand.Read(id[:]); err != nil {
		return nil, err
	}
	e.runID = hex.EncodeToString(id[:])
	seed := o.Seed
	if seed == 0 {
		seed = binary.LittleEndian.Uint64(id[:])
	}
	if o.Cluster != nil {
		e.cluster = &clustering{Cluster: o.Cluster, proxy: e.Params.Int64("cluster_proxy"), freshness: o.ClusterFreshness, sentinel: newSentinelMode(e.Params)}
		if o.ClusterFreshness == nil {
			e.cluster.freshness = func() topology.Freshness { return topology.Current }
		}
		e.limits.replicasByGroup = true
	}
	e.channels.init()
	e.events = events{e, e.Params.Int64("notify-keyspace-events")}
	e.Shards = shard.NewSet(shard.Options{
		Shards:    cmp.Or(o.ClusterShards, ShardCount(o.Config)),
		Clustered: o.Cluster != nil,
		Site:      e.Params.Int("site_id") != 0,
		Databases: int(e.Params.Int("databases")),
		Commands:  len(table.all),
		Seed:      seed,
		Clock:     e.clock,
		Inline:    e.Params.Bool("shard-inline"),

		ExpiryInterval: o.Config.TTLCheckInterval,
		ExpiryBatch:    o.Config.MaxKeysPerTTLCheck,
		UpkeepInterval: o.upkeepInterval,

		EventClasses: e.events.classes,
		Hooks: shard.Hooks{
			Effects: o.Effects, Slow: e.slow, Measured: e.measured, Read: e.remember, Event: e.events.happened, FieldEvent: e.events.fieldsChanged,
			OtherBytes: e.otherBytes, IndexBacklog: e.indexBacklogChanged,
			WithinAllowance: clientWithinAllowance, PendingBytes: e.clients.pendingBytes.Load, MayEvict: e.mayEvict, Writes: table.Writes, Scattered: e.scattered,
		},
	})
	e.foreignOnly = !e.Params.Bool("shard-inline")
	e.followImportMode()
	e.limits.watch(e)
	e.measuring.watch(e)
	e.followEvictionSettings()
	e.clients.init()
	if err := e.followTenants(); err != nil {
		e.Shards.Close()
		return nil, err
	}
	e.states = make(map[string]any)
	for i := range o.Families {
		if attach := o.Families[i].Attach; attach != nil {
			e.states[o.Families[i].Name] = attach(e)
		}
	}
	go e.upkeep()
	return e, nil
}

// ShardCount is how many shards a configuration asks for.
func ShardCount(c *config.Config) int {
	if c.WorkerThreads > 0 {
		return c.WorkerThreads
	}
	return processors.Count()
}

// LoopCount is how many event loops a configuration asks for.
func LoopCount(c *config.Config) int {
	if c.EventLoops > 0 {
		return c.EventLoops
	}
	listed, _ := c.PinnedCPUs()
	return min(ShardCount(c), cmp.Or(len(listed), processors.Count()))
}

// Governed reports whether a server with this configuration lets its number of processors follow the load.
func Governed(c *config.Config) bool {
	_, pinned := c.PinnedCPUs()
	return c.ProcessorGovernor && !pinned && processors.Governable()
}

// Close stops the engine and gives its memory back. All loops must be gone.
func (e *Engine) Close() {
	defer e.Volumes.Close()
	e.RequestShutdown()
	<-e.stopped
	e.EndTransfers()
	e.Shards.EndFetches()
	if !e.Busy() { // or they wait for a script that nobody ends
		e.fetches.Wait()
		e.Shards.EndBackgroundReads()
	}
	e.posting.Lock()
	defer e.posting.Unlock()
	e.Shards.Close()
	close(e.released)
}

// RequestShutdown asks whoever runs the server to stop it (SHUTDOWN). It returns
// at once.
func (e *Engine) RequestShutdown() { e.shutdownOnce.Do(func() { close(e.shutdown) }) }

// ShutdownRequested is closed once somebody has asked for the server to stop.
func (e *Engine) ShutdownRequested() <-chan struct{} { return e.shutdown }

// State is what the Attach of a family returned.
func (e *Engine) State(family string) any { return e.states[family] }

// Config is what the server was started with.
func (e *Engine) Config() *config.Config { return e.config }

// Started is when the engine was built.
func (e *Engine) Started() time.Time { return e.started }

// RunID identifies this run of the server, 40 hexadecimal digits.
func (e *Engine) RunID() string { return e.runID }

// NowMillis is the engine's wall time in milliseconds since the epoch.
func (e *Engine) NowMillis() int64 { return e.Shards.Now() }

// Now is the same time, as exactly as the clock knows it.
func (e *Engine) Now() time.Time { return e.clock.Now() }

// upkeepEvery is the period of what the engine samples about itself.
const upkeepEvery = 100 * time.Millisecond

// upkeep samples rates and peaks until the engine is closed.
func (e *Engine) upkeep() {
	defer close(e.stopped)
	ticker := clock.NewTicker(upkeepEvery)
	defer ticker.Stop()
	var full fullLog
	for {
		select {
		case now := <-ticker.C:
			e.sampler.sample(e, now)
			full.tick(e, now)
			if bytes := e.Shards.Bytes(); bytes > e.Totals.PeakBytes.Load() {
				e.Totals.PeakBytes.Store(bytes)
				e.Totals.PeakUnixSeconds.Store(now.Unix())
			}
		case <-e.shutdown:
			return
		}
	}
}

// CommandStats adds up what all shards and loops have counted for a command.
func (e *Engine) CommandStats(id int) (sum shard.CommandStats) {
	sum = e.clientCommandStats(id)
	for _, s := range e.Shards.Shards {
		if counter := s.FromPrimary(); counter != nil {
			counter.Read(id, &sum)
		}
	}
	return sum
}

// CountedCommands lists the commands whose CommandStats may have anything, in the order of their IDs. Most have never run.
func (e *Engine) CountedCommands() (commands []*Command) {
	counted := make([]bool, len(e.Table.all))
	for _, s := range e.Shards.Shards {
		s.CommandCounter().MarkCounted(counted)
		if counter := s.FromPrimary(); counter != nil {
			counter.MarkCounted(counted)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.loops {
		l.counter.MarkCounted(counted)
	}
	e.retired.MarkCounted(counted)
	for id, is := range counted {
		if is {
			commands = append(commands, e.Table.all[id])
		}
	}
	return commands
}

// clientCommandStats is CommandStats without the writes that a replica has applied.
func (e *Engine) clientCommandStats(id int) (sum shard.CommandStats) {
	for _, s := range e.Shards.Shards {
		s.CommandCounter().Read(id, &sum)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.readLoops(id, &sum)
	if e.forgotten != nil {
		sum.Subtract(&e.forgotten[id])
	}
	return sum
}

// readLoops adds up what loops have ever counted for a command. e.mu is held.
func (e *Engine) readLoops(id int, sum *shard.CommandStats) {
	for _, l := range e.loops {
		l.counter.Read(id, sum)
	}
	e.retired.Read(id, sum)
}

// Calls is how many commands have run.
func (e *Engine) Calls() (n uint64) {
	for _, s := range e.Shards.Shards {
		n += s.CommandCounter().Calls()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.loops {
		n += l.counter.Calls()
	}
	for i := range e.forgotten {
		n -= e.forgotten[i].Calls
	}
	return n + e.retired.Calls() + e.callsFromPrimary()
}

// Traffic is how many bytes have come from clients and gone to them.
func (e *Engine) Traffic() (in, out uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.loops {
		in += l.bytesIn.Load()
		out += l.bytesOut.Load()
	}
	return in + e.Totals.bytesIn.Load(), out + e.Totals.bytesOut.Load()
}

// Stats adds up what all shards have counted, and the errors of the loops.
func (e *Engine) Stats() (sum shard.Stats) {
	for _, s := range e.Shards.Shards {
		s.Stats(&sum)
	}
	if sum.Errors == nil {
		sum.Errors = make(map[string]uint64)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.loops {
		l.errors.add(sum.Errors)
	}
	e.retiredErrors.add(sum.Errors)
	return sum
}

// ResetStats forgets what was counted (CONFIG RESETSTAT). c must hold all shards.
func (e *Engine) ResetStats(c *shard.Call) {
	for _, s := range c.Shards() {
		s.ResetStats()
	}
	// The counters of the loops are theirs alone, so they go on.
	e.mu.Lock()
	e.forgotten = make([]shard.CommandStats, len(e.Table.all))
	for id := range e.forgotten {
		e.readLoops(id, &e.forgotten[id])
	}
	for _, l := range e.loops {
		l.errors.reset()
		l.bytesIn.Store(0)
		l.bytesOut.Store(0)
		l.counts.reset()
	}
	e.retiredErrors.reset()
	e.errorKinds.reset()
	e.mu.Unlock()
	t := &e.Totals
	t.loops.reset()
	for _, counter := range []*atomic.Uint64{&t.ConnectionsReceived, &t.ConnectionsRejected, &t.bytesIn, &t.bytesOut,
		&t.EvictedClients, &t.OutputLimitClosed, &t.InputLimitClosed, &t.AuthFailures, &t.CertificatesDenied,
		&t.CommandsDenied, &t.KeysDenied, &t.ChannelsDenied, &t.DatabasesDenied, &t.HandedOn, &t.UndecidedClosed} {
		counter.Store(0)
	}
	t.PeakBytes.Store(e.Shards.Bytes())
	t.PeakUnixSeconds.Store(time.Now().Unix())
	e.sampler.reset()
	e.Slowlog.resetTotals()
	e.tenants.resetStats()
	if r := e.Replication(); r != nil {
		r.ResetStats()
	}
}

// What package server needs to see of the engine's insides.

// Engine is the server that the session belongs to.
func (s *Session) Engine() *Engine { return s.engine }

// ClientUsage is what all clients together occupy and wait for.
type ClientUsage struct {
	Watching    int   // clients that watch keys
	WatchedKeys int   // keys they watch, each as often as it is watched
	Bytes       int64 // what they have sent and has not run, or not read, and their watches
}

// ClientUsage adds up what the clients have published. It costs a few loads for
// each of them.
func (e *Engine) ClientUsage() (u ClientUsage) {
	u.Bytes = e.exactClientBytes()
	e.clients.mu.Lock()
	defer e.clients.mu.Unlock()
	for _, s := range e.clients.sessions {
		if w := s.info.watch.Load(); w != nil && w.Keys() > 0 {
			u.Watching++
			u.WatchedKeys += w.Keys()
		}
	}
	return u
}

// Help is the body of a HELP subcommand that a family declares itself, for the
// sake of its categories.
func Help(c *Context) error { return help(c) }

// MaxMemory is the limit on memory, 0 for none.
func (e *Engine) MaxMemory() int64 { return e.limits.maxMemory.Load() }

// Positions returns where the keys of args are that the specification covers. It
// tolerates any arguments.
func (k *KeySpec) Positions(args [][]byte) []int { return k.positions(args, nil) }
