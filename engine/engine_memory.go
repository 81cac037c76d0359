package engine

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/accounts"
	"hyperkv/internal/config"
	"hyperkv/internal/quantity"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/evict"
)

// eviction is what the engine knows about the shards' Limit. Safe for concurrent use.
type eviction struct {
	replica        atomic.Bool
	replicaIgnores *atomic.Int64
	isCache        atomic.Bool // see IsCache
	// overhead is what the process occupies that nobody else answers for: see Overhead.
	overhead atomic.Int64
	// foundFull says that outOfMemory was true since fullLog last looked.
	foundFull atomic.Bool
}

var evictionSettings = []string{
	"maxmemory", "maxmemory-policy", "maxmemory-samples", "maxmemory-eviction-tenacity", "lfu-log-factor", "lfu-decay-time",
	"memory-usage-threshold", "eviction-batch-size", "lazyfree-lazy-eviction", "import-mode", "site_peers",
}

// followEvictionSettings gives the shards their limit, now and whenever it changes.
func (e *Engine) followEvictionSettings() {
	e.eviction.replicaIgnores = e.Params.Int64("replica-ignore-maxmemory")
	e.setLimit(e.Params.String)
	e.Params.OnChanges(evictionSettings, func(value func(name string) string) error {
		e.setLimit(value)
		return nil
	})
}

// setLimit makes the limit of settings that have been checked.
func (e *Engine) setLimit(value func(name string) string) {
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(value(name), 10, 64)
		return n
	}
	policy := evict.PolicyNamed(value("maxmemory-policy"))
	keyPolicy, importing := policy, e.meansImportMode(value("import-mode"))
	evictsFromDisk := e.IsDiskCache() && policy.Order != evict.None && !importing
	e.eviction.isCache.Store(policy.Order != evict.None && (e.IsDiskCache() || !e.hasBackend() && number("maxmemory") > 0))
	if e.hasBackend() {
		// Any value may be demoted. LRM would demote a value that is read often again after each load, so it stays only where
		// keys are evicted by the same access words.
		if policy.Volatile = false; policy.Order == evict.None || policy.Order == evict.TTL || policy.Order == evict.LRM && !evictsFromDisk {
			policy.Order = evict.LRU
		}
	}
	l := shard.Limit{
		Rules: e.Shards.Rules().With(evict.Settings{
			Policy:      policy,
			Samples:     int(number("maxmemory-samples")),
			LogFactor:   int(number("lfu-log-factor")),
			DecayMillis: number("lfu-decay-time") * time.Minute.Milliseconds(),
		}, e.NowMillis()),
		Batch: int(number("eviction-batch-size")),
		Nanos: int64(evictionPatience(number("maxmemory-eviction-tenacity"))),
		Lazy:  value("lazyfree-lazy-eviction") == "yes",

		MaxMemory: number("maxmemory"),
	}
	if site := e.Params.Int("site_id"); site != 0 {
		l.OtherSites = int64(config.OtherSites(int(site), value("site_peers")))
	}
	keepsAllKeys := importing && !e.hasBackend() // demotion loses no key
	if l.Rules.Order != evict.None && !keepsAllKeys {
		l.Bytes = min(number("maxmemory"), math.MaxInt64/2) // so that something can be added to it
		l.Background = l.Bytes
		if share, _ := strconv.ParseFloat(value("memory-usage-threshold"), 64); share > 0 && share < 1 {
			l.Background = int64(share * float64(l.Bytes))
		}
	}
	e.Shards.SetLimit(l)
	var keyRules *evict.Rules
	if evictsFromDisk {
		settings := l.Rules.Settings
		settings.Policy = keyPolicy
		keyRules = l.Rules.With(settings, e.NowMillis())
	}
	e.Shards.SetKeyRules(keyRules)
}

// evictionPatience is how long a command evicts with a maxmemory-eviction-tenacity: Redis' figures.
func evictionPatience(tenacity int64) time.Duration {
	switch {
	case tenacity <= 10:
		return time.Duration(tenacity) * 50 * time.Microsecond
	case tenacity < 100:
		return time.Duration(500*math.Pow(1.15, float64(tenacity-10))) * time.Microsecond
	}
	return 24 * time.Hour
}

// SetReplica says whether the server follows a primary, which decides then when keys expire, and which are
// evicted unless replica-ignore-maxmemory is off. Calls must alternate.
func (e *Engine) SetReplica(on bool) {
	// In between, nothing is evicted.
	if on {
		e.Shards.ExpiryHeld.Add(1)
		e.eviction.replica.Store(true)
	} else {
		e.Shards.InheritExcess()
		e.eviction.replica.Store(false)
		e.Shards.ExpiryHeld.Add(-1)
	}
}

// mayEvict is shard.Hooks.MayEvict: whoever holds expiry wants no key to go by itself.
func (e *Engine) mayEvict() bool {
	holds := e.Shards.ExpiryHeld.Load()
	if e.appliesReplicationStream() && e.eviction.replicaIgnores.Load() == 0 {
		holds--
	}
	return holds == 0 && e.closed.load()&closedLoading == 0
}

// MakeRoom evicts clients and keys for limits that may have been lowered. The caller holds no turn.
func (e *Engine) MakeRoom() {
	e.evictClients()
	e.Shards.MakeRoom()
}

