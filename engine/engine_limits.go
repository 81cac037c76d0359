package engine

import (
	"strconv"
	"sync/atomic"

	"hyperkv/internal/config"
	"hyperkv/resp"
	"hyperkv/shard"
)

// limits are the settings that every command or burst asks for, kept where a
// single atomic load finds them. CONFIG SET changes them.
type limits struct {
	maxMemory     *atomic.Int64
	clientsMemory *atomic.Int64 // see clientsMax
	bulkBytes     *atomic.Int64
	inputBytes    *atomic.Int64
	timeout       *atomic.Int64
	trusted       atomic.Pointer[resp.Limits]
	output        atomic.Pointer[config.OutputLimits]
	slowlogLength *atomic.Int64
	slowlogArgs   *atomic.Int64 // that an entry keeps
	slowlogBytes  *atomic.Int64 // that an entry keeps of each argument
	busyAfter     *atomic.Int64 // milliseconds that a script may run before others are told
	scriptMemory  *atomic.Int64
	scriptUndo    *atomic.Int64
	pipelineOrder atomic.Uint32
	// channelsMax is how many channels and patterns may have subscribers, subscribersMax how
	// many subscribers each; 0 is no limit.
	channelsMax, subscribersMax *atomic.Int64
	backlogBytes                *atomic.Int64 // of replication
	trackedKeysMax              atomic.Int64  // keys that CLIENT TRACKING remembers, 0 for no limit
	// replicasMin replicas, with a lag of at most replicasLag seconds, must be
	// there for a write to be accepted.
	replicasMin, replicasLag *atomic.Int64
	isReplica                *atomic.Bool
	// replicasGood is how many there are.
	replicasGood atomic.Int64
	// replicasByGroup says that the leader of each group counts its own: see cluster_admission.go.
	replicasByGroup bool
}

// replicasMissing says that writes are refused for want of replicas. A replica asks for none, as in Redis: its
// clients are to hear READONLY, and look for the primary.
func (l *limits) replicasMissing() bool {
	min := l.replicasMin.Load()
	if min == 0 || l.replicasByGroup || l.isReplica.Load() {
		return false
	}

	return l.replicasLag.Load() > 0 && l.replicasGood.Load() < min
}

// unauthenticated are the limits before a client has proved who it is, as Redis has them.
var unauthenticated = resp.UnauthLimits

// watch reads the settings and follows their changes.
func (l *limits) watch(e *Engine) {
	p := e.Params
	l.maxMemory = p.Int64("maxmemory")
	l.clientsMemory = p.Int64("maxmemory-clients")
	l.bulkBytes = p.Int64("proto-max-bulk-len")
	l.inputBytes = p.Int64("client-query-buffer-limit")
	l.timeout = p.Int64("timeout")
	l.slowlogLength = p.Int64("slowlog-max-len")
	l.slowlogArgs = p.Int64("slowlog-entry-max-argc")
	l.slowlogBytes = p.Int64("slowlog-entry-max-string-len")
	l.backlogBytes = p.Int64("repl-backlog-size")
	l.busyAfter = p.Int64("busy-reply-threshold")
	l.scriptMemory = p.Int64("script_memory_max")
	l.scriptUndo = p.Int64("script_undo_limit")
	l.channelsMax = p.Int64("pubsub-max-channels")
	l.subscribersMax = p.Int64("pubsub-max-subscribers-per-channel")
	l.isReplica = &e.eviction.replica
	l.replicasMin = p.Int64("min-replicas-to-write")
	l.replicasLag = p.Int64("min-replicas-max-lag")
	follow := func(name string, set func(value string) error) {
		if err := set(p.String(name)); err != nil {
			panic("engine: setting " + name + ": " + err.Error())
		}
		p.OnChange(name, set)
	}
	follow("proto-max-bulk-len", func(value string) error {
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return err
		}
		trusted := resp.DefaultLimits
		trusted.BulkBytesMax = int(n)
		l.trusted.Store(&trusted)
		return nil
	})
	follow("pipeline_order", func(value string) error {
		l.pipelineOrder.Store(uint32(pipelineOrders[value]))
		return nil
	})
	follow("tracking-table-max-keys", func(value string) error {
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return err
		}
		l.trackedKeysMax.Store(n)
		e.tracking.trim(e)
		return nil
	})
	follow("slowlog-log-slower-than", func(value string) error {
		micros, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return err
		}
		e.Shards.SlowNanos.Store(max(micros, -1) * 1000)
		return nil
	})
	for name, lazy := range map[string]*atomic.Bool{
		"lazyfree-lazy-expire": &e.Shards.LazyExpiry, "lazyfree-lazy-server-del": &e.Shards.LazyRemoval,
	} {
		follow(name, func(value string) error { lazy.Store(value == "yes"); return nil })
	}
	l.watchEncodings(e)
	follow("client-output-buffer-limit", func(value string) error {
		limits, err := config.ParseOutputLimits(value, config.OutputLimits{})
		if err == nil {
			l.output.Store(&limits)
		}
		return err
	})
}

