package scripting

import (
	"sync/atomic"

	"hyperkv/engine"
)

// keeper is what a server keeps of scripts and functions. Safe for concurrent use.
type keeper struct {
	engine    *engine.Engine
	cache     *cache
	shelf     shelf
	memoryMax *atomic.Int64 // of a script
	// evals are the machines for scripts, callers those for functions: these see other
	// globals while a library is loaded.
	evals, callers pool
	confinedLog    logBudget
}

func attach(e *engine.Engine) any {
	k := &keeper{engine: e, cache: newCache(&e.SourceBytes, e.Params.Int64("maxmemory")), memoryMax: e.Params.Int64("script_memory_max")}
	loops := engine.LoopCount(e.Config())
	k.evals.init(loops, func() *machine { return newMachine(k) })
	k.callers.init(loops, func() *machine { return newCaller(k) })
	k.shelf.keeper, k.shelf.owned = k, map[string]*ownedMachines{}
	k.shelf.clear()
	e.Shards.Libraries = k
	return k
}

func keeperOf(e *engine.Engine) *keeper { return e.State(familyName).(*keeper) }

// ScriptStats implements engine.Scripting.
func (k *keeper) ScriptStats() (s engine.ScriptStats) {
	c := k.cache
	c.mu.RLock()
	s.Scripts, s.Evicted = len(c.bySHA), c.evicted
	s.ScriptBytes = c.bytes + len(c.bySHA)*scriptRoom
	c.mu.RUnlock()
	s.Libraries, s.Functions, s.FunctionBytes = k.shelf.counts()
	return s
}