// outOfMemory says that what needs more memory is refused.
func (e *Engine) outOfMemory() (full bool) {
	if e.Shards.Evicts() {
		full = e.Shards.Exhausted()
	} else if max := e.limits.maxMemory.Load(); max > 0 {
		full = e.Shards.UsedAtMost() > max && e.Shards.UsedOnceSwept() > max
	}
	if full && !e.eviction.foundFull.Load() {
		e.eviction.foundFull.Store(true)
	}
	return full
}

const errFullForPeers resp.Error = "OOM This site has reached max_memory, and takes no changes that add data: delete keys, or raise it"

// PeerMemoryRefusal returns why a site cannot take so many more bytes of its peers, nil if it can. A cache that may evict any key is
// full only of metadata, and needs all changes to collect that.
func (e *Engine) PeerMemoryRefusal(bytes int) error {
	limit := e.MaxMemory()
	if most := limit + accounts.PeerGrace.Of(limit) - int64(bytes); limit == 0 || e.IsCache() && !e.Shards.Rules().Volatile ||
		e.Shards.UsedAtMost() <= most || e.Shards.UsedOnceSwept() <= most || e.Shards.Evicts() && !e.Shards.Exhausted() {
		return nil
	}
	return errFullForPeers
}

// surelyHasMemory says cheaply that max_memory is not exceeded. Near it the answer may be false all the same.
func (e *Engine) surelyHasMemory() bool {
	max := e.limits.maxMemory.Load()
	return max == 0 || e.Shards.UsedAtMost() <= max
}

// Overhead is what a process of so many resident bytes occupies beside AccountedBytes.
func (e *Engine) Overhead(resident int64) int64 { return max(resident-e.AccountedBytes(), 0) }

// AccountedBytes is the memory that counts towards max_memory anyway, and what waits for replicas. The latter is exempt,
// as in Redis: evicting for it would add to it.
func (e *Engine) AccountedBytes() int64 {
	return e.Shards.Resident() + e.heldBytes() + e.replicaBytes()
}

// SetOverhead has so many bytes count towards max_memory where keys are evicted. It is for who owns the
// process: a library does not answer for the memory of its program.
func (e *Engine) SetOverhead(bytes int64) { e.eviction.overhead.Store(bytes) }

// processBytes is more than an empty server occupies under load.
const processBytes = 32 << 20

const (
	// loadingBytes is what a process with a backend occupies beside its data while it loads, however low its limit: the Go heap,
	// the backend's smallest buffers, and what the allocators have not returned yet.
	loadingBytes = 48 << 20
	// loadedBytesMin is what loadingBytes leave for the data at least.
	loadedBytesMin = 16 << 20
)

// loadingReserve is the part of a limit that a load with a backend leaves to the process.
func loadingReserve(limit int64) int64 {
	return max(accounts.CountedBuffers.Of(limit), min(loadingBytes, limit-loadedBytesMin))
}

// countedOverhead is what counts of the overhead. A limit below twice processBytes, which would leave
// little for keys, is let off a part of it.
func (e *Engine) countedOverhead() int64 {
	if !e.Shards.Evicts() {
		return 0
	}
	most := accounts.CountedBuffers.Of(e.limits.maxMemory.Load())
	// A load fills memory within a second, and the buffers of the log and the backend grow with the data. SetOverhead
	// would tell of those buffers too late. With a backend this reserve loses nothing: values are demoted earlier.
	if e.closed.load()&closedLoading != 0 && e.hasBackend() {
		return loadingReserve(e.limits.maxMemory.Load())
	}
	return min(max(e.eviction.overhead.Load()-max(processBytes-most, 0), 0), most)
}

// Balances is the anonymous memory of the process, by account.
func (e *Engine) Balances() accounts.Balances {
	b := e.Shards.Balances()
	b[accounts.Clients] = e.exactClientBytes() + e.clients.count.Load()*SessionBytes
	b[accounts.Scripts] = e.SourceBytes.Load()
	b[accounts.Tracking] = e.tracking.keyBytes.Load()
	b[accounts.Replicas] = e.replicaBytes()
	if catalog := indexes.Of(e.Shards); catalog != nil {
		b[accounts.Queries] = catalog.Totals().QueryBytes
	}
	all, _ := accounts.AnonymousBytes() // where the system does not tell, buffers stay unknown
	b[accounts.Buffers] = max(all-b.Sum(), 0)
	return b
}

// replicaBytes is what waits for replicas beyond the backlog.
func (e *Engine) replicaBytes() int64 {
	r := e.ReplicationState()
	return max(cmp.Or(r.LongestBufferBytes, r.BufferBytes)-r.BacklogLength, 0)
}

func (m metricsWriter) balances(e *Engine) {
	const name = "hyperkv_memory_account_bytes"
	m.family(name, "gauge", "Memory of the process, by account.")
	for account, bytes := range e.Balances() {
		m.value(name, fmt.Sprintf("account=%q", accounts.Table[account].Name), float64(bytes))
	}
}

// fullLogEvery is how often the server log names what fills the memory, while commands are refused.
const fullLogEvery = time.Minute

// A fullLog warns that commands have found the memory full. Owned by the engine's upkeep.
type fullLog struct {
	// due is set one tick before the warning, so that the shards have published their balances.
	due    bool
	logged time.Time
}

func (f *fullLog) tick(e *Engine, now time.Time) {
	if f.due {
		f.logged = now
		e.Log.Warn("max_memory is reached: commands that need memory answer OOM", "max_memory", quantity.Bytes(e.MaxMemory()),
			"counted", quantity.Bytes(e.memory()), "accounts", e.Balances().String())
	}
	f.due = e.eviction.foundFull.Swap(false) && now.Sub(f.logged) >= fullLogEvery
}