// watchEncodings follows the sizes up to which collections are kept packed.
func (l *limits) watchEncodings(e *Engine) {
	p := e.Params
	f := func(name string, set func(o *shard.CollectionLimits, n int)) {
		apply := func(value string) error {
			n, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				return err
			}
			o := e.Shards.Limits()
			set(&o, int(min(n, encodingMax)))
			e.Shards.SetLimits(o)
			return nil
		}
		if err := apply(strconv.FormatInt(int64(p.Int(name)), 10)); err != nil {
			panic("engine: setting " + name + ": " + err.Error())
		}
		p.OnChange(name, apply)
	}
	f("hash-max-listpack-entries", func(o *shard.CollectionLimits, n int) { o.HashListpackEntries = n })
	f("hash-max-listpack-value", func(o *shard.CollectionLimits, n int) { o.HashListpackValue = n })
	f("set-max-listpack-entries", func(o *shard.CollectionLimits, n int) { o.SetListpackEntries = n })
	f("set-max-listpack-value", func(o *shard.CollectionLimits, n int) { o.SetListpackValue = n })
	f("set-max-intset-entries", func(o *shard.CollectionLimits, n int) { o.SetIntsetEntries = n })
	f("zset-max-listpack-entries", func(o *shard.CollectionLimits, n int) { o.ZSetListpackEntries = n })
	f("zset-max-listpack-value", func(o *shard.CollectionLimits, n int) { o.ZSetListpackValue = n })
	f("list-max-listpack-size", func(o *shard.CollectionLimits, n int) { o.ListListpackSize = n })
	f("stream-node-max-bytes", func(o *shard.CollectionLimits, n int) { o.StreamNodeBytes = n })
	f("stream-node-max-entries", func(o *shard.CollectionLimits, n int) { o.StreamNodeEntries = n })
	f("stream-idmp-duration", func(o *shard.CollectionLimits, n int) { o.StreamIDMPSeconds = n })
	f("stream-idmp-maxsize", func(o *shard.CollectionLimits, n int) { o.StreamIDMPSize = n })
	f("hll-sparse-max-bytes", func(o *shard.CollectionLimits, n int) { o.HLLSparseBytes = n })
	f("bf-initial-size", func(o *shard.CollectionLimits, n int) { o.BloomCapacity = n })
	f("bf-expansion-factor", func(o *shard.CollectionLimits, n int) { o.BloomExpansion = n })
	f("cf-initial-size", func(o *shard.CollectionLimits, n int) { o.CuckooCapacity = n })
	f("cf-bucket-size", func(o *shard.CollectionLimits, n int) { o.CuckooBucketSize = n })
	f("cf-max-iterations", func(o *shard.CollectionLimits, n int) { o.CuckooIterations = n })
	f("cf-expansion-factor", func(o *shard.CollectionLimits, n int) { o.CuckooExpansion = n })
	f("cf-max-expansions", func(o *shard.CollectionLimits, n int) { o.CuckooLayersMax = n })
	setErrorRate := func(value string) (err error) {
		o := e.Shards.Limits()
		if o.BloomErrorRate, err = strconv.ParseFloat(value, 64); err == nil {
			e.Shards.SetLimits(o)
		}
		return err
	}
	_ = setErrorRate(p.String("bf-error-rate")) // the configuration has checked the rate
	p.OnChange("bf-error-rate", setErrorRate)
}

// encodingMax is the largest value of such a setting that makes a difference.
const encodingMax = 1 << 30
