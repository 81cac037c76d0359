package doctor

import (
	"context"
	"strings"
	"time"

	"hyperkv/internal/quantity"
	"hyperkv/persist/backend"
)

const (
	// evictingPercentMax of the memory is how high max_memory may be where it counts the whole process, and
	// refusingPercentMax where it counts only data and clients.
	evictingPercentMax = 95
	refusingPercentMax = 85
	// advisedPercent leaves room for both, and for the page cache.
	advisedPercent = 75
	// exceededMax is for how long eviction may leave memory above the limit.
	exceededMax = 10 * time.Second
)

// A memoryPolicy is what a server does about its memory.
type memoryPolicy struct {
	limit   int64
	policy  string
	backend bool
}

func (s *server) memoryPolicy() memoryPolicy {
	return memoryPolicy{s.info.number("maxmemory"), s.info["maxmemory_policy"], s.info["storage_backend"] != backend.Memory}
}

// makesRoom says that keys or values leave memory at the limit.
func (m memoryPolicy) makesRoom() bool { return m.backend || m.policy != "noeviction" }

// checkMemoryLimit holds max_memory against the memory that there is.
func checkMemoryLimit(_ context.Context, e *exam, f *findings) {
	if e.server == nil && e.process == nil {
		skipElsewhere(e, f)
		return
	}
	m := memoryPolicy{e.Config.MaxMemory, e.Config.EvictionPolicy, e.Config.StorageBackend != backend.Memory}
	var room, used int64
	ofCgroup := false
	if e.process != nil {
		room, ofCgroup = e.process.room()
	}
	if s := e.server; s != nil {
		if m, used = s.memoryPolicy(), s.info.number("used_memory"); room == 0 {
			room = s.info.number("total_system_memory")
		}
	}
	if room <= 0 {
		f.add(Skipped, "The amount of available memory is unknown.")
		return
	}
	there := quantity.Bytes(room) + " of the machine"
	if ofCgroup {
		there = quantity.Bytes(room) + " of the cgroup"
	}
	percentMax := int64(refusingPercentMax)
	if m.makesRoom() {
		percentMax = evictingPercentMax
	}
	const advice = "Set max_memory to %d%%, which is %s here, or less if other programs need memory."
	advised := quantity.Bytes(room / 100 * advisedPercent)
	switch {
	case m.limit == 0 && m.backend:
		f.add(Warning, "There is a storage_backend and no max_memory, so no value ever leaves memory.").advise(advice, advisedPercent, advised)
	case m.limit == 0 && m.makesRoom():
		f.add(Warning, "eviction_policy is %s and there is no max_memory, so nothing is ever evicted.", m.policy).advise(advice, advisedPercent, advised)
	case m.limit == 0:
		level := Note
		if used > room/100*advisedPercent {
			level = Warning
		}
		f.add(level, "There is no max_memory: when the data outgrows the %s, the OOM killer ends the server.", there).advise(advice, advisedPercent, advised)
	case m.limit > room/100*percentMax:
		f.add(Warning, "max_memory is %s, with the %s: the OOM killer may end the server before it reaches max_memory.", quantity.Bytes(m.limit), there).
			advise(advice, advisedPercent, advised)
	}
	for _, n := range e.nodes {
		if other := n.memoryPolicy().limit; other != m.limit {
			f.add(Warning, "Node %s has a max_memory of %s, and node %s of %s. A follower does not evict, and must hold all of its leader's data.",
				e.server.node, quantity.Bytes(m.limit), n.node, quantity.Bytes(other)).
				advise("Give all nodes the same limit: run CONFIG SET maxmemory %d on any node.", m.limit)
			break
		}
	}
	f.otherwise("max_memory is %s, within the %s.", quantity.Bytes(m.limit), there)
}

// checkEviction looks at what happens when a server reaches its limit.
func checkEviction(_ context.Context, _ *exam, s *server, f *findings) {
	const more = "Raise max_memory, delete keys, or use a storage_backend. If this is a cache, set eviction_policy to allkeys-lfu."
	m := s.memoryPolicy()
	if m.limit <= 0 {
		f.add(Skipped, "There is no max_memory.")
		return
	}
	var keys, volatile int64
	for _, db := range s.info.numbered("db") {
		keys, volatile = keys+db.number("keys"), volatile+db.number("expires")
	}
	counted := s.info.number("used_memory_counted")
	if s.info["used_memory_counted"] == "" { // an older server
		counted = s.info.number("used_memory") - s.info.number("mem_not_counted_for_evict")
	}
	stuck := !m.backend && strings.HasPrefix(m.policy, "volatile-") && keys > 0 && volatile == 0
	if stuck {
		f.add(Warning, "eviction_policy is %s, and no key has a TTL: at the limit, writes are refused.", m.policy).
			advise("Set a TTL on keys that may be evicted, or set eviction_policy to allkeys-lfu.")
	}
	switch refuses := stuck || !m.makesRoom(); {
	case refuses && counted >= m.limit:
		f.add(Problem, "max_memory (%s) is used up, and nothing can be evicted: writes fail with OOM.", quantity.Bytes(m.limit)).advise(more)
	case refuses && counted >= m.limit/100*fullPercent:
		f.add(Warning, "%d %% of max_memory are in use, and nothing can be evicted: at the limit, writes fail with OOM.", 100*counted/m.limit).advise(more)
	}
	if over := time.Duration(s.info.number("current_eviction_exceeded_time")) * time.Millisecond; over > exceededMax && m.makesRoom() {
		f.add(Warning, "Memory has been above max_memory for %v, in spite of eviction.", over.Round(time.Second)).
			advise("Raise max_memory or maxmemory_eviction_tenacity. MEMORY DOCTOR shows what uses the memory.")
	}
	if n := parseFields(s.info["errorstat_OOM"], ",", "=").number("count"); n > 0 && len(f.all) == 0 {
		f.add(Warning, "The server has refused %s with OOM.", count(n, "command")).advise("Raise max_memory. Afterwards, CONFIG RESETSTAT clears this count.")
	}
	if s.info.is("crdt_enabled") && !m.backend && m.makesRoom() {
		f.add(Note, "This is an active-active site, and eviction_policy is %s: evicted keys are deleted at all sites.", m.policy).advise("Use noeviction, unless the data is a cache.")
	}
	f.otherwise("%s of %s are in use, under %s.", quantity.Bytes(counted), quantity.Bytes(m.limit), m.policy)
}
